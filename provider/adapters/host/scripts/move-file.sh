#!/bin/sh
# in:  FROM, FILE (in the same directory)
# out: nothing. FROM atomically replaces FILE.

[ ! -d "$FILE" ] || fail "$FILE is a directory"
mv -f "$FROM" "$FILE"
