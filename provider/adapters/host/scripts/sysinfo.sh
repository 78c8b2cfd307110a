#!/bin/sh
# in:  K0S, CONTROLLER and WORKER (true or false), DATA_DIR
# out: the report of `k0s sysinfo` and its errors, then `exit <status>`
#
# The script succeeds in any case, so that no error message quotes the report, which may quote a containerd drop-in.

status=0
limited 45 "$K0S" sysinfo --controller="$CONTROLLER" --worker="$WORKER" --data-dir="$DATA_DIR" </dev/null 2>&1 || status=$?
printf '\nexit %s\n' "$status"
