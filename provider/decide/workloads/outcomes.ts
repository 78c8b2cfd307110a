/** What an operation does about workloads that have not recovered: the table in guides/stateful-workloads.md. */
import type { Handover } from "../../model/handover";
import type { Cause, Shortfall } from "./recovery";

/**
 * Milliseconds to wait before continuing with a warning, for a pod that is unschedulable, not recreated, or bound to a
 * deleted Node.
 */
const BRIEF_WAIT = { unschedulable: 30_000, notRecreated: 60_000, podGc: 90_000 };

export interface RecoveryRule {
    /** Causes of missing pods that are left to a later wait, because they cannot clear before the Node is deleted. */
    readonly defers: readonly Cause[];
    /** Causes that fail the operation at the timeout. The others end with a warning. */
    readonly failsOn: readonly Cause[];
}

const ALL_FAULTS: readonly Cause[] = ["starting", "unschedulable", "spread", "not-evicted"];

/**
 * The rule for the wait that follows the drain. `isWaived`: the user permits continuing even if workloads do not
 * recover.
 */
export function ruleAfterDrain(kind: Handover["kind"], isWaived: boolean): RecoveryRule {
    if (kind === "replacement")
        return { defers: ["spread", "not-evicted", "lost-volume"], failsOn: isWaived ? [] : ALL_FAULTS };
    // An unschedulable pod may become unnecessary: k0s, for example, scales CoreDNS down once the Node is deleted.
    return { defers: ["spread", "not-evicted", "lost-volume", "unschedulable"], failsOn: [] };
}

/**
 * The rule for the operation's last wait. `isCordoned`: an administrator's cordon outlasts the operation, so pods that
 * need this Node stay Pending.
 */
export function finalRule(isRequired: boolean, isCordoned = false): RecoveryRule {
    return { defers: [], failsOn: !isRequired ? [] : isCordoned ? ["starting"] : ALL_FAULTS };
}

export interface WaitState {
    /** Milliseconds since the causes last changed. */
    readonly unchangedFor: number;
    readonly isExpired: boolean;
}

/** Whether the wait for workloads is over. If this is still false at the timeout, the operation fails. */
export function mayProceed(
    shortfalls: readonly Shortfall[],
    { defers, failsOn }: RecoveryRule,
    { unchangedFor, isExpired }: WaitState,
): boolean {
    const causes = shortfalls.map(({ cause }) => cause).filter((cause) => !defers.includes(cause));
    if (causes.some((cause) => failsOn.includes(cause))) return false;
    const waitLimitFor = (cause: Cause): number => {
        if (cause === "not-evicted") return BRIEF_WAIT.podGc;
        // A database needs time to resynchronise after its claim is recreated.
        if (cause === "starting" || (cause === "lost-volume" && failsOn.length > 0)) return Infinity;
        return cause === "not-recreated" ? BRIEF_WAIT.notRecreated : BRIEF_WAIT.unschedulable;
    };
    return isExpired || causes.every((cause) => unchangedFor >= waitLimitFor(cause));
}

/** Whether workload checks apply to a removal. They never block the removal of a broken node, or `pulumi destroy`. */
export function protectsWorkloads(handover: Handover | undefined): handover is Handover & { readonly isServing: true } {
    return handover?.isServing === true && handover.kind !== "destroy";
}
