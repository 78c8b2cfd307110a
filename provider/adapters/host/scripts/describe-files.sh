#!/bin/sh
# in:  FILES (one path per line)
# out: one line per path, in order: `absent`, or `<kind> <mode> <user> <group> <sha256> <size> <mtime>`. Follows symlinks. The
#      kind is file, directory or other. An owner without a name is numeric, and the checksum is `-` except for files.

named() {
    case $1 in UNKNOWN | '') printf '%s' "$2" ;; *) printf '%s' "$1" ;; esac
}

while IFS= read -r file; do
    [ -n "$file" ] || continue
    if [ ! -e "$file" ]; then
        printf 'absent\n'
        continue
    fi
    kind="other" sum=-
    if [ -f "$file" ]; then
        kind="file"
        sum=$(sha256_of "$file")
    elif [ -d "$file" ]; then
        kind="directory"
    fi
    user=$(named "$(stat -L -c %U "$file")" "$(stat -L -c %u "$file")")
    group=$(named "$(stat -L -c %G "$file")" "$(stat -L -c %g "$file")")
    printf '%s %s %s %s %s %s\n' "$kind" "$(stat -L -c %a "$file")" "$user" "$group" "$sum" "$(stat -L -c '%s %Y' "$file")"
done <<END
$FILES
END
