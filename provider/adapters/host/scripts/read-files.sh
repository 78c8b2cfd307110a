#!/bin/sh
# in:  FILES (one path per line), LIMIT (bytes of each)
# out: a line for each of them: `absent`, `failed <why>`, or `file <size> <content in base64>`

printf '%s\n' "$FILES" | while IFS= read -r file; do
    if [ ! -e "$file" ] && [ ! -L "$file" ]; then
        echo absent
        continue
    fi
    if [ ! -f "$file" ]; then
        echo "failed $file is not a regular file"
        continue
    fi
    size=$(size_of "$file")
    # Negated instead of -gt, so that an unknown size also fails.
    if ! [ "$size" -le "$LIMIT" ]; then
        echo "failed $file has $size bytes; at most $LIMIT are read"
        continue
    fi
    printf 'file %s ' "$size"
    to_base64 <"$file"
    echo
done
