#!/bin/sh
# in:  DATA_DIR, K0S (where the program is or will be), KUBELET_ROOT_DIR ("" = below the data directory), MARKER
# out: lines `key<TAB>value`; adapters/host/probe.ts knows them all. What ends in -b64 is base64. An absent file gives no
#      line; an unreadable one gives an empty value. The last line is `end`.
#
# Files and the status socket first: a start of the k0s program costs 100 ms of CPU. Every other program costs 2, and there were a
# hundred of them: what the shell can do itself, it does. Nothing secret is sent: no token, no private key, no node configuration.

say() {
    printf '%s\t%s\n' "$1" "$2"
}

# say_encoded KEY: standard input in base64
say_encoded() {
    printf '%s\t' "$1"
    to_base64 2>/dev/null || true
    echo
}

# say_file KEY FILE
say_file() {
    [ -e "$2" ] || return 0
    if [ -r "$2" ]; then say_encoded "$1" <"$2"; else say "$1" ''; fi
}

true_path() {
    if [ -d "$1" ]; then (cd "$1" && pwd -P); else printf '%s' "$1"; fi
}

addresses() {
    if have ip; then
        ip -o addr show 2>/dev/null | while read -r _ name family address _; do
            case "$name $family" in
            'lo '*) ;;
            *' inet' | *' inet6') printf '%s\n' "${address%%/*}" ;;
            esac
        done
    elif have ifconfig; then
        ifconfig -a 2>/dev/null | awk '
            /^[^ \t]/ { name = $1; sub(/:$/, "", name) }
            name != "lo" && ($1 == "inet" || $1 == "inet6") {
                address = $2 == "addr:" ? $3 : $2
                sub(/^addr:/, "", address); sub(/\/.*/, "", address); print address
            }'
    else
        hostname -I 2>/dev/null | tr ' ' '\n' | sed '/^$/d' || true
    fi
}

cpus() {
    nproc 2>/dev/null || getconf _NPROCESSORS_ONLN 2>/dev/null || grep -c '^processor' /proc/cpuinfo
}

cgroup_version() {
    if [ -e /sys/fs/cgroup/cgroup.controllers ]; then
        printf 2
    elif [ -d /sys/fs/cgroup/memory ] || [ -d /sys/fs/cgroup/cpu ]; then
        printf 1
    fi
}

# Of the file system the directory is on, or will be.
disk_free_kib() {
    directory=$1
    while [ -n "$directory" ] && [ ! -d "$directory" ]; do directory=${directory%/*}; done
    df -Pk "${directory:-/}" 2>/dev/null | {
        read -r _ && read -r _ _ _ free _ && printf '%s' "$free"
    }
}

memory_kib() {
    while read -r key value _; do
        [ "$key" != MemTotal: ] || break
    done </proc/meminfo
    printf '%s' "$value"
}

selinux() {
    case $(first_line /sys/fs/selinux/enforce) in
    1) printf enforcing ;;
    0) printf permissive ;;
    *) printf disabled ;;
    esac
}

init_system() {
    if has_systemd; then
        printf systemd
    elif have rc-service; then
        printf openrc
    else
        printf other
    fi
}

machine() {
    say machine-id "$(machine_id)"
    say boot-id "$(first_line /proc/sys/kernel/random/boot_id)"
    say host-name "$(first_line /proc/sys/kernel/hostname)"
    addresses | while IFS= read -r address; do say address "$address"; done
    if [ -e /etc/os-release ]; then
        say_file os-release-b64 /etc/os-release
    else
        say_file os-release-b64 /usr/lib/os-release
    fi
    if [ -e /run/cloud-init/status.json ] && [ ! -e /run/cloud-init/result.json ]; then
        say cloud-init running
    elif [ -r /run/cloud-init/result.json ] && tr -d ' \n' </run/cloud-init/result.json | grep -q '"errors":\["'; then
        say cloud-init failed
    fi
    say arch "$(uname -m)"
    say cpus "$(cpus)"
    say memory-kib "$(memory_kib)"
    say cgroup "$(cgroup_version)"
    say disk-free-kib "$(disk_free_kib "$DATA_DIR")"
    say clock "$(date +%s)"
    selinux_mode=$(selinux)
    say selinux "$selinux_mode"
    for tool in semanage restorecon; do
        [ "$selinux_mode" = disabled ] || have "$tool" || say selinux-tool-missing "$tool"
    done
    say init "$(init_system)"
}

# sed: of the last line of the definition of a service, one line for each thing to know, `<what> <value>`. A token may be an argument,
# a password part of one: of the command, long random-looking words and such values are cut.
PARTS_OF_COMMAND="
\$!d
h
s/.*--token-file[= ]*[\"']*([^\"' ]*).*/token \\1/p
g
s/.*--status-socket[= ]*[\"']*([^\"' ]*).*/socket \\1/p
g
s/.*[ \"'](--config|-c)[= \"']+([^\"' ]+).*/config \\2/p
g
s/^[-@:+! ]*//
s/ .*//
s/[\"']//g
s/\\\\x20/ /g
s/^/program /p
g
s@[A-Za-z0-9+/=]{200,}@(cut)@g
s@(^|[^a-z0-9])[a-z0-9]{6}\\.[a-z0-9]{16}([^a-z0-9]|\$)@\\1(cut)\\2@g
s@(--[a-z-]*(token|password|secret)[= ])[^\" ]+@\\1(cut)@g
s/^/command /p"

# definition FILE…: the commands of a service
definition() {
    if has_systemd || [ "${1%.service}" != "$1" ]; then
        sed -n '/^ExecStart= *$/!s/^ExecStart=//p' "$@" 2>/dev/null
    else
        sed -n 's/^command=//p; s/^command_args="\(.*\)"$/\1/p' "$1" 2>/dev/null | tr '\n' ' '
    fi
}

# say_unit ROLE STATES FILE…: a service and its command; what the command names is where the rest of the probe looks
say_unit() {
    say "unit-$1" "$2"
    unit=$1 command=''
    shift 2
    while read -r what value; do
        case ${value:+$what} in
        token) token_file=$value ;;
        socket) status_socket=$value ;;
        config) config_file=$value ;;
        program) service_program=$value ;;
        command) command=$value ;;
        esac
    done <<END
$(definition "$@" | sed -n -E "$PARTS_OF_COMMAND")
END
    printf '%s' "$command" | say_encoded "unit-$unit-command-b64"
}

# Both services with one question. An empty line ends what is said of one.
systemd_units() {
    set -- controller worker
    load='' state='' active='' sub='' restarts='' fragment='' drop_ins=''
    while IFS='=' read -r key value; do
        case $key in
        LoadState) load=$value ;;
        UnitFileState) state=$value ;;
        ActiveState) active=$value ;;
        SubState) sub=$value ;;
        NRestarts) restarts=$value ;;
        FragmentPath) fragment=$value ;;
        DropInPaths) drop_ins=$value ;;
        '')
            systemd_unit "$1"
            shift
            load='' state='' active='' sub='' restarts='' fragment='' drop_ins=''
            ;;
        esac
    done <<END
$(limited 20 systemctl show k0scontroller.service k0sworker.service \
        -p LoadState,UnitFileState,ActiveState,SubState,NRestarts,FragmentPath,DropInPaths)

END
    [ $# = 0 ] || fail 'systemctl does not respond'
}

systemd_unit() {
    [ -n "$load" ] || fail 'systemctl does not respond'
    # k0s 1.32's reset deletes the unit file without reloading systemd, which may still report the unit as loaded.
    [ -z "$fragment" ] || [ -e "$fragment" ] || load=not-found
    case $load/$active in not-found/inactive | not-found/failed) return 0 ;; esac
    case $state in enabled*) enabled=yes ;; *) enabled=no ;; esac
    # shellcheck disable=SC2086 # a list of paths
    say_unit "$1" "$enabled ${active:-unknown} ${sub:-unknown} ${restarts:-0}" \
        "${fragment:-/etc/systemd/system/k0s$1.service}" $drop_ins
}

init_script() {
    file=/etc/init.d/k0s$1
    [ -e "$file" ] || return 0
    enabled=no
    for link in /etc/runlevels/*/"k0s$1" /etc/rc[2345].d/S??"k0s$1"; do
        [ ! -e "$link" ] || enabled=yes
    done
    code=0
    limited 20 "$file" status >/dev/null 2>&1 || code=$?
    case $code in
    0) states='active running' ;;
    32) states='failed crashed' ;;
    *) states='inactive dead' ;;
    esac
    say_unit "$1" "$enabled $states 0" "$file"
}

# A unit file on a machine whose systemd does not run (a container, a rescue system).
idle_unit() {
    file=/etc/systemd/system/k0s$1.service
    [ -e "$file" ] || return 0
    enabled=no
    for link in /etc/systemd/system/*.wants/"k0s$1.service"; do
        [ ! -L "$link" ] || enabled=yes
    done
    say_unit "$1" "$enabled inactive dead 0" "$file"
}

units() {
    if has_systemd; then
        systemd_units
        return 0
    fi
    for role in controller worker; do
        if [ -e "/etc/init.d/k0s$role" ]; then init_script "$role"; else idle_unit "$role"; fi
    done
}

# Of the answer only single fields are sent: it also has the daemon's arguments and the node's configuration. Those of the node itself
# stand at its end, where names of fields in the configuration do not matter any more.
say_status() {
    awk '
        function say(key, name, from, rest, value) {
            rest = text
            while (match(rest, "\"" name "\": *[\"a-z][^,}]*")) {
                value = substr(rest, RSTART, RLENGTH)
                rest = substr(rest, RSTART + RLENGTH)
                if (from == "first") break
            }
            sub(/^[^:]*: */, "", value)
            sub(/ *$/, "", value)
            gsub(/"/, "", value)
            print "status-" key "\t" value
        }
        { text = text " " $0 }
        END {
            say("role", "Role", "first")
            say("workloads", "Workloads", "first")
            say("single-node", "SingleNode", "first")
            say("version", "Version", "first")
            say("data-dir", "DataDir", "last")
            say("kubelet-root-dir", "KubeletRootDir", "last")
            say("invocation-id", "InvocationID", "last")
        }'
}

status() {
    answer='' reason=''
    if [ ! -S "$status_socket" ]; then
        reason="no socket $status_socket"
    elif have curl; then
        answer=$(curl --silent --show-error --fail --max-time 10 --unix-socket "$status_socket" http://localhost/status 2>&1) ||
            { reason="$status_socket: $answer"; answer=; }
    elif [ -n "$program" ]; then
        answer=$(limited 10 "$program" status -o json --status-socket "$status_socket" 2>/dev/null) ||
            { reason="k0s status does not answer"; answer=; }
    else
        reason='neither curl nor k0s is there to ask'
    fi
    case $answer in
    # to its end: half of it would name half a directory
    *'"Role"'*'}')
        printf '%s\n' "$answer" | say_status
        answered=yes
        ;;
    *) say status-silent "$(printf '%s' "${reason:-the answer is not a status}" | tr '\t\n' '  ' | cut -c 1-300)" ;;
    esac
}

find_program() {
    for program in "$K0S" "$service_program" "$(command -v k0s 2>/dev/null || true)"; do
        if [ -n "$program" ] && [ -f "$program" ] && [ -x "$program" ]; then return 0; fi
    done
    program=
}

# The daemon has told its version if it is the same program.
binary() {
    [ -n "$program" ] || return 0
    say binary-path "$program"
    if [ "$answered" = yes ] && [ "$program" = "$service_program" ]; then return 0; fi
    say binary-version "$(limited 20 "$program" version 2>/dev/null | head -n 1 | tr -d '\t')"
}

# read_kubeconfig FILE: sets server and authority, each as it stands there first
read_kubeconfig() {
    server='' authority=''
    while read -r key value; do
        case $key in
        server) server=${server:-$value} ;;
        certificate-authority-data) authority=${authority:-$value} ;;
        esac
    done <<END
$(sed -n -E "/^[- ]*(server|certificate-authority-data):/{ s/[\"']//g; s/^[- ]*([a-z-]*): */\1 /p; }" "$1" 2>/dev/null)
END
}

# With node-local load balancing the kubelet runs with a kubeconfig of its own, and kubelet.conf goes on naming a controller.
NODE_LOCAL=/run/k0s/nllb/kubeconfig.yaml
kubelet() {
    say_file ca-pki-b64 "$data/pki/ca.crt"
    say_file ca-etcd-b64 "$data/pki/etcd/ca.crt"
    say_file server-cert-b64 "$data/pki/server.crt"
    server='' authority=''
    if [ -e "$data/kubelet.conf" ]; then
        read_kubeconfig "$data/kubelet.conf"
        say kubelet-conf yes
    else
        say kubelet-conf no
    fi
    if [ -n "$authority" ]; then
        say ca-kubelet-b64 "$authority"
    else
        say_file ca-kubelet-b64 /run/k0s/kubelet/ca.crt
    fi
    [ -e "$data/kubelet.conf" ] || return 0
    [ ! -e "$NODE_LOCAL" ] || read_kubeconfig "$NODE_LOCAL"
    say api-server "$server"
}

data() {
    if [ -d "$data" ]; then say data-dir yes; else say data-dir no; fi
    if [ -d "$data/pki" ]; then say pki yes; else say pki no; fi
    if [ -d "$data/etcd/member" ]; then say etcd-member yes; else say etcd-member no; fi
    if [ -e "$data/etcd/member/snap/db" ]; then
        say etcd-database yes
    else
        # It may say that etcd keeps its data elsewhere.
        say etcd-database no
        say_file k0s-config-b64 "$config_file"
    fi
    # Whose database it is stands in the first 56 bytes; what follows is data.
    log=
    for file in "$data"/etcd/member/wal/*.wal; do [ ! -r "$file" ] || log=$file; done
    [ -z "$log" ] || head -c 56 "$log" 2>/dev/null | say_encoded etcd-log-b64
    # shellcheck disable=SC2012 # one name a line is what is wanted
    [ ! -d "$data" ] || ls -A "$data" 2>/dev/null | say_encoded data-entries-b64
    [ -n "$KUBELET_ROOT_DIR" ] && [ -d "$KUBELET_ROOT_DIR" ] || return 0
    # shellcheck disable=SC2012 # one name a line is what is wanted
    ls -A "$KUBELET_ROOT_DIR" 2>/dev/null | say_encoded kubelet-entries-b64
}

mounts() {
    kubelet_root=$(true_path "${KUBELET_ROOT_DIR:-$DATA_DIR/kubelet}")
    DATA=$(as_kernel "$data") KUBELET=$(as_kernel "$kubelet_root") awk '
        function isIn(directory) { return $5 == directory || index($5, directory "/") == 1 }
        isIn(ENVIRON["DATA"]) || isIn(ENVIRON["KUBELET"]) { print "mount\t" $5 }' /proc/self/mountinfo
}

# Of a token file only whether anything but blank lines and comments is in it.
token() {
    state=absent
    for file in "$token_file" /etc/k0s/k0stoken; do
        [ -f "$file" ] || continue
        if grep -q -v -E '^[[:space:]]*(#.*)?$' "$file" 2>/dev/null; then
            state=token
            break
        fi
        state=blank
    done
    say token-file "$state"
}

# Of the variables that we gave the service only their hash: they may be secret. Not where the service does not read them.
environment() {
    [ -r "$1" ] || return 0
    for file in /etc/systemd/system/k0s*.service.d/pulumi-mke.conf /etc/conf.d/k0scontroller /etc/conf.d/k0sworker; do
        if grep -q -s -F "$1" "$file"; then
            say environment "$(sha256_of "$1")"
            return 0
        fi
    done
}

# What the program's files hold by now that the marker has as `"<path>": "<sha256> <size> <time>"`. They may be several GB: only one
# of the same size that was written since is read.
program_files() {
    [ -r "$1" ] || return 0
    sed -n 's/^ *"\(\/[^"]*\)": "\([0-9a-f]\{64\} [0-9]* [0-9]*\)",\{0,1\}$/\2 \1/p' "$1" |
        while read -r sum size written file; do
            [ -f "$file" ] || continue
            found=$(stat -L -c '%s %Y %a %U %u %G %g' "$file")
            access=${found#* * }
            found=${found%" $access"}
            if [ "${found% *}" != "$size" ]; then
                sum=changed
            elif [ "$found" != "$size $written" ]; then
                sum=$(sha256_of "$file")
            fi
            say file "$sum $access $file"
        done
}

# Skipped if another CNI's configuration is in force: the runtime uses the first file, and Multus delegates to the next.
# A host without any may still have kube-router's routes, which `k0s reset` leaves.
pod_network() {
    for file in /etc/cni/net.d/*.conf*; do
        case $file in *multus*) ;; *) break ;; esac
    done
    [ "$file" = /etc/cni/net.d/10-kuberouter.conflist ] || [ ! -e "$file" ] || return 0
    say_file router-config-b64 "$file"
    have ip || return 0
    { ip -o addr show dev kube-bridge scope global 2>/dev/null || true; } | while read -r _ _ _ address _; do
        say router-gateway "$address"
    done
    for family in -4 -6; do ip "$family" route show proto 17 2>/dev/null || true; done | while read -r cidr route; do
        # BusyBox may ignore the filter.
        case $route in *"dev kube-bridge"*) ;; *) say router-route "$cidr" ;; esac
    done
}

k0sctl_lock() {
    for file in /run/lock/k0sctl /tmp/k0sctl.lock; do
        [ -f "$file" ] || continue
        changed=$(stat -c %Y "$file" 2>/dev/null) || continue
        say k0sctl-lock "$(($(date +%s) - changed)) $(first_line "$file")"
    done
}

data=$(true_path "$DATA_DIR")
token_file=/etc/k0s/k0stoken
config_file=/etc/k0s/k0s.yaml
status_socket=/run/k0s/status.sock
service_program=
answered=no

say format 1
machine
units
find_program
status
binary
if run_lock_held; then say run-lock held; else say run-lock free; fi
kubelet
data
mounts
token
say_file marker-b64 "$MARKER"
environment "${MARKER%/*}/k0s.env"
program_files "$MARKER"
pod_network
k0sctl_lock
say end ''
