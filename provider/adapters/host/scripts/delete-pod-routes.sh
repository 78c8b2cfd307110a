#!/bin/sh
# in:  CIDRS (one per line)
# out: nothing
#
# kube-router marks its routes with protocol 17, so the bridge's own route to the same CIDR stays.

while IFS= read -r cidr; do
    [ -n "$cidr" ] || continue
    case $cidr in *:*) family=-6 ;; *) family=-4 ;; esac
    # BusyBox's `route show` ignores the protocol, so it cannot tell whether the route is gone already.
    said=$(ip "$family" route del "$cidr" proto 17 2>&1) || case $said in *'No such process'*) ;; *) fail "$said" ;; esac
done <<END
$CIDRS
END
