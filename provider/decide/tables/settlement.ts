/** Decides whether an operation finishes an open effect, undoes it or leaves it. */
import type { EffectKind } from "../../model/effects";

/** The points at which an operation settles effects. */
export type Occasion =
    /** The node has passed the checks that it can pass while it is out of service. */
    | "returning"
    /** A drain or a removal has failed, or Ctrl-C has stopped it. */
    | "failed"
    /** The volumes of a broken node could not be moved. The node stays out of service. */
    | "rescue-failed"
    /** A removal is about to run its checks. */
    | "removing"
    /** An operation has taken its lock, and has yet to plan. */
    | "locked"
    | "locked-to-remove"
    /** No operation is running, and Pulumi starts no further delete because of a failure or Ctrl-C. */
    | "stopped"
    /** No operation is running, so the run may be over. */
    | "idle"
    /** A node is back in service after an abandoned removal, or the node that was to replace it has left. */
    | "reverted"
    /** The node has passed all its checks after a change. */
    | "verified"
    /** A create or an update has succeeded, so its node stays. */
    | "completed"
    /** A controller's change of settings has been given up. */
    | "rolled-back"
    /** The cluster fails its checks even with the old settings. */
    | "unrecovered";

export type Settlement = "finish" | "undo" | "leave";

/** How an effect relates to the operation, its run and its program. */
export interface Standing {
    /** The effect concerns the operation's own node. */
    readonly isOwn: boolean;
    readonly isKubeletDown?: boolean;
    /** A volume is moving to the operation's node. */
    readonly isTarget?: boolean;
    /** The operation may settle the effect, even on another node. */
    readonly isInScope?: boolean;
    /** Otherwise the run that caused it is dead, because Pulumi runs one update of a stack at a time. */
    readonly isOfThisRun?: boolean;
    /** Nothing that the program has yet to do can keep the evicted workloads from recovering. */
    readonly canRecover?: boolean;
    /** The cluster passes the checks that it passed before a change of settings. */
    readonly isClusterWorking?: boolean;
}

type Rule = (standing: Standing) => Settlement;

const undoIf = (condition: boolean | undefined): Settlement => (condition === true ? "undo" : "leave");
const undoOwn: Rule = ({ isOwn }) => undoIf(isOwn);
const undoAll: Rule = ({ isInScope }) => undoIf(isInScope);
const undoAbandoned: Rule = ({ isInScope, isOfThisRun }) => undoIf(isInScope && !isOfThisRun);
/**
 * A Node that stays down under the old settings has died of another cause. An open trial would blame every later update
 * for it, including the run that replaces the node.
 */
const endTrial: Rule = ({ isClusterWorking, isKubeletDown }) =>
    isClusterWorking === true || isKubeletDown === true ? "finish" : "leave";

/** On an occasion without a rule, the effect is left, and its records are not even read. */
export const SETTLEMENT_RULES: Readonly<Record<EffectKind, Partial<Record<Occasion, Rule>>>> = {
    leave: { completed: ({ isOwn, isInScope }) => undoIf(isOwn && isInScope) },
    cordon: { returning: undoOwn, failed: ({ isOwn, isKubeletDown }) => undoIf(isOwn && !isKubeletDown) },
    move: {
        returning: undoOwn,
        failed: undoOwn,
        "rescue-failed": undoOwn,
        // The checks of a removal need every PersistentVolume in place.
        removing: ({ isOwn, isTarget }) => (isOwn ? "finish" : undoIf(isTarget)),
    },
    withdrawal: {
        locked: undoAll,
        "locked-to-remove": undoAbandoned,
        // The controller may have been down when the lock was taken.
        returning: undoOwn,
        stopped: undoAll,
    },
    "soft-taint": {
        locked: undoAbandoned,
        "locked-to-remove": undoAbandoned,
        returning: undoOwn,
        failed: undoOwn,
        // A later drain of this run restores the taints.
        idle: undoAll,
    },
    // The operation that causes one of these two also undoes it, whatever its outcome.
    pull: { locked: undoAbandoned, "locked-to-remove": undoAbandoned },
    "steering-taint": { locked: undoAbandoned, "locked-to-remove": undoAbandoned },
    workloads: { reverted: ({ canRecover }) => (canRecover === true ? "finish" : "leave") },
    settings: { reverted: endTrial, unrecovered: endTrial },
    // A node that has failed its checks holds the rollout until it passes them.
    turn: { verified: ({ isOwn }) => (isOwn ? "finish" : "leave"), "rolled-back": undoOwn },
};
