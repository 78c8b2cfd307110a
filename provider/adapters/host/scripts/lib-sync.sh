#!/bin/sh
# A copy must survive a power cut before its original is deleted or overwritten. A `sync` too old to take paths ignores
# them, and flushes every file system.

# Without -d, uutils does that too. It would then wait for any dead NFS server, and report no error.
sync_option=''
find_sync_option() {
    [ -z "$sync_option" ] || return 0
    case $(sync --version 2>/dev/null) in *uutils*) sync_option=-d ;; *) sync_option=-- ;; esac
}

sync_paths() {
    find_sync_option
    sync "$sync_option" "$@"
}

# sync_name PATH: writes the directory entries that lead to the path to disk. Some file systems cannot sync a directory.
sync_name() {
    set -- "${1%/*}"
    while [ "${1%/*}" != "$1" ]; do set -- "${1%/*}" "$@"; done
    shift
    sync_paths / "$@" 2>/dev/null || true
}

# sync_for_rename FROM TO: precedes `rename_synced`, and fails if the disk reports an error. The directories that lead to a
# file are synced before it first exists, so replacing it need not sync them again.
sync_for_rename() {
    [ -e "$2" ] || sync_name "${2%/*}"
    sync_paths "$1"
}

# rename_synced FROM TO
rename_synced() {
    mv -f "$1" "$2"
    sync_paths "${2%/*}/" 2>/dev/null || true
}

# sync_tree PATH: writes a file, or a directory with its content, to disk. Fails if the disk reports an error.
sync_tree() {
    find_sync_option
    find "$1" -type f -exec sync "$sync_option" {} + || return 1
    find "$1" -type d -exec sync "$sync_option" {} + 2>/dev/null || true
    sync_name "$1"
}

# Prints `<id> <options>` of the mount that holds a resolved path.
mount_of() {
    TARGET=$(as_kernel "$1") awk '
        ($5 == "/" || index(ENVIRON["TARGET"] "/", $5 "/") == 1) && length($5) >= longest { longest = length($5); found = $1 " " $6 }
        END { print found }' /proc/self/mountinfo
}

# A rename works only within one mount, and on Btrfs within one device number.
rename_scope() {
    mount_of "$(readlink -f "${1%/*}/")"
    stat -L -c %d "${1%/*}/"
}

# move_synced FROM TO: where it cannot rename, `mv` deletes the original before the copy is on disk.
move_synced() {
    if [ "$(rename_scope "$1")" = "$(rename_scope "$2")" ]; then
        mv -f "$1" "$2" && sync_name "$2"
    else
        cp -a "$1" "$2" && sync_tree "$2" && rm -rf "$1"
    fi
}
