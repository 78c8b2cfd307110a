#!/bin/sh
# in:  DATA_DIR, KUBELET_ROOT_DIR ("" = below the data directory),
#      DATA_ENTRIES, KUBELET_ENTRIES, DISPOSABLE, LOGS, KEYS, ETCD_DATA, PRESERVE_DIR (see lib-preserve.sh)
# out: report lines: the files that a reset would preserve, and the reason if it could not. Changes nothing.

announce() {
    report preserved "$2"
}

resolve_directories
each_to_preserve announce
# Volumes are still mounted, and one may hang. The reset measures again after unmounting.
require_preservable 20
