#!/bin/sh
# in:  FILES (one path per line), PRESERVE_DIR
# out: a new directory (0700) below PRESERVE_DIR, which has a copy of each file at its full path

mkdir -p "$PRESERVE_DIR"
directory=$(mktemp -d "$PRESERVE_DIR/$(date -u +%Y%m%dT%H%M%SZ)-XXXXXX")
while IFS= read -r file; do
    mkdir -p "$directory${file%/*}"
    cp -p "$file" "$directory$file"
done <<END
$FILES
END
sync_tree "$directory"
printf '%s' "$directory"
