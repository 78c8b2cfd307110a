#!/bin/sh
# The main part of a join token's user data. user-data.ts prepends the functions download and install_service.
# in:  K0S, DATA_DIR, TOKEN (a secret), TOKEN_FILE, BINARY_URL, BINARY_NAME, BINARY_SHA256 (or "" to use CHECKSUMS_URL),
#      ENVIRONMENT (a secret, or ""), ENVIRONMENT_FILE, SYSTEMD_LOADER, OPENRC_LOADER and their _FILE
# out: one line. Fails unless the kubelet has received its certificate.

# write_private FILE TEXT. printf is a builtin, so the text appears in no process list.
write_private() {
    mkdir -p "$(dirname "$1")"
    rm -f "$1"
    (umask 077 && printf '%s' "$2" >"$1")
}

# persistently URL FILE SHA256. A new machine's network can take minutes to work.
# shellcheck disable=SC2034 # download reads the variables
persistently() {
    URL=$1 FILE=$2 SHA256=$3
    for delay in 10 30 60 120 0; do
        # In a condition, the shell would ignore the `set -e` of download.
        set +e
        download
        result=$?
        set -e
        [ "$result" != 0 ] || return 0
        sleep "$delay"
    done
    fail "pulumi-mke: cannot download $FILE"
}

install_binary() {
    if [ -z "$BINARY_SHA256" ]; then
        persistently "$CHECKSUMS_URL" "$K0S.sha256sums" ''
        BINARY_SHA256=$(awk -v name="$BINARY_NAME" '$2 == name || $2 == "*" name { print $1; exit }' "$K0S.sha256sums")
        rm -f "$K0S.sha256sums"
        [ -n "$BINARY_SHA256" ] || fail "pulumi-mke: sha256sums.txt does not list $BINARY_NAME"
    fi
    if [ ! -x "$K0S" ] || [ "$(sha256_of "$K0S")" != "$BINARY_SHA256" ]; then
        persistently "$BINARY_URL" "$K0S" "$BINARY_SHA256"
    fi
}

write_environment() {
    write_private "$ENVIRONMENT_FILE" "$ENVIRONMENT"
    if has_systemd; then
        write_private "$SYSTEMD_LOADER_FILE" "$SYSTEMD_LOADER"
    else
        write_private "$OPENRC_LOADER_FILE" "$OPENRC_LOADER"
    fi
}

[ ! -e "$(unit_file k0scontroller)" ] || fail 'pulumi-mke: this machine is a controller'
write_private "$TOKEN_FILE" "$TOKEN"
if [ ! -e "$(unit_file k0sworker)" ]; then
    install_binary
    [ -z "$ENVIRONMENT" ] || write_environment
    install_service
fi
if has_systemd; then systemctl start k0sworker.service; else /etc/init.d/k0sworker start; fi

tries=300
until [ -s "$DATA_DIR/kubelet.conf" ]; do
    tries=$((tries - 1))
    [ "$tries" -gt 0 ] || fail 'pulumi-mke: not joined after 10 minutes. The token may have expired or been revoked: see the log of k0sworker'
    sleep 2
done
echo 'pulumi-mke: joined'
