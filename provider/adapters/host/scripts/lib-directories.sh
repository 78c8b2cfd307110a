#!/bin/sh
# Resolves the directories that a reset empties. Reads DATA_DIR and KUBELET_ROOT_DIR.

# report KIND TEXT: one line for adapters/host/reset-report.ts.
report() {
    printf '%s\t%s\n' "$1" "$(printf '%s' "$2" | tr '[:cntrl:]' '?')"
}

# blocked KIND TEXT: reports why the reset cannot continue and exits. Must not be called in a subshell.
blocked() {
    report "$@"
    exit 0
}

# is_within PATH DIRECTORY
is_within() {
    case $1 in "$2" | "$2"/*) return 0 ;; esac
    return 1
}

resolved() {
    readlink -f -- "$1" 2>/dev/null || printf '%s' "$1"
}

is_system_path() {
    case $1/ in
    // | /bin/* | /boot/* | /dev/* | /etc/* | /lib/* | /lib64/* | /proc/* | /sbin/* | /sys/*) ;;
    /usr/bin* | /usr/lib* | /usr/sbin* | /usr/local/ | /usr/share/ | /run/lock/ | /run/systemd*) ;;
    /home/ | /media/ | /mnt/ | /opt/ | /root/ | /run/ | /srv/ | /tmp/ | /usr/ | /var/) ;;
    /var/lib/ | /var/log/ | /var/cache/ | /var/spool/ | /var/tmp/) ;;
    *) return 1 ;;
    esac
}

refuse_system_path() {
    case $1 in
    '' | [!/]* | *//* | */./* | */../* | */. | */.. | */ | *[[:cntrl:]]*)
        fail "refusing to clean $1: not a plain absolute path" ;;
    esac
    ! is_system_path "$1" || fail "refusing to clean $1: it belongs to the system"
}

# Sets data, kubelet and run. The kernel lists mounts by resolved path, so every later step must use these.
resolve_directories() {
    refuse_system_path "$DATA_DIR"
    [ -z "$KUBELET_ROOT_DIR" ] || refuse_system_path "$KUBELET_ROOT_DIR"
    have readlink || fail 'readlink is not installed'
    [ -r /proc/self/mountinfo ] || fail 'cannot read /proc/self/mountinfo'
    data=$(resolved "$DATA_DIR")
    kubelet=$(resolved "${KUBELET_ROOT_DIR:-$data/kubelet}")
    run=$(resolved /run/k0s)
    for directory in "$data" "$kubelet" "$run"; do refuse_system_path "$directory"; done
    ! is_within "$data" "$kubelet" || fail "refusing to clean $kubelet: it contains the data directory"
}

is_emptied() {
    is_within "$1" "$data" || is_within "$1" "$kubelet" || is_within "$1" "$run"
}

# A configured directory that is a symlink keeps an empty target: k0s cannot be installed over a dangling link.
restore_link_targets() {
    [ ! -L "$DATA_DIR" ] || mkdir -p "$data" 2>/dev/null || true
    [ ! -L "$KUBELET_ROOT_DIR" ] || mkdir -p "$kubelet" 2>/dev/null || true
}

# remove_all PATH…: recursively, on one file system, links as links.
remove_all() {
    # The rm of uutils 0.8 accepts the option and ignores it.
    if rm --version 2>&1 | grep -q '(GNU '; then
        rm -rf --one-file-system -- "$@" 2>/dev/null || true
    else
        for victim; do
            if [ -d "$victim" ] && [ ! -L "$victim" ]; then
                # With -depth or -delete, BusyBox's find ignores -xdev.
                find "$victim" -xdev ! -type d -exec rm -f {} + 2>/dev/null || true
                find "$victim" -xdev -type d -print0 2>/dev/null | sort -r -z | xargs -0 rmdir 2>/dev/null || true
            else
                rm -f "$victim" 2>/dev/null || true
            fi
        done
    fi
}

# Empties a directory, including its hidden entries.
remove_content() {
    for entry in "$1"/* "$1"/.[!.]* "$1"/..?*; do
        if [ -e "$entry" ] || [ -L "$entry" ]; then remove_all "$entry"; fi
    done
}
