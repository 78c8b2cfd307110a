#!/bin/sh
# in:  DIRECTORY
# out: the paths of all files below it, one per line. Follows symlinks. Empty if the directory does not exist.

[ -d "$DIRECTORY" ] || exit 0
find -L "$DIRECTORY" -maxdepth 2 -type f | sort
