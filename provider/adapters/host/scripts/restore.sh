#!/bin/sh
# in:  K0S, DATA_DIR, ARCHIVE (an uploaded archive, alone in a directory that is removed afterwards)
# out: ignored
#
# `k0s restore` writes etcd's data before the keys, and refuses to run twice. It therefore runs on a temporary directory, and etcd's
# data is renamed into place last: a host that has it is completely restored.

work=$(dirname "$ARCHIVE")
trap 'rm -rf "$work"' EXIT
trap 'exit 143' HUP INT TERM
[ ! -e "$DATA_DIR/etcd/member" ] || fail "$DATA_DIR/etcd/member exists"
chmod 0700 "$work"
rm -rf "$work/data" "$work/tmp"
mkdir "$work/tmp"
umask 022
TMPDIR=$work/tmp "$K0S" restore --data-dir="$work/data" --config-out="$work/k0s.yaml" "$ARCHIVE" >&2
[ -f "$work/data/etcd/member/snap/db" ] || fail 'k0s restore wrote no etcd database'
rm -rf "$ARCHIVE" "$work/tmp"

mkdir -p "$DATA_DIR/etcd"
chmod 0700 "$DATA_DIR/etcd"
for part in "$work"/data/*; do
    [ "$part" != "$work/data/etcd" ] || continue
    if [ -d "$part" ]; then
        # The destination may be a mount point or a symlink.
        mkdir -p "$DATA_DIR/${part##*/}"
        cp -Rp "$part/." "$DATA_DIR/${part##*/}/"
    else
        cp -p "$part" "$DATA_DIR/"
    fi
done
partial=$DATA_DIR/etcd/.pulumi-mke-member
rm -rf "$partial"
mv "$work/data/etcd/member" "$partial"
sync
mv "$partial" "$DATA_DIR/etcd/member"
