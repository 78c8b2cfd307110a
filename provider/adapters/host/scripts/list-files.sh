#!/bin/sh
# in:  DIRECTORY, TREES (optional; a pattern for the names of subdirectories), TIMES (optional)
# out: the paths of all files below it, one per line. Follows symlinks. Empty if the directory does not exist.
#      With TREES, only the files below those subdirectories, at any depth, and without following their symlinks.
#      With TIMES, lines `<mtime> <path>`.

[ -d "$DIRECTORY" ] || exit 0
if [ -n "${TREES:-}" ]; then
    find "$DIRECTORY/" -mindepth 1 -maxdepth 1 -type d -name "$TREES" -exec sh -c 'find "$1" -type f' sh {} \; | tr -s / | sort
elif [ -n "${TIMES:-}" ]; then
    find -L "$DIRECTORY" -maxdepth 2 -type f -exec stat -L -c '%Y %n' {} +
else
    find -L "$DIRECTORY" -maxdepth 2 -type f | sort
fi
