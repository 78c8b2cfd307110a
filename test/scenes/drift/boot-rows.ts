/** Changes after which a node would not come back from a reboot as it is. */
import type { DriftRow } from "./row";

export const BOOT_ROWS: readonly DriftRow[] = [
    {
        change: "k0s is stopped",
        message: "<service> is not running",
        up: "Starts it",
        outcome: "restarted",
        make: (host) => host.stopService(),
    },
];
