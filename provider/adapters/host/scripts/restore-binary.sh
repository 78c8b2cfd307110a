#!/bin/sh
# in:  FILE, PROCESS (the ID of the running k0s)
# out: nothing. FILE becomes the executable that the process runs. Fails if any other file has that name.

running=/proc/$PROCESS/exe
# shellcheck disable=SC3013 # dash and BusyBox have -ef
if [ "$FILE" -ef "$running" ]; then
    chmod 755 "$FILE"
    exit 0
fi
case $(readlink "$running") in
"$FILE" | "$FILE (deleted)" | */k0s*) ;;
*) fail "process $PROCESS is no longer k0s" ;;
esac
directory=$(dirname "$FILE")
mkdir -p "$directory"
temporary=$(mktemp "$directory/.pulumi-mke-file-XXXXXX")
trap 'rm -f "$temporary"' EXIT
trap 'exit 143' HUP INT TERM
cat "$running" >"$temporary"
chmod 755 "$temporary"
# A power cut must not leave an empty binary.
sync "$temporary" 2>/dev/null || sync
# Unlike mv, ln never replaces a binary that another tool has staged meanwhile.
[ ! -d "$FILE" ] || fail "$FILE is a directory"
ln "$temporary" "$FILE"
! have restorecon || restorecon "$FILE" 2>/dev/null || true
