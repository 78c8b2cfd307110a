#!/bin/sh
# in:  DIRECTORY, ID, MEASURE (empty to print only `type`)
# out: lines of `<key> <value>`; see `DirectoryFacts` in model/volume-moves.ts. Sizes are in KiB.

existing=$DIRECTORY
while [ ! -e "$existing" ]; do existing=$(dirname "$existing"); done
printf 'type %s\n' "$(stat -f -c %T "$existing")"
[ -n "$MEASURE" ] || exit 0

for tool in tar find sed join sync; do
    case $("$tool" --version 2>/dev/null </dev/null | head -n 1) in
    *'(GNU '* | *'(uutils '*) ;;
    *) printf 'lacks GNU %s\n' "$tool" ;;
    esac
done
have flock || echo 'lacks flock'

if [ ! -e "$DIRECTORY" ]; then
    content=missing
elif [ ! -d "$DIRECTORY" ]; then
    content=not-a-directory
elif [ -n "$(mounts_below "$(readlink -f "$DIRECTORY")")" ]; then
    content=mounts
elif is_empty; then
    content=empty
elif is_copy; then
    content=copy
else
    content=data
fi
printf 'content %s\n' "$content"
case $content in
copy | data) printf 'used %s\n' "$(du -s -k "$DIRECTORY/" 2>/dev/null | cut -f 1)" ;;
*) echo 'used 0' ;;
esac
device=$(stat -L -c %d "$existing")
printf 'device %s\n' "$device"
[ "$device" != "$(stat -L -c %d /var/lib)" ] || echo 'system yes'
stat -f -c '%S %a %b' "$existing" | awk '{ printf "free %.0f\ntotal %.0f\n", $1 * $2 / 1024, $1 * $3 / 1024 }'
