#!/bin/sh
# in:  FILE, MODE (octal), CONTENT (base64), SIZE (bytes of the content)
# out: nothing. FILE gets its new content in one step; a symbolic link of that name is replaced.
#
# Concurrent writers are serialised, and each repeats on_machine under the lock, so that a new marker replaces only the one that
# the plan was based on.

[ ! -d "$FILE" ] || fail "$FILE is a directory"
directory=$(dirname "$FILE")
mkdir -p "$directory"
temporary=$(mktemp "$directory/.pulumi-mke-file-XXXXXX")
trap 'rm -f "$temporary"' EXIT
trap 'exit 143' HUP INT TERM
printf '%s' "$CONTENT" | from_base64 >"$temporary"
[ "$(size_of "$temporary")" = "$SIZE" ] || fail "writing $FILE failed; is the disk full?"
chown 0:0 "$temporary"
chmod "$MODE" "$temporary"
sync_for_rename "$temporary" "$FILE"
if have flock; then
    exec 9<"$directory"
    await_lock 9 20 || fail "timed out waiting for another process to unlock $directory"
fi
on_machine
rename_synced "$temporary" "$FILE"
