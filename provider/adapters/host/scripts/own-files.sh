#!/bin/sh
# in:  OWNERS (lines `<mode> <user>:<group> <path>`; names, or numeric IDs)
# out: nothing. The mode is set again, because chown may clear mode bits. A symbolic link is refused.

while IFS=' ' read -r mode owner file; do
    [ -n "$file" ] || continue
    [ ! -L "$file" ] || fail "$file is a symbolic link"
    chown "$owner" "$file"
    chmod "$mode" "$file"
done <<END
$OWNERS
END
