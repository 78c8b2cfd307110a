import type { PartialJoinCleanup } from "../decide/plans/plan";
import { removeUnstartedMember } from "../stages/membership/leave-etcd";
import { requireLockHeld } from "../stages/hold-lock";
import { cleanFolders, resetHost, stopService } from "../stages/service/reset-host";
import { requireResettable } from "../stages/service/reset-scope";
import type { HostOperation } from "../stages/operation";
import { clearUpgradeRecordIfDone } from "../stages/upgrade/progress";
import { pipeline, step } from "./pipeline";

/** Rolls back an interrupted join of this resource, so that the join can start over (safety.md 11). */
export const undoJoin = pipeline(({ heldLock, kind, inputs }: HostOperation, undo: PartialJoinCleanup) => [
    undo.resetHost && [requireResettable, stopService],
    undo.member && step(removeUnstartedMember, undo.member),
    undo.resetHost && [() => heldLock.assertHeld(), resetHost, requireLockHeld, cleanFolders],
    kind === "controller" && inputs.upgrade && step(clearUpgradeRecordIfDone, undo.member),
]);
