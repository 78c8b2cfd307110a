#!/bin/sh
# in:  PORTS (separated by spaces), DURATION (seconds; 0 lifts the rules), DATA_DIR (k0s ships an iptables)
# out: yes, or no if the host has no working iptables
#
# Established and local connections stay. A background job lifts the rules in time, also if the caller has been killed.

PATH=$PATH:$DATA_DIR/bin

# rules ACTION
rules() {
    result=yes
    for port in $PORTS; do
        set -- "$1" INPUT ! -i lo -p tcp --syn --dport "$port" -j REJECT --reject-with tcp-reset
        iptables -w "$@" 2>/dev/null || result=no
        ip6tables -w "$@" 2>/dev/null || true
    done
}

rules -D
if [ "$DURATION" != 0 ]; then
    (
        trap '' HUP
        sleep "$DURATION"
        rules -D
    ) </dev/null >/dev/null 2>&1 &
    rules -I
fi
printf '%s' "$result"
