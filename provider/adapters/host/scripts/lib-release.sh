#!/bin/sh
# Stops the node's containers and unmounts their volumes, so that no deletion can reach volume data (safety.md 15).
# `k0s reset` cannot be trusted with this: it matches mounts against unresolved paths and deletes through those it misses.
# shellcheck disable=SC2154 # data, kubelet and run are set by lib-directories.sh

# pod_cgroups UIDS: the cgroup names of this kubelet's pods and of these, for the cgroupfs and the systemd driver. Needs neither kubelet nor runtime.
pod_cgroups() {
    for pod in "$kubelet"/pods/* $1; do printf 'pod%s\n' "${pod##*/}"; done |
        sed -n -E '/^pod[0-9a-f-]{32,36}$/{ p; s/-/_/g; p; }'
}

container_pids() {
    grep -l -s -F -e "$cgroups" /proc/[0-9]*/cgroup | while IFS=/ read -r _ _ pid _; do
        # A zombie has no executable.
        if readlink "/proc/$pid/exe" >/dev/null 2>&1; then printf '%s\n' "$pid"; fi
    done
}

# stop_containers UIDS SECONDS: SIGTERM, then SIGKILL after that time. A process that outlives SIGKILL is stuck in the kernel.
stop_containers() {
    cgroups=$(pod_cgroups "$1")
    [ -n "$cgroups" ] || return 0
    for signal in TERM KILL; do
        for pid in $(container_pids); do kill "-$signal" "$pid" 2>/dev/null || true; done
        give_up=$(($(date +%s) + $2))
        while [ -n "$(container_pids)" ] && [ "$(date +%s)" -lt "$give_up" ]; do pause; done
    done
}

# Decodes the octal escapes of a path in mountinfo.
from_kernel() {
    printf '%b' "$(printf '%s' "$1" | sed 's/\\\([0-7][0-7][0-7]\)/\\0\1/g')"
}

# Filters mount points: those that are not below another one, each once.
outermost() {
    sort -u | awk '{ for (outer in seen) if (index($0, outer "/") == 1) next; seen[$0] = 1; print }'
}

# detach MOUNTS: a lazy unmount also works on a busy mount and takes nested mounts along, so no path through a hung file system
# is ever looked up. -c and -i keep umount itself away from that file system; not every umount has them.
detach() {
    unmounts=''
    while IFS= read -r mount; do
        # Unmounting a shared recursive bind mount would propagate to the host's own mounts below its source.
        case $1 in *"$mount"/*) limited 5 mount --make-rslave "$(from_kernel "$mount")" >/dev/null 2>&1 || true ;; esac
        mount=$(from_kernel "$mount")
        { limited 10 umount -l -c -i "$mount" || limited 10 umount -l "$mount"; } >/dev/null 2>&1 &
        unmounts="$unmounts $!"
    done <<END
$(printf '%s\n' "$1" | outermost)
END
    # Not `wait`: an umount may be unkillable.
    give_up=$(($(date +%s) + 20))
    for pid in $unmounts; do
        while kill -0 "$pid" 2>/dev/null && [ "$(date +%s)" -lt "$give_up" ]; do pause; done
    done
}

# unmount_all COMMAND…: unmounts what the command lists, one layer of stacked mounts per round. Exits if a mount remains.
unmount_all() {
    previous=''
    while true; do
        mounts=$("$@")
        [ -n "$mounts" ] || return 0
        [ "$mounts" != "$previous" ] || break
        detach "$mounts"
        previous=$mounts
    done
    printf '%s\n' "$mounts" | outermost | while IFS= read -r mount; do report mounted "$(from_kernel "$mount")"; done
    exit 0
}

# Every mount below the emptied directories, except a disk that holds the kubelet directory: its credentials are deleted first.
volume_mounts() {
    KUBELET=$(as_kernel "$kubelet") DATA=$(as_kernel "$data") RUN=$(as_kernel "$run") awk '
        function isBelow(name) { return index($5, ENVIRON[name] "/") == 1 }
        index(ENVIRON["KUBELET"] "/", $5 "/") == 1 { next }
        isBelow("KUBELET") || isBelow("DATA") || isBelow("RUN") { print $5 }' /proc/self/mountinfo
}

# Disks and symlinks such as <data>/etcd: what is behind them is not deleted, and may be cluster data.
report_untouched() {
    for entry in "$data"/* "$kubelet"/*; do
        if is_within "$kubelet" "$entry"; then
            continue
        elif is_mount_point "$entry"; then
            report untouched "the file system that was mounted at $entry"
        elif [ -L "$entry" ] && is_known "$entry" && ! is_emptied "$(resolved "$entry")"; then
            report untouched "$(resolved "$entry") (target of the symlink $entry)"
        fi
    done
}

# Returns only when nothing is mounted below the directories and they hold nothing that must be kept.
release_directories() {
    resolve_directories
    ! run_lock_held || fail 'k0s is still running'
    stop_containers '' 10
    report_untouched
    unmount_all volume_mounts
    preserve_files
    # Preserving can take long, so verify again.
    unmount_all volume_mounts
    # k0s would only unlink or unmount a kubelet directory that is a symlink or a disk, and leave its client certificate.
    remove_content "$kubelet"
    unmount_all mounts_below "$data"
}
