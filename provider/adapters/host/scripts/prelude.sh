#!/bin/sh
# Shared functions, prepended to every script. This file only defines them.

fail() {
    printf '%s\n' "$*" >&2
    exit 1
}

have() {
    command -v "$1" >/dev/null 2>&1
}

# limited SECONDS COMMAND...
limited() {
    if have timeout; then
        timeout "$@"
    else
        shift
        "$@"
    fi
}

# One line of base64 of standard input.
to_base64() {
    if have base64; then
        # -w is not POSIX. A base64 without it fails before it reads any input.
        base64 -w 0 2>/dev/null || base64 | tr -d '\n'
    else
        openssl base64 -A
    fi
}

from_base64() {
    if have base64; then
        base64 -d
    else
        openssl base64 -d -A
    fi
}

# openssl uses the CPU's SHA instructions; many builds of sha256sum do not, and take several times as long.
sha256_of() {
    if have openssl && digest=$(openssl dgst -sha256 -r <"$1" 2>/dev/null); then
        printf '%s\n' "${digest%% *}"
    elif have sha256sum; then
        sha256sum <"$1" | cut -d ' ' -f 1
    else
        fail 'the host has neither sha256sum nor a working openssl'
    fi
}

# Some implementations of wc pad the number with spaces.
size_of() {
    wc -c <"$1" | {
        read -r size || true
        printf '%s' "$size"
    }
}

# Lines of standard input that do not look as if a key, a token or a password were in them.
without_secrets() {
    grep -a -v -i -E '[A-Za-z0-9+/=]{200}|(^|[^a-z0-9])[a-z0-9]{6}\.[a-z0-9]{16}([^a-z0-9]|$)|password|private key|bearer '
}

# read_first_line FILE: sets line. Starts no process where possible, because most scripts call it.
read_first_line() {
    line=''
    if [ -r "$1" ]; then IFS= read -r line <"$1" 2>/dev/null || true; fi
    case $line in *[[:cntrl:]]*) line=$(printf '%s' "$line" | tr -d '[:cntrl:]') ;; esac
}

first_line() {
    read_first_line "$1"
    printf '%s' "$line"
}

# Prints nothing if the machine has no ID.
machine_id() {
    for file in /etc/machine-id /var/lib/dbus/machine-id; do
        read_first_line "$file"
        [ -z "$line" ] || break
    done
    printf '%s' "$line"
}

# token_in MARKER: prints the marker's token, if any. The pattern cannot match inside a JSON string, whose quotes are escaped.
token_in() {
    [ -r "$1" ] || return 0
    grep -o '"token"[[:space:]]*:[[:space:]]*"[^"]*"' "$1" | head -n 1 | sed 's/.*"\([^"]*\)"$/\1/' || true
}

# Exits unless this is the machine that the operation was planned for. Reads ON_MARKER (the marker's path), ON_MACHINE and
# ON_TOKENS (one `=<token>` per line, `=` for no marker). An empty value is not compared. Read-only scripts do not set them.
on_machine() {
    [ -n "${ON_MARKER:-}" ] || return 0
    found_id=$(machine_id)
    found_token=$(token_in "$ON_MARKER")
    if [ -z "$ON_MACHINE" ] || [ "$found_id" = "$ON_MACHINE" ]; then
        [ -n "$ON_TOKENS" ] || return 0
        ! printf '%s\n' "$ON_TOKENS" | grep -q -x -F -e "=$found_token" || return 0
    fi
    printf 'another-machine\t%s\t%s\n' "$found_id" "$found_token"
    exit 86
}

# A short pause between polls. Some old versions of sleep accept only whole seconds.
pause() {
    sleep 0.2 2>/dev/null || sleep 1
}

has_systemd() {
    [ -d /run/systemd/system ] && have systemctl
}

# unit_file NAME: the path of the service's definition.
unit_file() {
    if has_systemd; then
        printf '/etc/systemd/system/%s.service' "$1"
    else
        printf '/etc/init.d/%s' "$1"
    fi
}

# Does a k0s daemon hold its lock? The kernel's list is read: trying the lock could make a starting k0s fail.
run_lock_held() {
    [ -e /run/k0s/k0s.yaml.lock ] && [ -r /proc/locks ] || return 1
    lock_inode=$(stat -c '%d %i' /run/k0s/k0s.yaml.lock) || return 1
    lock_device=${lock_inode% *} lock_inode=${lock_inode#* }
    lock_id=$(printf '%02x:%02x:%s' $(((lock_device >> 8) & 4095)) $(((lock_device & 255) | ((lock_device >> 12) & 1048320))) "$lock_inode")
    grep -q -F " $lock_id " /proc/locks
}

# A path as the kernel spells it in lists of mounts: a space is \040.
as_kernel() {
    case $1 in
    *[\\\ ]*) printf '%s' "$1" | sed 's/\\/\\134/g; s/ /\\040/g' ;;
    *) printf '%s' "$1" ;;
    esac
}

# Mount points strictly below directory $1, in the kernel's spelling, innermost first.
mounts_below() {
    MOUNTS_BELOW=$(as_kernel "$1") awk '
        index($5, ENVIRON["MOUNTS_BELOW"] "/") == 1 { print $5 }' /proc/self/mountinfo | sort -r
}

is_mount_point() {
    MOUNT_POINT=$(as_kernel "$1") awk '
        $5 == ENVIRON["MOUNT_POINT"] { found = 1 } END { exit !found }' /proc/self/mountinfo
}
