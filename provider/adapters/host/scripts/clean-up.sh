#!/bin/sh
# in:  DATA_DIR, KUBELET_ROOT_DIR ("" = below the data directory), K0S ("" = keep the binary),
#      DATA_ENTRIES, KUBELET_ENTRIES, DISPOSABLE, LOGS, KEYS, PRESERVE_DIR (see lib-preserve.sh)
# out: report lines, and one line with the reason for each path that could not be removed
#
# Removes what k0s and pulumi-mke left on a host, known paths only. Inside a directory it follows no symlink and crosses no
# mount. A directory that is itself a mount point or the target of a configured symlink stays, empty.
# shellcheck disable=SC2154 # data, kubelet and run are set by lib-directories.sh

left() {
    printf '%s\n' "$*"
}

remove_directory() {
    [ -e "$1" ] || [ -L "$1" ] || return 0
    if [ -L "$1" ]; then
        left "$1 (a symbolic link; what it points to was not touched)"
        return 0
    fi
    [ -d "$1" ] || { left "$1 (not a directory)"; return 0; }
    # The kernel lists mounts by resolved path, and a parent may be a symlink, so all checks use the resolved path.
    true_path=$(cd "$1" && pwd -P)
    refuse_system_path "$true_path"
    unmount_all mounts_below "$true_path"
    if is_mount_point "$true_path"; then
        remove_content "$true_path"
        [ -z "$(ls -A "$true_path")" ] || left "$1 (some of its content)"
    else
        remove_all "$true_path"
        [ ! -e "$true_path" ] || left "$1"
    fi
}

remove_file() {
    if [ -d "$1" ] && [ ! -L "$1" ]; then
        left "$1 (a directory)"
    elif [ -e "$1" ] || [ -L "$1" ]; then
        rm -f "$1" 2>/dev/null || left "$1"
    fi
}

remove_if_empty() {
    [ -L "$1" ] || rmdir "$1" 2>/dev/null || true
}

remove_services() {
    for service in k0scontroller k0sworker; do
        if ! has_systemd && have rc-update && [ -e "/etc/init.d/$service" ]; then
            rc-update -q del "$service" 2>/dev/null || true
        fi
        if [ -f "/etc/init.d/$service" ]; then remove_file "/etc/init.d/$service"; fi
        remove_file "/etc/systemd/system/$service.service"
        for link in /etc/systemd/system/*.wants/"$service.service"; do
            [ ! -L "$link" ] || remove_file "$link"
        done
        # Remove only the drop-ins of k0sctl and pulumi-mke. The user's have no effect without the service.
        for drop_in in "/etc/systemd/system/$service.service.d/env.conf" \
            "/etc/systemd/system/$service.service.d"/pulumi-mke*.conf; do
            remove_file "$drop_in"
        done
        remove_if_empty "/etc/systemd/system/$service.service.d"
    done
    if has_systemd; then
        systemctl daemon-reload 2>/dev/null || true
        systemctl reset-failed k0scontroller.service k0sworker.service 2>/dev/null || true
    fi
}

remove_configuration() {
    remove_file /etc/k0s/k0s.yaml
    remove_file /etc/k0s/k0stoken
    if [ -f /etc/k0s/containerd.toml ] && head -n 1 /etc/k0s/containerd.toml | grep -q 'k0s_managed=true'; then
        remove_file /etc/k0s/containerd.toml
    fi
    remove_if_empty /etc/k0s/containerd.d
    remove_if_empty /etc/k0s
    remove_file /etc/cni/net.d/10-kuberouter.conflist
    remove_file /etc/cni/net.d/10-calico.conflist
    remove_file /etc/cni/net.d/calico-kubeconfig
}

# The kubelet names a pod's logs <namespace>_<pod>_<uid> and links to them; other files there are not its own.
remove_logs() {
    if [ -d /var/log/containers ] && [ ! -L /var/log/containers ]; then
        for link in /var/log/containers/*.log; do [ ! -L "$link" ] || remove_file "$link"; done
        remove_if_empty /var/log/containers
    fi
    if [ -d /var/log/pods ] && [ ! -L /var/log/pods ]; then
        for pod in /var/log/pods/*_*_*; do remove_directory "$pod"; done
        remove_if_empty /var/log/pods
    fi
}

# Device plugins always talk to the kubelet here, whatever its root is.
remove_device_plugins() {
    [ ! -L /var/lib/kubelet ] && [ ! -L /var/lib/kubelet/device-plugins ] || return 0
    rm -f /var/lib/kubelet/device-plugins/kubelet.sock /var/lib/kubelet/device-plugins/kubelet_internal_checkpoint
    remove_if_empty /var/lib/kubelet/device-plugins
    remove_if_empty /var/lib/kubelet
}

release_directories
for emptied in "$kubelet" "$data" "$run"; do remove_directory "$emptied"; done
restore_link_targets
remove_services
remove_configuration
remove_logs
remove_device_plugins
[ -z "$K0S" ] || remove_file "$K0S"
