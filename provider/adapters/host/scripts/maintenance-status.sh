#!/bin/sh
# in:  PROGRAM (MKE's etcd maintenance binary)
# out: its status as JSON; nothing if it is not installed

[ -x "$PROGRAM" ] || exit 0
limited 20 "$PROGRAM" status
