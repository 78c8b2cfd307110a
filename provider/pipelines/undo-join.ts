import type { Undo } from "../decide/plans/plan";
import { removeUnstarted } from "../stages/membership/leave-etcd";
import { requireLockHeld } from "../stages/prove-lock";
import { cleanFolders, resetHost, stopService } from "../stages/service/reset-host";
import { requireResettable } from "../stages/service/reset-scope";
import type { HostOperation } from "../stages/operation";
import { releaseUpgradeRecord } from "../stages/upgrade/progress";
import { pipeline, step } from "./pipeline";

/** Rolls back an interrupted join of this resource, so that the join can start over (safety.md 11). */
export const undoJoin = pipeline(({ held, kind, inputs }: HostOperation, undo: Undo) => [
    undo.resetHost && [requireResettable, stopService],
    undo.member && step(removeUnstarted, undo.member),
    undo.resetHost && [() => held.assertHeld(), resetHost, requireLockHeld, cleanFolders],
    kind === "controller" && inputs.upgrade && step(releaseUpgradeRecord, undo.member),
]);
