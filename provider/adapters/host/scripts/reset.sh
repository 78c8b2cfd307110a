#!/bin/sh
# in:  K0S, CRI_SOCKET ("" = the containerd of k0s), DATA_DIR, KUBELET_ROOT_DIR ("" = below the data directory),
#      DATA_ENTRIES, KUBELET_ENTRIES, DISPOSABLE, LOGS, KEYS, PRESERVE_DIR (see lib-preserve.sh)
# out: report lines; then, unless they block the reset, a line with the exit code of `k0s reset`, and its output.
# shellcheck disable=SC2154 # data and kubelet are set by lib-directories.sh

release_directories
set -- reset --data-dir="$data"
# The kubelet directory is empty by now. If it is a disk, k0s would unmount it.
[ -z "$KUBELET_ROOT_DIR" ] || is_mount_point "$kubelet" || set -- "$@" --kubelet-root-dir="$kubelet"
[ -z "$CRI_SOCKET" ] || set -- "$@" --cri-socket="$CRI_SOCKET"
code=0
said=$("$K0S" "$@" 2>&1) || code=$?
restore_link_targets
printf '%s\n%s' "$code" "$said"
