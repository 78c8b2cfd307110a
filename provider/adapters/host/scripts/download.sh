#!/bin/sh
# in:  URL, FILE, SHA256 (hex, or "" for any); optional: PROXY_HTTP, PROXY_HTTPS, PROXY_EXCEPT
# out: nothing. FILE becomes an executable with the content of URL.
# The address may hold a password or a signature, so it is given to curl and wget on their standard input.
# A proxy URL may hold a password too, so it is passed in their environment.

# Prints the status lines of the responses, and the tool's diagnostics.
fetch() {
    case $tool in
    curl)
        printf 'url = "%s"\n' "$(printf '%s' "$URL" | sed 's/\\/\\\\/g; s/"/\\"/g')" |
            curl --fail --silent --show-error --location --connect-timeout 20 --speed-limit 1 --speed-time 60 \
                --write-out '\nHTTP/ %{http_connect}\nHTTP/ %{http_code}\n' --output "$temporary" --config -
        ;;
    wget) printf '%s\n' "$URL" | wget -q -S --tries=1 --timeout=20 -O "$temporary" -i - ;;
    busybox) wget -q -O "$temporary" "$URL" ;;
    esac
}

fetch_through_proxy() {
    export http_proxy="$PROXY_HTTP" https_proxy="$PROXY_HTTPS" no_proxy="$PROXY_EXCEPT" NO_PROXY="$PROXY_EXCEPT"
    fetch
}

# attempt FETCH: after a failure, sets code, status, summary and problem
attempt() {
    if output=$("$1" 2>&1); then return 0; else code=$?; fi
    status=$(printf '%s\n' "$output" | sed -n 's/.*HTTP\/[0-9.]* \([1-5][0-9][0-9]\).*/\1/p' | tail -n 1)
    summary="$tool exited with code $code${status:+ after HTTP status $status}"
    # GNU wget prints response headers, and a redirect may contain a signature.
    details=$(printf '%s\n' "$output" | sed '/^HTTP\/ /d; /^  /d; /^$/d')
    problem="$summary${details:+: $details}"
    return 1
}

attempt_directly() {
    attempt fetch
}

attempt_through_proxy() {
    attempt fetch_through_proxy && return 0
    # The tools quote a proxy URL that they cannot parse, or parts of it.
    case $PROXY_HTTP$PROXY_HTTPS in *@*) problem=$summary ;; esac
    return 1
}

# Overloaded servers, and failures of name resolution, connections and transfers. BusyBox has one exit code for everything.
is_transient() {
    case $status in
    408 | 429 | 5??) return 0 ;;
    4??) return 1 ;;
    esac
    case $tool:$code in
    curl:[567] | curl:1[68] | curl:28 | curl:35 | curl:5[256] | curl:92 | wget:4 | busybox:*) return 0 ;;
    esac
    return 1
}

# retried ATTEMPT
retried() {
    for seconds in 1 2 4 8; do
        "$1" && return 0
        is_transient || return 1
        sleep "$seconds"
    done
    "$1"
}

[ ! -d "$FILE" ] || fail "$FILE is a directory"
directory=$(dirname "$FILE")
mkdir -p "$directory"
rm -f "$directory"/.pulumi-mke-upload-*
temporary=$(mktemp "$directory/.pulumi-mke-upload-XXXXXX")
trap 'rm -f "$temporary"' EXIT
trap 'exit 143' HUP INT TERM
if have curl; then
    tool='curl'
elif have wget && wget --version >/dev/null 2>&1; then
    tool='wget'
elif have wget; then
    tool=busybox
    case $URL in
    *[@?]*) fail 'curl or GNU wget is needed for an address with a secret in it' ;;
    esac
else
    fail 'neither curl nor wget is installed on the host'
fi
if [ -z "${PROXY_HTTP:-}${PROXY_HTTPS:-}" ]; then
    retried attempt_directly || fail "$problem"
elif ! retried attempt_through_proxy; then
    # The proxy is meant for k0s, and need not serve an internal mirror that the host reaches by itself.
    through_proxy=$problem
    attempt_directly || fail "through the proxy in environment: $through_proxy; without it: $problem"
fi
[ -s "$temporary" ] || fail 'the download is empty'
if [ -n "$SHA256" ]; then
    sum=$(sha256_of "$temporary")
    [ "$sum" = "$SHA256" ] || fail "sha256 of the download is $sum, not $SHA256"
fi
chown 0:0 "$temporary"
chmod 0755 "$temporary"
mv -f "$temporary" "$FILE"
