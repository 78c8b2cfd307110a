import { escapeSystemdArg } from "./unit-file";

/** A systemd drop-in that is removed together with the service. */
export const JOIN_GUARD_PATH = "/etc/systemd/system/k0scontroller.service.d/pulumi-mke-join.conf";

const GUARD_MESSAGE =
    "etcd began to join here and never did: with its empty database k0s would found a cluster of its own";

/**
 * Renders a systemd drop-in that prevents k0s from starting if etcd has a database but no write-ahead log. That state
 * remains if a joining etcd never reached another member. k0s would consider itself joined, and at its next start (by
 * systemd after two minutes, or after a reboot) would create a second cluster with the same CA (observed.md 1).
 */
export function renderJoinGuard(dataDir: string): string {
    const check = `[ ! -e "$$1/snap/db" ] || ls "$$1"/wal/*.wal >/dev/null 2>&1 || { echo "${GUARD_MESSAGE}" >&2; exit 1; }`;
    return `[Service]\nExecStartPre=/bin/sh -c '${check}' sh ${escapeSystemdArg(`${dataDir}/etcd/member`)}\n`;
}
