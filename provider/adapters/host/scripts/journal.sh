#!/bin/sh
# in:  SERVICE (k0scontroller or k0sworker), LINES_WANTED
# out: the last lines of its log, without those that look like secrets
#
# Shows only the current invocation, because an earlier one may have failed for a reason that is fixed. If systemd has restarted
# the service, the cause is in the previous invocation, so all of them are included.

invocation() {
    id='' restarts=0
    while IFS='=' read -r key value; do
        case $key in
        InvocationID) id=$value ;;
        NRestarts) restarts=$value ;;
        esac
    done <<END
$(limited 20 systemctl show "$SERVICE.service" -p InvocationID,NRestarts 2>/dev/null)
END
    [ "${restarts:-0}" = 0 ] && printf '%s' "$id"
}

# The service's own messages carry the first field, and systemd's messages about it the second.
from_journal() {
    id=$(invocation) || id=
    if [ -n "$id" ]; then
        set -- "_SYSTEMD_INVOCATION_ID=$id" + "INVOCATION_ID=$id"
    else
        set -- "--unit=$SERVICE.service"
    fi
    limited 20 journalctl "$@" --lines="$LINES_WANTED" --no-pager --output=cat 2>/dev/null
}

log() {
    if has_systemd && have journalctl; then
        from_journal
    else
        for file in /var/log/k0s.log /var/log/k0s.err; do
            [ ! -r "$file" ] || tail -n "$LINES_WANTED" "$file"
        done
    fi
}

log | cut -c 1-2000 | without_secrets || true
