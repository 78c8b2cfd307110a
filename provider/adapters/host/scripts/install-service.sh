#!/bin/sh
# in:  K0S, ROLE (controller or worker), FLAGS (one per line, no secrets)
# out: ignored. Fails if the service already exists.

# For OpenRC, k0s 1.36.3 quotes flags without escaping them: `command_args="'worker' '--a=b' "`.
spelled() {
    if has_systemd || ! have rc-service; then
        printf '%s' "$1"
    else
        printf '%s' "$1" | sed -e 's/[\\"$`]/\\&/g' -e "s/'/'\\\\''/g"
    fi
}

set -- install "$ROLE"
while IFS= read -r flag; do
    [ -z "$flag" ] || set -- "$@" "$(spelled "$flag")"
done <<END
$FLAGS
END
"$K0S" "$@"
