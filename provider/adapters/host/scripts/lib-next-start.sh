#!/bin/sh
# The part of probe.sh that checks what the next start of k0s would read. On a worker that has not changed since k0s started,
# shell builtins decide everything. A controller also takes one `stat`.
# shellcheck disable=SC2154,SC3013 # probe.sh sets the variables; dash and BusyBox have -nt and -ef

# fault KIND PATH
fault() {
    emit start-fault "$1 $2"
}

# Sets pid, from k0s's status, or to "".
find_pid() {
    pid=''
    [ "$answered" = yes ] || return 0
    pid=${answer#*\"Pid\":}
    pid=${pid# }
    pid=${pid%%[!0-9]*}
    [ -z "$pid" ] || [ -r "/proc/$pid/cmdline" ] || pid=''
}

# k0s creates its status socket at each start. A directory is newer if a file was deleted from it or moved into it.
is_unit_newer() {
    for file in $unit_files; do
        if [ "$file" -nt "$status_socket" ] || [ "${file%/*}" -nt "$status_socket" ]; then return 0; fi
    done
    [ "/etc/systemd/system/k0s$unit.service.d" -nt "$status_socket" ]
}

# Prints the process's arguments in the format of ExecStart.
running_command() {
    tr '\0\n' '\n ' <"/proc/$pid/cmdline" | sed 's/[\\"'\'']/\\&/g; s/[$%]/&&/g; s/ /\\x20/g' | tr '\n' ' '
}

# OpenRC keeps running a service whose script was deleted. Its link in `started` also outlives the process, so k0s must respond.
deleted_init_script() {
    [ -z "$unit" ] && [ "$answered" = yes ] || return 0
    for role in controller worker; do
        [ ! -L "/run/openrc/started/k0s$role" ] || emit_unit "$role" 'no active running 0' "/etc/init.d/k0s$role"
    done
}

check_unit() {
    unit_path=${unit_files%% *}
    if [ ! -e "$unit_path" ]; then
        fault unit-missing "$unit_path"
    elif [ "$unit_load" = masked ] || [ ! -s "$unit_path" ]; then
        fault unit-masked "$unit_path"
    elif [ -z "$command" ] || [ "$unit_load" = bad-setting ] || [ "$unit_load" = error ]; then
        fault unit-invalid "$unit_path"
    elif [ -z "$pid" ] || ! is_unit_newer; then
        return 0
    fi
    [ -n "$pid" ] || return 0
    parts=$(running_command | sed -n -E "$PARTS_OF_COMMAND")
    printf '%s' "${parts##*"${NEWLINE}command "}" | emit_encoded running-command-b64
    # The running k0s shows which binary and configuration a restored service would need.
    [ -n "$command" ] || read_command "$parts"
}

# systemd fails the start if one of these is missing. /run is filled during the boot, so it shows nothing.
check_unit_references() {
    environment_files='' commands=''
    for file in $unit_files; do
        [ -f "$file" ] || continue
        while IFS='=' read -r key value || [ -n "$key" ]; do
            case $key=${value%% *} in
            EnvironmentFile=) environment_files='' ;;
            ExecStartPre=) commands='' ;;
            *=/run/* | *=/var/run/* | *=*[!A-Za-z0-9/._-]*) ;;
            EnvironmentFile=/*) [ "$value" != "${value%% *}" ] || environment_files="$environment_files $value" ;;
            ExecStartPre=/*) commands="$commands ${value%% *}" ;;
            esac
        done <"$file"
    done
    for file in $environment_files $commands; do [ -e "$file" ] || fault file-missing "$file"; done
}

# Prefers a new binary as the validator. A program whose first argument is no role, such as a shell, is not k0s and is never run.
check_binary() {
    case $service_program in /*) ;; *) return 0 ;; esac
    if [ ! -e "$service_program" ]; then
        fault binary-missing "$service_program"
        return 0
    fi
    case ${command#* } in "$unit"* | [\"\']"$unit"*) ;; *) return 0 ;; esac
    # The kernel permits no write to a running binary, so the same file has the same version.
    if [ -n "$pid" ] && [ "$service_program" -ef "/proc/$pid/exe" ]; then
        [ -x "$service_program" ] || fault binary-mode "$service_program"
        return 0
    fi
    read_version "$service_program"
    emit start-version "$version"
    [ -z "$version" ] || validator=$service_program
}

# Without --config, k0s may never have had a file. The change time also reveals a copy that kept its modification time.
check_config() {
    case $config_file in /*) ;; *) return 0 ;; esac
    if [ ! -e "$config_file" ]; then
        [ "$names_config" = no ] || fault config-missing "$config_file"
        return 0
    fi
    if [ "$answered" = yes ] && times=$(stat -L -c %Z "$config_file" "$status_socket" 2>/dev/null); then
        [ "${times%"$NEWLINE"*}" -ge "${times#*"$NEWLINE"}" ] || return 0
        emit start-config-newer yes
    fi
    [ -n "$validator" ] && [ "$SCOPE" = all ] || return 0
    rejects_config || return 0
    # The file may need k0s's feature gates, as IPv6 does. They come second, because k0s 1.34 cannot validate with that flag.
    # The command may also have the gates of a Kubernetes component, which k0s rejects.
    rest=$command
    while [ "$rest" != "${rest#*--feature-gates}" ]; do
        rest=${rest#*--feature-gates}
        gates=${rest#"${rest%%[A-Za-z]*}"}
        rejects_config "--feature-gates=${gates%%[!A-Za-z0-9=,]*}" || return 0
    done
    fault config-invalid "$config_file"
}

# rejects_config [FLAG]: the output may quote the file. Any exit code but 1, such as that of a timeout, shows nothing.
rejects_config() {
    code=0
    limited 20 "$validator" config validate --config "$config_file" "$@" >/dev/null 2>&1 </dev/null || code=$?
    [ "$code" = 1 ]
}

# k0s replaces a pair of which one file is missing. The other controllers would not accept the new keys.
check_keys() {
    [ -e "$data/etcd/member/snap/db" ] || return 0
    for file in ca.key sa.key sa.pub etcd/ca.crt etcd/ca.key; do
        [ -e "$data/pki/$file" ] || fault file-missing "$DATA_DIR/pki/$file"
    done
}

# Finds a join token that is not in a token file. The running k0s also shows a variable that no file of the service sets.
check_token_source() {
    # Until its next reload, systemd restarts k0s with the command that it has loaded.
    case $command in *--token-file*)
        case ${loaded_command:-$command} in *--token-file*) return 0 ;; esac
        emit start-token-unloaded yes
        ;;
    esac
    case $command in
    *[\ \"\']'(cut)'*) emit start-token argument && return 0 ;;
    esac
    # shellcheck disable=SC2086 # lists of paths, and systemd expands patterns too
    files=$(sed -n 's/^[[:space:]]*EnvironmentFile *= *-*//p' $unit_files /dev/null 2>/dev/null) || true
    for file in $unit_files $files /etc/conf.d/k0scontroller ${pid:+/proc/$pid/environ}; do
        [ -f "$file" ] || continue
        tr '\0' '\n' <"$file" | grep -v '^[[:space:]]*#' | grep -q -E "K0S_TOKEN *= *[\"']?[^\"' ]" || continue
        emit start-token variable
        return 0
    done 2>/dev/null
}

running_unit() {
    [ -n "$unit" ] || return 0
    NEWLINE='
'
    find_pid
    [ -z "$pid" ] || emit start-pid "$pid"
    check_unit
}

next_start() {
    [ -n "$unit" ] || return 0
    running_unit
    check_unit_references
    validator=${pid:+/proc/$pid/exe}
    # A k0s whose process is hidden cannot be compared with its binary.
    if [ -n "$pid" ] || [ "$answered/$SCOPE" = no/all ]; then check_binary; fi
    [ "$unit" = controller ] || return 0
    check_config
    check_keys
    [ "$SCOPE" != all ] || check_token_source
}
