#!/bin/sh
# in: DIRECTORY, ID, PASS (live, final or confirm)
# Its standard streams are connected to volume-receive.sh on another host. Sends a listing, receives the paths that the other host
# needs, and sends them as an archive. Never writes to the volume.
# shellcheck disable=SC2154 # lib-volume.sh sets `work`

enter_volume
if [ "$PASS" = final ]; then index_volume /dev/null; else list_volume >"$work/index"; fi
# While the pod runs, files change and vanish. The final pass corrects that.
[ "$PASS" = live ] || require_success
send_message "$work/index"
[ "$PASS" != confirm ] || exit 0

receive_message "$work/needed"
set -- -c --format=posix --pax-option=delete=atime,delete=ctime --sparse --no-recursion --no-unquote --null -T "$work/needed"
if [ "$PASS" = final ]; then
    volume_tar "$@"
else
    volume_tar --ignore-failed-read --warning=none "$@" || [ $? -eq 1 ]
fi
