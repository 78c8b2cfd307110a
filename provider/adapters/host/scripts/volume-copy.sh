#!/bin/sh
# in:  DIRECTORY, ID, ACTION (see `CopyAction` in volume-copier.ts, or `compare`)
# out: for `compare`, `same` if the copy has the paths and contents of its last pass
# shellcheck disable=SC2154 # lib-volume.sh sets `work` and `state`

# Prints the path, type, size or link target, and checksum from each line of a listing.
contents_of() {
    without_zeros "$1" | awk -F '\t' '{ sub(/ [^ ]+ [^ ]+ [^ ]+ [^ ]+/, "", $2); print $1 "\t" $2 "\t" $5 }'
}

case $ACTION in
reserve)
    [ ! -e "$DIRECTORY" ] || is_empty || is_copy || fail "$DIRECTORY is not empty"
    # Volumes are often world-writable, and protected only by their parent.
    # shellcheck disable=SC2174 # the mode is meant for the last directory alone
    mkdir -p -m 700 "$(dirname "$DIRECTORY")"
    [ -d "$state" ] || mkdir -m 700 "$state"
    touch "$state/index" "$state/source" "$state/reserved"
    rm -f "$state/stale"
    if [ ! -e "$DIRECTORY" ]; then
        touch "$state/created"
        mkdir -m 700 "$DIRECTORY"
    fi
    # A stale copy may have sockets, which no listing shows.
    find "$DIRECTORY/" -xdev -ignore_readdir_race -type s -delete
    ;;
checksum)
    lock_copy
    enter_volume
    index_copy "$state/index"
    ;;
compare)
    lock_copy
    enter_volume
    # Older releases stored one checksum for a file of any size.
    # shellcheck disable=SC2034 # lib-blocks.sh reads it
    grep -a -q %B "$state/index" || large_bytes=1e30
    index_volume /dev/null
    # Owners and modes do not count, because the kubelet applies `fsGroup` before any container starts.
    contents_of "$state/index" >"$work/expected"
    contents_of "$work/index" >"$work/actual"
    [ "$(sha256_of "$work/expected")" != "$(sha256_of "$work/actual")" ] || printf same
    ;;
discard)
    [ -e "$state/reserved" ] || exit 0
    lock_copy
    if [ -d "$DIRECTORY" ]; then
        find "$DIRECTORY/" -mindepth 1 -maxdepth 1 ! \( -name lost+found -empty \) -print0 | delete_trees
        [ ! -e "$state/created" ] || rmdir "$DIRECTORY"
    fi
    rm -rf "$state"
    ;;
release)
    rm -rf "$state"
    ;;
retire)
    rm -rf "$state"
    mkdir -m 700 "$state"
    touch "$state/stale"
    ;;
*) fail "unknown action $ACTION" ;;
esac
