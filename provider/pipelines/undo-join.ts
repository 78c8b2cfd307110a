import type { Findings } from "../decide/preview/findings";
import type { PartialJoinCleanup } from "../decide/plans/plan-types";
import { settleEffects } from "../effects";
import type { NodeObject } from "../model/cluster";
import { requireFlagFilesKept } from "../stages/files/files-in-use";
import { removeUnstartedMember } from "../stages/membership/leave-etcd";
import { requireLockHeld } from "../stages/hold-lock";
import { deleteNode } from "../stages/node/delete-node";
import { replaceJoinMetadata } from "../stages/node/mark-node";
import { cleanFolders, resetHost, stopService } from "../stages/service/reset-host";
import { requireResettable } from "../stages/service/reset-scope";
import type { HostOperation } from "../stages/operation";
import { clearUpgradeRecordIfDone } from "../stages/upgrade/progress";
import { checkLossesOfRebuild } from "../stages/workloads/check-losses";
import { overrideAdvice } from "../stages/workloads/overrides";
import { dryRunChecks } from "./checks";
import { pipeline, step, type Steps } from "./pipeline";
import { LOSSES_CHECK_NAME } from "./removal-checks";

/**
 * Rolls back an interrupted join of this resource, so that the join can start over (safety.md 11). For example, a
 * killed `pulumi up` may have installed k0s on c2 and added an etcd member for c2 that never started. `undo` specifies
 * which of those two leftovers to remove.
 *
 * The steps run in the listed order. Nested lists are flattened, and `false` or `undefined` entries are skipped.
 */
export const undoJoin = pipeline(({ heldLock, kind, inputs }: HostOperation, undo: PartialJoinCleanup) => [
    // Before changing anything, check that the reset can save the files that must survive it.
    undo.resetHost && [requireFlagFilesKept, requireResettable, stopService],
    undo.member && step(removeUnstartedMember, undo.member),
    undo.node && [requireLockHeld, step(deleteNode, undo.node)],
    undo.resetHost && replaceJoinMetadata,
    // `resetHost` runs `k0s reset`, and `cleanFolders` deletes what that command leaves behind. Both erase data, so
    // each follows a check that this operation still holds its lock (a Kubernetes Lease). The two checks are the same,
    // except that `requireLockHeld` retries during a brief API outage.
    undo.resetHost && [() => heldLock.assertHeld(), resetHost, requireLockHeld, cleanFolders],
    // The upgrade record is an annotation that permits controllers to run different k0s versions during an upgrade.
    // Delete the record if all controllers other than the removed member run the same version.
    kind === "controller" && inputs.upgrade && step(clearUpgradeRecordIfDone, undo.member),
]);

/** The removal of a broken controller deals with its volumes only after it has left etcd, so they may still be there. */
const checkLossesOfRejoin = pipeline((operation: HostOperation, node: NodeObject) =>
    step(checkLossesOfRebuild, node, {
        kind: "replacement",
        verdict: "it cannot join again",
        advice: `It has left etcd, so both its rejoin and the rest of its removal reset the host.\n${overrideAdvice(operation, "Back the data up. After that")}`,
    }),
);

export async function requireVolumesKept(operation: HostOperation, node: NodeObject): Promise<void> {
    await settleEffects(operation, "rescue-failed");
    await checkLossesOfRejoin(operation, node);
}

export function dryRunUndo(operation: HostOperation, undo: PartialJoinCleanup | undefined): Promise<Findings> {
    const steps = (): Steps<HostOperation> => undo?.node && step(checkLossesOfRejoin, undo.node);
    return dryRunChecks([{ name: LOSSES_CHECK_NAME, requiredAccess: "cluster", steps }], operation, undefined);
}
