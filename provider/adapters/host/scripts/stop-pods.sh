#!/bin/sh
# in:  DATA_DIR, KUBELET_ROOT_DIR ("" = below the data directory), PODS (UIDs, one per line), GRACE (seconds until SIGKILL)
#
# Stops the containers of a node whose kubelet is down. Succeeds only if none runs, and nothing would start one again.
# shellcheck disable=SC2154 # kubelet and cgroups are set by the libraries

resolve_directories
! run_lock_held || fail 'k0s is still running'
# The kubelet's directory may be what is broken, so the pods that the API lists count too.
stop_containers "$PODS" "$GRACE"
[ -z "$cgroups" ] || [ -z "$(container_pids)" ] || fail "these processes of pods cannot be stopped: $(container_pids | xargs)"
# A zombie has no executable.
for pid in $(grep -l -s -x kubelet /proc/[0-9]*/comm | cut -d / -f 3 | xargs); do
    ! readlink "/proc/$pid/exe" >/dev/null 2>&1 || fail "a kubelet has outlived k0s, and would restart the pods: end process $pid"
done
