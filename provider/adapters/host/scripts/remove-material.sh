#!/bin/sh
# in:  FILES (one path per line), DIRECTORIES (one per line, children first)
# out: a line for each file that could not be removed. Also removes interrupted uploads next to the files. Removes only empty
#      directories, and never through a symlink.

while IFS= read -r file; do
    [ -n "$file" ] || continue
    rm -f "${file%/*}"/.pulumi-mke-upload-*
    if [ -d "$file" ] && [ ! -L "$file" ]; then
        printf '%s (a directory)\n' "$file"
    else
        rm -f "$file" 2>/dev/null || printf '%s\n' "$file"
    fi
done <<END
$FILES
END
while IFS= read -r directory; do
    [ -z "$directory" ] || [ -L "$directory" ] || rmdir "$directory" 2>/dev/null || true
done <<END
$DIRECTORIES
END
