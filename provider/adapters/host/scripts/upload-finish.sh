#!/bin/sh
# in:  TEMPORARY (as upload-begin named it), FILE, SIZE, SHA256 (hex), MODE (octal), OWNER (`<user>:<group>`),
#      NEW (`yes`: FILE must not exist)
# out: `<size> <mtime>`. TEMPORARY is synced to disk and renamed to FILE if its size and checksum match, and removed otherwise.

trap 'rm -f "$TEMPORARY"' EXIT
trap 'exit 143' HUP INT TERM
arrived=$(size_of "$TEMPORARY")
[ "$arrived" = "$SIZE" ] || fail "$arrived of $SIZE bytes arrived"
sum=$(sha256_of "$TEMPORARY")
[ "$sum" = "$SHA256" ] || fail "sha256 of the upload is $sum, not $SHA256"
chown "$OWNER" "$TEMPORARY"
chmod "$MODE" "$TEMPORARY"
written=$(stat -c '%s %Y' "$TEMPORARY")
sync_for_rename "$TEMPORARY" "$FILE"
if [ "$NEW" = yes ]; then
    if [ -e "$FILE" ] || [ -L "$FILE" ]; then fail "$FILE was created by another process during the upload"; fi
fi
rename_synced "$TEMPORARY" "$FILE"
printf '%s' "$written"
