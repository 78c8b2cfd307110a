#!/bin/sh
# in:  DATA_DIR, DIRECTORY (below which the data is kept)
# out: path of the new directory with the controller's etcd data, keys, configuration and service; nothing if it has no etcd data
#
# Makes a stopped controller unable to serve its cluster again. The service goes first, because k0s would create a cluster with the
# same keys if it started without etcd data. Each run has its own directory, so an interrupted move never overwrites a whole copy.

! run_lock_held || fail 'k0s is still running'
umask 077
unit=$(unit_file k0scontroller)
member=$DATA_DIR/etcd/member
kept=
if [ -d "$member" ]; then
    mkdir -p "$DIRECTORY"
    needed=$(du -sk "$member/" | awk '{ print $1 }')
    if [ "$(stat -L -c %d "$member")" != "$(stat -L -c %d "$DIRECTORY")" ]; then
        [ "$(df -Pk "$DIRECTORY" | awk 'NR == 2 { print $4 }')" -gt "$needed" ] ||
            fail "$DIRECTORY needs $((needed / 1024 + 1)) MiB of free space to keep the etcd data"
    fi
    kept=$(mktemp -d "$DIRECTORY/$(date -u +%Y%m%dT%H%M%SZ)-etcd-XXXXXX")
    for part in "$DATA_DIR/pki" /etc/k0s/k0s.yaml "$unit"; do
        [ ! -e "$part" ] || cp -RpH "$part" "$kept/"
    done
    sync_tree "$kept"
fi
rm -f "$unit"
! has_systemd || systemctl daemon-reload
[ -n "$kept" ] || exit 0
move_synced "$member" "$kept/member"
sync
printf '%s' "$kept"
