#!/bin/sh
# in:  CIDRS (one per line)
# out: nothing
#
# kube-router marks its routes with protocol 17, so the bridge's own route to the same CIDR stays.

while IFS= read -r cidr; do
    [ -n "$cidr" ] || continue
    case $cidr in *:*) family=-6 ;; *) family=-4 ;; esac
    [ -z "$(ip "$family" route show "$cidr" proto 17)" ] || ip "$family" route del "$cidr" proto 17
done <<END
$CIDRS
END
