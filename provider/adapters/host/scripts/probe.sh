#!/bin/sh
# in:  DATA_DIR, K0S (the binary's current or future path), KUBELET_ROOT_DIR ("" = below the data directory), MARKER,
#      SCOPE (all, peer, machine, status or processes; see `ProbedFacts` in adapters/host/probe.ts)
# out: `key<TAB>value` lines, parsed by adapters/host/probe.ts. Keys that end in -b64 have base64 values. A missing file
#      produces no line, and an unreadable file an empty value. The last line is `end`.
#
# Collects all facts about a host in one run. Prefers files, the status socket and shell builtins, because starting k0s
# costs 100 ms of CPU and any other process 2 ms. Never prints a token or a private key. Prints k0s.yaml, which may
# contain secrets, only if etcd's database is not in its default directory.
# shellcheck disable=SC2034 # lib-next-start.sh reads the variables that seem unused

emit() {
    printf '%s\t%s\n' "$1" "$2"
}

# emit_output KEY COMMAND...: prints the command's output, which has no newline, without the cost of a subshell.
emit_output() {
    printf '%s\t' "$1"
    shift
    "$@" || true
    echo
}

# emit_encoded KEY: prints standard input as a base64 value.
emit_encoded() {
    printf '%s\t' "$1"
    to_base64 2>/dev/null || true
    echo
}

# emit_file KEY FILE
emit_file() {
    [ -e "$2" ] || return 0
    if [ -r "$2" ]; then emit_encoded "$1" <"$2"; else emit "$1" ''; fi
}

true_path() {
    if [ -d "$1" ]; then (cd "$1" && pwd -P); else printf '%s' "$1"; fi
}

addresses() {
    if have ip; then
        ip -o addr show 2>/dev/null | while read -r _ name family address _; do
            case "$name $family" in
            'lo '*) ;;
            *' inet' | *' inet6') emit address "${address%%/*}" ;;
            esac
        done
    elif have ifconfig; then
        ifconfig -a 2>/dev/null | awk '
            /^[^ \t]/ { name = $1; sub(/:$/, "", name) }
            name != "lo" && ($1 == "inet" || $1 == "inet6") {
                address = $2 == "addr:" ? $3 : $2
                sub(/^addr:/, "", address); sub(/\/.*/, "", address); print "address\t" address
            }'
    else
        for address in $(hostname -I 2>/dev/null); do emit address "$address"; done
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

# Free space on the file system that holds the directory, or its nearest existing parent.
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
    read_first_line /sys/fs/selinux/enforce
    case $line in
    1) emit selinux enforcing ;;
    0) emit selinux permissive ;;
    *) emit selinux disabled && return 0 ;;
    esac
    for tool in semanage restorecon; do have "$tool" || emit selinux-tool-missing "$tool"; done
    container_policy
}

# container-selinux adds its types to the policy's file contexts. grep exits with 2 if it cannot tell.
container_policy() {
    code=0
    grep -q -s container_runtime_exec_t /etc/selinux/*/contexts/files/file_contexts || code=$?
    [ "$code" != 1 ] || emit selinux-policy missing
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
    emit_output boot-id first_line /proc/sys/kernel/random/boot_id
    emit_output host-name first_line /proc/sys/kernel/hostname
    addresses
    if [ -e /etc/os-release ]; then
        emit_file os-release-b64 /etc/os-release
    else
        emit_file os-release-b64 /usr/lib/os-release
    fi
    if [ -e /run/cloud-init/status.json ] && [ ! -e /run/cloud-init/result.json ]; then
        emit cloud-init running
    elif [ -r /run/cloud-init/result.json ] && tr -d ' \n' </run/cloud-init/result.json | grep -q '"errors":\["'; then
        emit cloud-init failed
    # The recoverable errors are listed by log level. Deprecation notices are harmless.
    elif [ -e /run/cloud-init/status.json ] && grep -Eqs '"(WARNING|ERROR|CRITICAL)": *\[' /run/cloud-init/status.json; then
        emit cloud-init degraded
    fi
    emit arch "$(uname -m)"
    emit cpus "$(cpus)"
    emit_output memory-kib memory_kib
    emit_output cgroup cgroup_version
    emit_output disk-free-kib disk_free_kib "$DATA_DIR"
    emit clock "$(date +%s)"
    selinux
}

# A sed script that parses a service's last command line into `<field> <value>` lines: token, socket, config, program
# and command. Arguments may contain secrets, so tokens, passwords and long base64 strings in the command become
# `(cut)`.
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

# definition FILE...: prints the command lines in a systemd unit or an OpenRC script.
definition() {
    if has_systemd || [ "${1%.service}" != "$1" ]; then
        sed -n '/^ExecStart= *$/!s/^ExecStart=//p' "$@" 2>/dev/null
    else
        sed -n 's/^command=//p; s/^command_args="\(.*\)"$/\1/p' "$1" 2>/dev/null | tr '\n' ' '
    fi
}

# read_command PARTS: sets the command, and the paths in it that later checks use.
read_command() {
    command=''
    while read -r what value; do
        case ${value:+$what} in
        token) token_file=$value ;;
        socket) status_socket=$value ;;
        config) config_file=$value names_config=yes ;;
        program) service_program=$value ;;
        command) command=$value ;;
        esac
    done <<END
$1
END
}

# emit_unit ROLE STATES FILE...: prints a service's state and command.
emit_unit() {
    emit "unit-$1" "$2"
    unit=$1
    shift 2
    unit_files=$*
    read_command "$(definition "$@" | sed -n -E "$PARTS_OF_COMMAND")"
    printf '%s' "$command" | emit_encoded "unit-$unit-command-b64"
}

# Queries both services with one systemctl call. An empty line ends each service's properties.
systemd_units() {
    set -- controller worker
    load='' state='' active='' sub='' restarts='' fragment='' drop_ins='' exec_start=''
    while IFS='=' read -r key value; do
        case $key in
        LoadState) load=$value ;;
        UnitFileState) state=$value ;;
        ActiveState) active=$value ;;
        SubState) sub=$value ;;
        NRestarts) restarts=$value ;;
        FragmentPath) fragment=$value ;;
        DropInPaths) drop_ins=$value ;;
        ExecStart) exec_start=$value ;;
        '')
            systemd_unit "$1"
            shift
            load='' state='' active='' sub='' restarts='' fragment='' drop_ins='' exec_start=''
            ;;
        esac
    done <<END
$(limited 20 systemctl show k0scontroller.service k0sworker.service \
        -p LoadState,UnitFileState,ActiveState,SubState,NRestarts,FragmentPath,DropInPaths,ExecStart)

END
    [ $# = 0 ] || fail 'systemctl does not respond'
}

systemd_unit() {
    [ -n "$load" ] || fail 'systemctl does not respond'
    # k0s 1.32's reset deletes the unit file without reloading systemd, which may still report the unit as loaded.
    [ -z "$fragment" ] || [ -e "$fragment" ] || load=not-found
    case $load/$active in not-found/inactive | not-found/failed) return 0 ;; esac
    # `enabled-runtime` ends with the next boot. The other units cannot be enabled, and are started by another unit.
    case $state in enabled | static | generated | alias | indirect) enabled=yes ;; *) enabled=no ;; esac
    unit_load=$load loaded_command=$exec_start
    # A boot also loads the drop-ins that systemd has not read yet.
    for file in "/etc/systemd/system/k0s$1.service.d"/*.conf; do
        case " $drop_ins " in *" $file "*) ;; *) [ ! -f "$file" ] || drop_ins="$drop_ins $file" ;; esac
    done
    # shellcheck disable=SC2086 # a list of paths
    emit_unit "$1" "$enabled ${active:-unknown} ${sub:-unknown} ${restarts:-0}" \
        "${fragment:-/etc/systemd/system/k0s$1.service}" $drop_ins
}

init_script() {
    file=/etc/init.d/k0s$1
    [ -e "$file" ] || return 0
    enabled=no
    for link in /etc/runlevels/*/"k0s$1" /etc/rc[2345].d/S??"k0s$1"; do
        [ ! -e "$link" ] || enabled=yes
    done
    states=$(init_state "$file")
    emit_unit "$1" "$enabled $states 0" "$file"
}

# A unit file on a machine whose systemd does not run (a container, a rescue system).
idle_unit() {
    file=/etc/systemd/system/k0s$1.service
    [ -e "$file" ] || return 0
    enabled=no
    for link in /etc/systemd/system/*.wants/"k0s$1.service"; do
        [ ! -L "$link" ] || enabled=yes
    done
    emit_unit "$1" "$enabled inactive dead 0" "$file"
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

# Prints only selected fields, because the status also contains k0s's arguments and configuration, which may be secret.
# The node's directories and invocation ID follow the configuration, which may reuse their names, so the last match
# wins.
emit_status() {
    awk '
        function emit(key, name, from, rest, value) {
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
            emit("role", "Role", "first")
            emit("workloads", "Workloads", "first")
            emit("single-node", "SingleNode", "first")
            emit("version", "Version", "first")
            emit("data-dir", "DataDir", "last")
            emit("kubelet-root-dir", "KubeletRootDir", "last")
            emit("invocation-id", "InvocationID", "last")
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
    # Require the closing brace: a truncated response could contain a truncated directory path.
    *'"Role"'*'}')
        printf '%s\n' "$answer" | emit_status
        answered=yes
        ;;
    *) emit status-silent "$(printf '%s' "${reason:-the answer is not a status}" | tr '\t\n' '  ' | cut -c 1-300)" ;;
    esac
}

find_program() {
    for program in "$K0S" "$service_program" "$(command -v k0s 2>/dev/null || true)"; do
        if [ -n "$program" ] && [ -f "$program" ] && [ -x "$program" ]; then return 0; fi
    done
    program=
}

# read_version BINARY: sets version, or clears it if the binary does not run. Starts the same binary only once.
read_version() {
    [ "$1" != "$versioned_binary" ] || return 0
    versioned_binary=$1
    version=$(limited 20 "$1" version 2>/dev/null </dev/null) || {
        require_answer $? "$1 version"
        version=''
    }
    version=${version%%[[:space:]]*}
}

# Skips `k0s version` if the service runs this binary and its status has already reported the version.
binary() {
    [ -n "$program" ] || return 0
    emit binary-path "$program"
    if [ "$answered" = yes ] && [ "$program" = "$service_program" ]; then return 0; fi
    [ "$SCOPE" != all ] || read_version "$program"
    emit binary-version "$version"
}

# read_kubeconfig FILE: sets server and authority to their first values in the file.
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

# With node-local load balancing, the kubelet uses this kubeconfig, while kubelet.conf still points to a controller.
NODE_LOCAL=/run/k0s/nllb/kubeconfig.yaml
kubelet() {
    emit_file ca-pki-b64 "$data/pki/ca.crt"
    emit_file ca-etcd-b64 "$data/pki/etcd/ca.crt"
    emit_file server-cert-b64 "$data/pki/server.crt"
    server='' authority=''
    if [ -e "$data/kubelet.conf" ]; then
        read_kubeconfig "$data/kubelet.conf"
        emit kubelet-conf yes
    else
        emit kubelet-conf no
    fi
    if [ -n "$authority" ]; then
        emit ca-kubelet-b64 "$authority"
    else
        emit_file ca-kubelet-b64 /run/k0s/kubelet/ca.crt
    fi
    [ -e "$data/kubelet.conf" ] || return 0
    [ ! -e "$NODE_LOCAL" ] || read_kubeconfig "$NODE_LOCAL"
    emit api-server "$server"
}

data() {
    if [ -d "$data" ]; then emit data-dir yes; else emit data-dir no; fi
    if [ -d "$data/pki" ]; then emit pki yes; else emit pki no; fi
    if [ -d "$data/etcd/member" ]; then emit etcd-member yes; else emit etcd-member no; fi
    if [ -e "$data/etcd/member/snap/db" ]; then
        emit etcd-database yes
    else
        # k0s.yaml may specify a custom etcd data directory.
        emit etcd-database no
        emit_file k0s-config-b64 "$config_file"
    fi
    # The first 56 bytes of the write-ahead log hold the member and cluster IDs. The rest is cluster data and is not
    # sent.
    log=
    for file in "$data"/etcd/member/wal/*.wal; do [ ! -r "$file" ] || log=$file; done
    [ -z "$log" ] || head -c 56 "$log" 2>/dev/null | emit_encoded etcd-log-b64
    # shellcheck disable=SC2012 # one name a line is what is wanted
    [ ! -d "$data" ] || ls -A "$data" 2>/dev/null | emit_encoded data-entries-b64
    [ -n "$KUBELET_ROOT_DIR" ] && [ -d "$KUBELET_ROOT_DIR" ] || return 0
    # shellcheck disable=SC2012 # one name a line is what is wanted
    ls -A "$KUBELET_ROOT_DIR" 2>/dev/null | emit_encoded kubelet-entries-b64
}

# Reports only whether the token file contains anything besides blank lines and comments, never the token.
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
    emit token-file "$state"
}

# Prints the hash of the managed environment file, whose values may be secret. Prints nothing if the service does not
# load it.
environment() {
    [ -r "$1" ] || return 0
    for file in /etc/systemd/system/k0s*.service.d/pulumi-mke.conf /etc/conf.d/k0scontroller /etc/conf.d/k0sworker; do
        if [ -f "$file" ] && grep -q -s -F "$1" "$file"; then
            emit environment "$(sha256_of "$1")"
            return 0
        fi
    done
}

# Prints the current checksum of each file that the marker lists as `"<path>": "<sha256> <size> <time>"`. Files may be
# several GB, so one is rehashed only if its size is unchanged and its modification time differs.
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
            emit file "$sum $access $file"
        done
}

# Skipped if another CNI's configuration is in force: the runtime uses the first file, and Multus delegates to the next.
# A host without any may still have kube-router's routes, which `k0s reset` leaves.
pod_network() {
    for file in /etc/cni/net.d/*.conf*; do
        case $file in *multus*) ;; *) break ;; esac
    done
    [ "$file" = /etc/cni/net.d/10-kuberouter.conflist ] || [ ! -e "$file" ] || return 0
    emit_file router-config-b64 "$file"
    have ip || return 0
    { ip -o addr show dev kube-bridge scope global 2>/dev/null || true; } | while read -r _ _ _ address _; do
        emit router-gateway "$address"
    done
    for family in -4 -6; do ip "$family" route show proto 17 2>/dev/null || true; done | while read -r cidr route; do
        # BusyBox may ignore the filter.
        case $route in *"dev kube-bridge"*) ;; *) emit router-route "$cidr" ;; esac
    done
}

containerd_drop_ins() {
    for file in /etc/k0s/containerd.d/*.toml /etc/k0s/containerd.d/.*.toml; do
        case $file in *[[:cntrl:]]*) continue ;; esac
        [ ! -f "$file" ] || emit drop-in "$file"
    done
}

manifests() {
    for file in "$DATA_DIR"/manifests/*/*.yaml "$DATA_DIR"/manifests/*/.*.yaml; do
        case $file in *[[:cntrl:]]*) continue ;; esac
        [ ! -f "$file" ] || emit manifest "${file#"$DATA_DIR"/manifests/}"
    done
}

# A cloud maps public addresses to the host without assigning them to an interface. cloud-init caches them.
public_addresses() {
    [ -r /run/cloud-init/instance-data.json ] || return 0
    sed -n -E 's/^ *"public[-_](ipv4|hostname)": *"([A-Za-z0-9.-]+)",? *$/\2/p' /run/cloud-init/instance-data.json |
        while read -r address; do emit public-address "$address"; done
}

# supervised NAME [HEALTH_URL]: k0s writes the PID file when it starts the process, and deletes it when the process exits.
# A port that refuses the connection is no fault, because the process may be configured to use another one.
supervised() {
    read_first_line "/run/k0s/$1.pid" 2>/dev/null
    started=${start_times#*"/run/k0s/$1.pid "}
    started=${started%%[!0-9]*}
    if [ -z "$line" ] || [ ! -d "/proc/$line" ] || [ -z "$started" ]; then
        emit process "$1 exited 0"
        return 0
    fi
    health=running
    if [ $# -gt 1 ] && have curl; then
        # curl exits with 28 after a timeout.
        response=$(curl --silent --insecure --noproxy '*' --max-time 3 --output /dev/null --write-out '%{http_code}' "$2") ||
            response="exit $?"
        case $response in 5?? | 'exit 28') health=unhealthy ;; esac
    fi
    emit process "$1 $health $((now - started))"
}

controller_processes() {
    [ "$answered" = yes ] && [ -e /run/k0s/kube-apiserver.pid ] || return 0
    start_times=$(stat -c '%n %Y' /run/k0s/*.pid 2>/dev/null) || true
    now=$(date +%s)
    supervised kube-controller-manager https://127.0.0.1:10257/healthz
    supervised kube-scheduler https://127.0.0.1:10259/healthz
    supervised konnectivity http://localhost:8092/healthz
    supervised k0s-control-api
    # The configuration of an earlier start stays when control plane load balancing is disabled.
    [ -e /run/k0s/keepalived.conf ] || return 0
    [ -z "$(find /run/k0s/keepalived.conf -newer /run/k0s/k0s.yaml 2>/dev/null)" ] || supervised keepalived
}

k0sctl_lock() {
    for file in /run/lock/k0sctl /tmp/k0sctl.lock; do
        [ -f "$file" ] || continue
        changed=$(stat -c %Y "$file" 2>/dev/null) || continue
        emit k0sctl-lock "$(($(date +%s) - changed)) $(first_line "$file")"
    done
}

services() {
    units
    find_program
    status
    deleted_init_script
}

installation() {
    data=$(true_path "$DATA_DIR")
    binary
    next_start
    if run_lock_held; then emit run-lock held; else emit run-lock free; fi
    kubelet
    data
    token
    emit_file marker-b64 "$MARKER"
    environment "${MARKER%/*}/k0s.env"
    program_files "$MARKER"
    containerd_drop_ins
    manifests
    public_addresses
    k0sctl_lock
}

token_file=/etc/k0s/k0stoken
config_file=/etc/k0s/k0s.yaml
status_socket=/run/k0s/status.sock
service_program='' names_config=no unit='' unit_load='' version='' versioned_binary=''
answered=no

emit format 1
emit_output machine-id machine_id
emit_output init init_system
case ${SCOPE:=all} in
all) parts='machine services controller_processes installation pod_network' ;;
peer) parts='machine services installation' ;;
machine) parts=machine ;;
status) parts=services ;;
processes) parts='services controller_processes running_unit' ;;
*) fail "unknown scope: $SCOPE" ;;
esac
for part in $parts; do "$part"; done
emit end ''
