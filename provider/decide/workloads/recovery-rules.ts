/** What an operation does about workloads that have not recovered: the table in guides/stateful-workloads.md. */
import type { Handover } from "../../model/handover";
import type { ShortfallCause, Shortfall } from "./recovery";

/**
 * Milliseconds to wait before continuing with a warning, for a pod that is unschedulable, not recreated, or bound to a
 * deleted Node.
 */
const GRACE_PERIOD_MS = { unschedulable: 30_000, notRecreated: 60_000, podGc: 90_000 };

export interface RecoveryRule {
    /** Causes of missing pods that may persist until the Node is deleted. Only the final wait considers them. */
    readonly deferredCauses: readonly ShortfallCause[];
    /** Causes that fail the operation at the timeout. The others end with a warning. */
    readonly failsOn: readonly ShortfallCause[];
}

const FAILURE_CAUSES: readonly ShortfallCause[] = ["starting", "unschedulable", "spread", "not-evicted"];

/**
 * The rule for the wait that follows the drain. `isWaived`: the user permits continuing even if workloads do not
 * recover.
 */
export function ruleAfterDrain(kind: Handover["kind"], isWaived: boolean): RecoveryRule {
    if (kind === "replacement")
        return { deferredCauses: ["spread", "not-evicted", "lost-volume"], failsOn: isWaived ? [] : FAILURE_CAUSES };
    // An unschedulable pod may become unnecessary: k0s, for example, scales CoreDNS down once the Node is deleted.
    return { deferredCauses: ["spread", "not-evicted", "lost-volume", "unschedulable"], failsOn: [] };
}

/**
 * The rule for the operation's last wait. `isCordoned`: an administrator's cordon outlasts the operation, so pods that
 * need this Node stay Pending.
 */
export function ruleForFinalWait(isRequired: boolean, isCordoned = false): RecoveryRule {
    return { deferredCauses: [], failsOn: !isRequired ? [] : isCordoned ? ["starting"] : FAILURE_CAUSES };
}

export interface WaitState {
    /** Milliseconds since the causes last changed. */
    readonly unchangedForMs: number;
    readonly isExpired: boolean;
}

/** Whether the wait for workloads is over. If this is still false at the timeout, the operation fails. */
export function mayProceed(
    shortfalls: readonly Shortfall[],
    { deferredCauses, failsOn }: RecoveryRule,
    { unchangedForMs, isExpired }: WaitState,
): boolean {
    const causes = shortfalls.map(({ cause }) => cause).filter((cause) => !deferredCauses.includes(cause));
    if (causes.some((cause) => failsOn.includes(cause))) return false;
    const waitLimitFor = (cause: ShortfallCause): number => {
        if (cause === "not-evicted") return GRACE_PERIOD_MS.podGc;
        // A database needs time to resynchronise after its claim is recreated.
        if (cause === "starting" || (cause === "lost-volume" && failsOn.length > 0)) return Infinity;
        return cause === "not-recreated" ? GRACE_PERIOD_MS.notRecreated : GRACE_PERIOD_MS.unschedulable;
    };
    return isExpired || causes.every((cause) => unchangedForMs >= waitLimitFor(cause));
}

/**
 * Whether workload checks apply to a removal, whose `handover` describes which nodes take over the workloads. The
 * checks never block the removal of a broken node, or `pulumi destroy`.
 */
export function protectsWorkloads(handover: Handover | undefined): handover is Handover & { readonly isServing: true } {
    return handover?.isServing === true && handover.kind !== "destroy";
}
