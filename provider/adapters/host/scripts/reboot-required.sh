#!/bin/sh
# in:  FLAG_FILE (which Debian's and Ubuntu's packages create)
# out: yes, no, or unknown if the distribution's tool is missing

# ask CODE COMMAND…: the command exits with CODE if a reboot is required, and with 0 if not
ask() {
    required=$1
    shift
    code=0
    said=$("$@" 2>&1) || code=$?
    case $code in
    0) printf no ;;
    "$required") printf yes ;;
    *) fail "$* exited with code $code: $said" ;;
    esac
}

if [ -e "$FLAG_FILE" ]; then
    printf yes
elif have dnf5 && dnf5 needs-restarting --help >/dev/null 2>&1; then
    ask 1 dnf5 needs-restarting
elif have needs-restarting; then
    ask 1 needs-restarting -r
elif have dnf && ! have dnf5 && dnf --help 2>/dev/null | grep -q '^needs-restarting'; then
    ask 1 dnf needs-restarting -r
elif have zypper; then
    ask 102 zypper needs-rebooting
elif have dpkg; then
    printf no
else
    printf unknown
fi
