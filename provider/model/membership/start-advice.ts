/** Advice in the errors about a cluster whose controllers are down. */

import { adviceText } from "../../basics/errors";
import { shellQuoteIfNeeded } from "../../basics/shell";
import { PASSPHRASE_ENV_VAR } from "../recovery/restore";

/** Precedes any advice to restore. `k0s backup` needs a running k0s, which does not start again without quorum. */
export const SAVE_SURVIVOR_ADVICE =
    "Before any restore, save the newest data if k0s still runs on a controller, even without quorum: " +
    `set ${PASSPHRASE_ENV_VAR} and run \`pulumi-mke backup FILE --to archives\`.`;

/** `goneAddresses` are the absent members, as far as they are known. */
export function restoreCommand(goneAddresses: readonly string[] = []): string {
    const goneFlags = goneAddresses.map((address) => ` --gone ${shellQuoteIfNeeded(address)}`).join("");
    return `\`pulumi-mke restore FILE --from ARCHIVE --on HOST${goneFlags}\``;
}

/** Accompanies any advice to start a controller whose etcd database is not known to exist (safety.md 13). */
export const START_REQUIRES_DATA_WARNING =
    "Start a controller only if it still has its etcd database (by default /var/lib/k0s/etcd/member/snap/db); " +
    "without it, k0s may create a second cluster.";

const ALTERNATIVES_ADVICE = adviceText([
    "If its cluster has a running controller, list that one in `cluster.controllers`.",
    'To destroy the cluster instead, set `onDestroy: "reset"` on the control plane (`onLastController: ' +
        '"reset"` on a standalone resource) and `onUnreachable: "remove-from-cluster"`.',
    "Then run `pulumi up`, which stores them, and remove the resource.",
]);

export const START_SOLE_CONTROLLER_ADVICE = adviceText([
    "Check why k0s is not running (`journalctl -u k0scontroller`), and start it (`systemctl start " +
        "k0scontroller`).",
    START_REQUIRES_DATA_WARNING,
    ALTERNATIVES_ADVICE,
]);

export const FAILED_UPGRADE_ADVICE =
    "If the upgrade has left the only controller down, revert `k0s.version` and run `pulumi up`, which rolls it back if that is safe.";

export const MISSING_ETCD_DATA_ADVICE = adviceText([
    "Do not start k0s on it. Mount the disk that has its etcd data.",
    SAVE_SURVIVOR_ADVICE,
    "If that disk is lost, restore a backup.",
    ALTERNATIVES_ADVICE,
]);

export const RESTORE_ADVICE = adviceText([
    SAVE_SURVIVOR_ADVICE,
    `If a majority of the controllers is gone for good, restore the cluster from a backup with ${restoreCommand()}.`,
]);
