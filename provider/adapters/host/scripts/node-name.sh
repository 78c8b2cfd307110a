#!/bin/sh
# A part of a join token's user data, which runs just before install-service.
# in:  NODE_NAME_COMMAND, FLAGS (ends with `--hostname-override=`)
# out: nothing. Appends the name to FLAGS.

node_name=$(sh -c "$NODE_NAME_COMMAND" </dev/null) || fail 'pulumi-mke: nodeNameCommand failed'
node_name=$(printf '%s' "$node_name" | tr '[:upper:]' '[:lower:]')
case $node_name in
'' | *[!a-z0-9.-]* | [.-]* | *[.-]) fail 'pulumi-mke: nodeNameCommand must print one DNS name' ;;
esac
FLAGS=$FLAGS$node_name
