#!/bin/sh
# in:  nothing
# out: nothing. The reboot may end this script and its connection.

sync
if has_systemd; then
    systemctl --no-ask-password reboot
else
    reboot
fi
