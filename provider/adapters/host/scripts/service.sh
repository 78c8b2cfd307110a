#!/bin/sh
# in:  ACTION (start stop end restart enable disable reread), SERVICE (k0scontroller or k0sworker)
# out: nothing. Succeeds if the service is already in that state; stop, end and disable also if it does not exist.
#
# `stop` returns once the daemon and its children have exited. The unit has KillMode=process, so children can survive a k0s that
# was killed or that idles after leaving etcd. Processes from the data directory's bin or in the unit's cgroup are killed.
# Containers and their shims are left to `k0s reset`.
#
# `end` is for a controller that has left etcd. Its API server neither serves nor exits, and k0s 1.36.3 would wait 15 s for a
# Lease request and 20 s for its exit. So the API server is killed repeatedly until k0s has stopped.

data_dir_of_service() {
    file=$(unit_file "$SERVICE")
    found=
    [ ! -r "$file" ] || found=$(sed -n "s/.*--data-dir[= ]*[\"']*\\([^\"' ]*\\).*/\\1/p" "$file" | head -n 1)
    printf '%s' "${found:-/var/lib/k0s}"
}

pids_in_cgroup() {
    for root in /sys/fs/cgroup /sys/fs/cgroup/systemd /sys/fs/cgroup/unified; do
        for slice in "system.slice/$SERVICE.service" "openrc.$SERVICE" "openrc/$SERVICE"; do
            [ -d "$root/$slice" ] || continue
            find "$root/$slice" -path '*/kubepods*' -prune -o -name cgroup.procs -exec cat {} + 2>/dev/null || true
        done
    done
}

# One ls for all links, because a readlink for each would start hundreds of processes per poll.
pids_from_bin() {
    # shellcheck disable=SC2012 # ls is asked for the links' targets
    ls -l /proc/[0-9]*/exe 2>/dev/null | BIN=$bin awk '
        index($0, "/exe -> " ENVIRON["BIN"] "/") { sub(/.*\/proc\//, ""); sub(/\/exe -> .*/, ""); print }'
}

# Prints the PID of each process that must exit.
remaining() {
    { pids_in_cgroup; pids_from_bin; } | sort -u | while IFS= read -r pid; do
        program=$(readlink "/proc/$pid/exe" 2>/dev/null) || continue
        case ${program##*/} in
        containerd-shim* | runc | pause) ;;
        *) printf '%s\n' "$pid" ;;
        esac
    done
}

# ended TRIES: waits until nothing remains
ended() {
    tries=$1
    while [ -n "$(remaining)" ]; do
        [ "$tries" -gt 0 ] || return 1
        tries=$((tries - 1))
        pause
    done
}

signal_remaining() {
    remaining | while IFS= read -r pid; do kill "-$1" "$pid" 2>/dev/null || true; done
}

names_remaining() {
    remaining | while IFS= read -r pid; do
        printf '%s (%s) ' "$(cat "/proc/$pid/comm" 2>/dev/null)" "$pid"
    done
}

# The loop stops when this script exits, for whatever reason.
kill_api_servers() {
    while kill -0 $$ 2>/dev/null; do
        remaining | while IFS= read -r pid; do
            program=$(readlink "/proc/$pid/exe" 2>/dev/null) || continue
            case ${program##*/} in kube-apiserver*) kill -KILL "$pid" 2>/dev/null || true ;; esac
        done
        pause
    done
}

stop_rest() {
    ended 5 && return
    signal_remaining TERM
    ended 75 && return
    signal_remaining KILL
    ended 25 || fail "still running after SIGKILL: $(names_remaining)"
}

# /proc shows executables by their real paths. A link in place of bin is not followed: it may lead to other programs.
data_dir=$(data_dir_of_service)
bin=$(readlink -f -- "$data_dir" 2>/dev/null || printf '%s' "$data_dir")/bin
killer=
if [ "$ACTION" = end ]; then
    ACTION=stop
    kill_api_servers >/dev/null 2>&1 &
    killer=$!
fi

present=yes
[ -e "$(unit_file "$SERVICE")" ] || present=no
if has_systemd; then
    load=$(limited 20 systemctl show "$SERVICE.service" -p LoadState --value)
    if [ "$load" = not-found ]; then present=no; else present=yes; fi
fi

if [ "$present" = no ]; then
    case $ACTION in
    disable) exit 0 ;;
    # systemd keeps running a service whose file was deleted, and would restart it.
    stop) ! has_systemd || systemctl --no-ask-password stop "$SERVICE.service" 2>/dev/null || true ;;
    *) fail "there is no service $SERVICE" ;;
    esac
elif [ "$ACTION" = reread ]; then
    # OpenRC reads the file at each start.
    ! has_systemd || systemctl daemon-reload
elif has_systemd; then
    case $ACTION in
    start | restart) systemctl reset-failed "$SERVICE.service" 2>/dev/null || true ;;
    esac
    # Until its next reload, systemd lists a deleted unit but cannot disable it.
    systemctl --no-ask-password "$ACTION" "$SERVICE.service" ||
        { [ "$ACTION" = disable ] && ! systemctl cat "$SERVICE.service" >/dev/null 2>&1; } || exit 1
else
    case $ACTION in
    enable) rc-update -q add "$SERVICE" default ;;
    disable) ! rc-update -q show default | grep -q -w "$SERVICE" || rc-update -q del "$SERVICE" default ;;
    start | stop) "/etc/init.d/$SERVICE" status >/dev/null 2>&1 && running=yes || running=no
        case $ACTION-$running in start-no | stop-yes) "/etc/init.d/$SERVICE" "$ACTION" ;; esac ;;
    restart) "/etc/init.d/$SERVICE" restart ;;
    esac
fi
[ -z "$killer" ] || kill "$killer"
[ "$ACTION" != stop ] || stop_rest
