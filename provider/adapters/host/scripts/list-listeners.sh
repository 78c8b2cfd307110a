#!/bin/sh
# in:  TABLES (the directory of the kernel's socket tables)
# out: `<port in hexadecimal> <inode>` for each listening TCP socket, one per line

set -- "$TABLES/tcp"
[ ! -e "$TABLES/tcp6" ] || set -- "$@" "$TABLES/tcp6"
awk '$4 == "0A" { sub(/.*:/, "", $2); print $2, $10 }' "$@"
