#!/bin/sh
# in:  FLAG_FILE (which Debian's and Ubuntu's packages create, and Flatcar's update engine)
# out: yes, no, or unknown if the distribution's tool is missing

# ask COMMAND…: if a reboot is required, dnf exits with 1 and zypper with 102
ask() {
    code=0
    said=$("$@" 2>&1) || code=$?
    # dnf also exits with 1 after any error, so only its message distinguishes the two.
    case $code:$said in
    0:*) printf no ;;
    1:*"Reboot is required"* | 102:*) printf yes ;;
    *) fail "$* exited with code $code: $said" ;;
    esac
}

if [ -e "$FLAG_FILE" ]; then
    printf yes
elif have dnf5 && dnf5 needs-restarting --help >/dev/null 2>&1; then
    # Repositories only add advisories, and an air-gapped host may not reach them.
    ask dnf5 '--setopt=*.skip_if_unavailable=true' needs-restarting
elif have needs-restarting; then
    ask needs-restarting -r
elif have dnf && ! have dnf5 && dnf --help 2>/dev/null | grep -q '^needs-restarting'; then
    ask dnf needs-restarting -r
elif have zypper; then
    ask zypper needs-rebooting
elif have dpkg || have update_engine_client; then
    printf no
else
    printf unknown
fi
