#!/bin/sh
# in:  FROM, FILE (on the same file system)
# out: nothing. FROM atomically replaces FILE.

[ ! -d "$FILE" ] || fail "$FILE is a directory"
mv -f "$FROM" "$FILE"
