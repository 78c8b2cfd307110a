import { BOOT_ROWS } from "./boot-rows";
import type { DriftRow } from "./row";
import { VALUE_ROWS } from "./value-rows";

const CLOSED_PORT: DriftRow = {
    change: "A controller's API port is closed",
    message: "the API server of <name> is not ready, or its port is closed",
    up: "Reports it",
    outcome: "reported",
    roles: ["controller"],
    make: (host) => host.addFirewallRule({ port: 6443 }),
    undo: (host) => host.clearFirewall(),
};

/** Each kind of drift, in the order of docs/development/drift.md. */
export const DRIFT_TABLE: readonly DriftRow[] = [...BOOT_ROWS, ...VALUE_ROWS, CLOSED_PORT];
