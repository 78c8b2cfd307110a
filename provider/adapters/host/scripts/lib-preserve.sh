#!/bin/sh
# Saves the files that a reset must not delete (safety.md 15). Reads, one item per line:
#   DATA_ENTRIES, KUBELET_ENTRIES  names that k0s and the kubelet create
#   DISPOSABLE                     files that are deleted with k0s; for a directory, the directory but not its content
#   LOGS                           path prefixes of logs, which are moved wherever in the directories they are
#   KEYS                           keys and manifests; copied, so that k0s can still start if the reset is interrupted
#   ETCD_DATA                      optional; a directory that fence.sh will move, which only counts towards the space
# and PRESERVE_DIR, which gets a new subdirectory for each run that saves something.
# shellcheck disable=SC2154 # data and kubelet are set by lib-directories.sh

NEWLINE='
'

# has_line LINES TEXT
has_line() {
    case $2 in *"$NEWLINE"*) return 1 ;; esac
    case $NEWLINE$1$NEWLINE in *"$NEWLINE$2$NEWLINE"*) return 0 ;; esac
    return 1
}

is_known() {
    case ${1##*/} in .pulumi-mke-*) return 0 ;; esac
    case ${1%/*} in
    "$data") has_line "$DATA_ENTRIES" "${1##*/}" ;;
    "$kubelet") has_line "$KUBELET_ENTRIES" "${1##*/}" ;;
    *) return 1 ;;
    esac
}

# Rewrites paths below the configured directories to the resolved ones. Symlinks further down are not followed.
below_resolved() {
    root=${KUBELET_ROOT_DIR:-$DATA_DIR/kubelet}
    while IFS= read -r path; do
        case $path in
        "$root"/*) printf '%s\n' "$kubelet${path#"$root"}" ;;
        "$DATA_DIR"/*) printf '%s\n' "$data${path#"$DATA_DIR"}" ;;
        *) printf '%s\n' "$path" ;;
        esac
    done
}

holds_disposable() {
    case $NEWLINE$to_delete$NEWLINE$kubelet in *"$NEWLINE$1/"*) return 0 ;; esac
    has_line "$to_delete" "$1"
}

# each_unknown ACTION DIRECTORY
each_unknown() {
    for entry in "$2"/* "$2"/.[!.]* "$2"/..?*; do
        if [ "$entry" = "$kubelet" ] || is_known "$entry"; then continue; fi
        if is_mount_point "$entry" && ! is_within "$kubelet" "$entry"; then continue; fi
        [ -L "$entry" ] || [ -e "$entry" ] || continue
        if [ ! -L "$entry" ] && [ -d "$entry" ] && holds_disposable "$entry"; then
            each_unknown "$1" "$entry"
        elif ! has_line "$to_delete" "$entry"; then
            "$1" move "$entry"
        fi
    done
}

# each_to_preserve ACTION: calls `ACTION copy|move PATH`.
each_to_preserve() {
    while IFS= read -r key; do
        # Also outside the emptied directories: a key that a join wrote there is deleted with the node's other files.
        if [ -f "$key" ]; then "$1" copy "$(resolved "$key")"; fi
    done <<END
$KEYS
END
    to_delete=$(printf '%s\n' "$DISPOSABLE" | below_resolved)
    each_unknown "$1" "$data"
    each_unknown "$1" "$kubelet"
    while IFS= read -r prefix; do
        [ -n "$prefix" ] || continue
        directory=$(resolved "${prefix%/*}")
        is_emptied "$directory" || continue
        for log in "$directory/${prefix##*/}"*; do
            if [ -f "$log" ] && ! is_known "$log" && ! has_line "$to_delete" "$log"; then "$1" move "$log"; fi
        done
    done <<END
$LOGS
END
}

# A move within one mount is a rename and needs no space.
measure() {
    ! has_line "$measured" "$2" || return 0
    measured=$measured$NEWLINE$2
    [ "$1" = copy ] || [ "$(mount_of "${2%/*}")" != "$store_mount" ] || return 0
    size=$(limited "$measure_seconds" du -s -k -x "$2" 2>/dev/null | awk 'NR == 1 { print $1 }')
    needed=$((needed + ${size:-0}))
}

# require_preservable SECONDS: exits if there are files to preserve and PRESERVE_DIR cannot take them. Changes nothing.
# A directory that takes longer than SECONDS to measure is not counted.
require_preservable() {
    measure_seconds=$1
    store=$PRESERVE_DIR
    while [ ! -e "$store" ] && [ ! -L "$store" ]; do store=$(dirname -- "$store"); done
    store=$(resolved "$store")
    store_mount=$(mount_of "$store")
    measured='' needed=0
    each_to_preserve measure
    [ ! -d "${ETCD_DATA:-}" ] || measure move "$(resolved "$ETCD_DATA")"
    [ -n "$measured" ] || return 0
    ! is_emptied "$store" || blocked unpreservable "$store is inside a directory that the reset empties"
    [ -d "$store" ] || blocked unpreservable "$store is not a directory"
    case $store_mount in *' ro' | *' ro,'*) blocked unpreservable "$store is read-only" ;; esac
    [ -w "$store" ] || blocked unpreservable "$store is not writable"
    free=$(df -Pk "$store" | awk 'NR == 2 { print $4 }')
    [ "$needed" -le "${free:-0}" ] || blocked unpreservable "they need $needed KiB, and $store has ${free:-0} KiB free"
}

# Each run has its own directory, so a retry never overwrites what an interrupted run saved.
save() {
    if [ -z "$saved_in" ]; then
        saved_in=$({ mkdir -p "$PRESERVE_DIR" && mktemp -d "$PRESERVE_DIR/$(date -u +%Y%m%dT%H%M%SZ)-XXXXXX"; } 2>&1) ||
            blocked unpreservable "$saved_in"
        report destination "$saved_in"
    fi
    error=$({
        mkdir -p "$saved_in${2%/*}" &&
            if [ "$1" = copy ]; then cp -p "$2" "$saved_in$2" && sync_tree "$saved_in$2"; else move_synced "$2" "$saved_in$2"; fi
    } 2>&1) || blocked unpreservable "$2: $error"
    report preserved "$2"
}

preserve_files() {
    require_preservable 86400
    saved_in=''
    each_to_preserve save
}
