#!/bin/sh
# in:  DIRECTORIES (lines `<mode> <path>`, parents first)
# out: nothing. Creates missing directories, owned by root, and leaves existing ones unchanged.

while IFS=' ' read -r mode directory; do
    [ -n "$directory" ] || continue
    [ ! -d "$directory" ] || continue
    mkdir "$directory"
    chmod "$mode" "$directory"
done <<END
$DIRECTORIES
END
