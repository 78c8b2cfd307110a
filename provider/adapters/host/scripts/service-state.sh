#!/bin/sh
# in:  SERVICE (k0scontroller or k0sworker)
# out: `absent`, or a line `<active> <sub> <restarts>` in systemd's words

if has_systemd; then
    active='' sub='' restarts=0 load=''
    while IFS='=' read -r key value; do
        case $key in
        LoadState) load=$value ;;
        ActiveState) active=$value ;;
        SubState) sub=$value ;;
        NRestarts) restarts=$value ;;
        esac
    done <<END
$(limited 20 systemctl show "$SERVICE.service" -p LoadState,ActiveState,SubState,NRestarts)
END
    [ -n "$load" ] || fail 'systemctl does not respond'
    if [ "$load" = not-found ] && [ "$active" = inactive ]; then
        printf 'absent'
    else
        printf '%s %s %s' "${active:-unknown}" "${sub:-unknown}" "${restarts:-0}"
    fi
elif [ -e "/etc/init.d/$SERVICE" ]; then
    states=$(init_state "/etc/init.d/$SERVICE")
    printf '%s 0' "$states"
else
    printf 'absent'
fi
