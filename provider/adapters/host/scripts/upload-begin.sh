#!/bin/sh
# in:  FILE
# out: path of a new empty file (0600) in the same directory; another command fills it. Leftovers of interrupted
#      uploads are removed. If the directory has a subdirectory `.pulumi-mke-partial`, the file is created in that.

[ ! -d "$FILE" ] || fail "$FILE is a directory"
directory=$(dirname "$FILE")
mkdir -p "$directory"
rm -f "$directory"/.pulumi-mke-upload-*
if [ -d "$directory/.pulumi-mke-partial" ]; then
    directory=$directory/.pulumi-mke-partial
    rm -f "$directory"/.pulumi-mke-upload-*
fi
temporary=$(mktemp "$directory/.pulumi-mke-upload-XXXXXX")
printf '%s' "$temporary"
