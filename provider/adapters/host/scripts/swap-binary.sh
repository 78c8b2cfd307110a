#!/bin/sh
# in:  FILE, STAGED and PREVIOUS, all in one directory
# out: nothing. STAGED replaces FILE atomically, and the old FILE remains as PREVIOUS.

[ -x "$STAGED" ] || fail "$STAGED is missing or not executable"
# A power cut must not leave an empty binary.
sync "$STAGED" 2>/dev/null || sync
# After a failed upgrade, PREVIOUS is the last binary that worked.
[ -e "$PREVIOUS" ] || ln "$FILE" "$PREVIOUS" 2>/dev/null || cp -p "$FILE" "$PREVIOUS"
mv -f "$STAGED" "$FILE"
sync "${FILE%/*}/" 2>/dev/null || sync
