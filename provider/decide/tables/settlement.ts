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
    | "removing";

export type Settlement = "finish" | "undo" | "leave";

/** How an effect relates to the operation, its run and its program. */
export interface Standing {
    /** The effect concerns the operation's own node. */
    readonly isOwn: boolean;
    readonly isKubeletDown?: boolean;
    /** A volume is moving to the operation's node. */
    readonly isTarget?: boolean;
}

type Rule = (standing: Standing) => Settlement;

const undoIf = (condition: boolean | undefined): Settlement => (condition === true ? "undo" : "leave");
const undoOwn: Rule = ({ isOwn }) => undoIf(isOwn);

/** On an occasion without a rule, the effect is left, and its records are not even read. */
export const SETTLEMENT_RULES: Readonly<Record<EffectKind, Partial<Record<Occasion, Rule>>>> = {
    cordon: { returning: undoOwn, failed: ({ isOwn, isKubeletDown }) => undoIf(isOwn && !isKubeletDown) },
    move: {
        returning: undoOwn,
        failed: undoOwn,
        "rescue-failed": undoOwn,
        // The checks of a removal need every PersistentVolume in place.
        removing: ({ isOwn, isTarget }) => (isOwn ? "finish" : undoIf(isTarget)),
    },
};
