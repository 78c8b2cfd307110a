/**
 * Decides whether to wait, warn or fail while an evicted workload has fewer Ready pods than before the drain (a
 * "shortfall"). guides/stateful-workloads.md has the rules as a table. A shortfall has one of these causes:
 * - `starting`: pods are being created or started, or they are failing.
 * - `unschedulable`: the scheduler finds no Node.
 * - `spread`: a topology spread constraint still counts the cordoned Node.
 * - `not-evicted`: the pods are still on the Node that leaves.
 * - `lost-volume`: the pods need volumes that no remaining Node can use.
 * - `not-recreated`: the pods' owner is of an unknown kind, such as a custom resource, and creates no new pod.
 *
 * A `Handover` describes a node's removal. Its `kind` specifies what takes over the pods: in a "replacement", new nodes
 * have already joined to do so. Its `isServing` is true if the leaving node is healthy.
 *
 * A removal waits up to twice: after the drain, while it can still be undone, and finally after the Node is deleted.
 */
import type { Handover } from "../../model/handover";
import type { ShortfallCause, Shortfall } from "./recovery";

/**
 * How long to wait before continuing with a warning. `podGc` gives Kubernetes time to garbage collect the pods of a
 * deleted Node.
 */
const GRACE_PERIOD_MS = { unschedulable: 30_000, notRecreated: 60_000, podGc: 90_000 };

export interface RecoveryRule {
    /** Causes that this wait ignores and leaves to the final wait, because they may last until the Node is deleted. */
    readonly deferredCauses: readonly ShortfallCause[];
    /**
     * Causes that fail the operation at the timeout. The others end with a warning. `deferredCauses` takes precedence:
     * a cause in both lists, such as "spread" after a replacement's drain, cannot fail this wait.
     */
    readonly failsOn: readonly ShortfallCause[];
}

const FAILURE_CAUSES: readonly ShortfallCause[] = ["starting", "unschedulable", "spread", "not-evicted"];

/**
 * The rule for the wait that follows the drain. This wait can fail only in a "replacement". `isWaived` is true if the
 * user permits continuing even if workloads do not recover.
 */
export function ruleAfterDrain(kind: Handover["kind"], isWaived: boolean): RecoveryRule {
    if (kind === "replacement")
        return { deferredCauses: ["spread", "not-evicted", "lost-volume"], failsOn: isWaived ? [] : FAILURE_CAUSES };
    // An unschedulable pod may become unnecessary: k0s, for example, scales CoreDNS down once the Node is deleted.
    return { deferredCauses: ["spread", "not-evicted", "lost-volume", "unschedulable"], failsOn: [] };
}

/**
 * The rule for the operation's last wait. Unless `isRecoveryRequired` is true, a shortfall only causes a warning.
 * `isCordoned` means that an administrator keeps the Node cordoned. Pods that need the Node then stay Pending, which is
 * not a failure.
 */
export function ruleForFinalWait(isRecoveryRequired: boolean, isCordoned = false): RecoveryRule {
    if (!isRecoveryRequired) return { deferredCauses: [], failsOn: [] };
    return { deferredCauses: [], failsOn: isCordoned ? ["starting"] : FAILURE_CAUSES };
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
    return isExpired || causes.every((cause) => unchangedForMs >= waitLimitFor(cause, failsOn));
}

/** Milliseconds to wait for a cause that only leads to a warning. `Infinity` waits until the timeout. */
function waitLimitFor(cause: ShortfallCause, failsOn: RecoveryRule["failsOn"]): number {
    const isRecoveryRequired = failsOn.length > 0;
    switch (cause) {
        case "starting":
            return Infinity;
        case "not-evicted":
            return GRACE_PERIOD_MS.podGc;
        case "not-recreated":
            return GRACE_PERIOD_MS.notRecreated;
        case "lost-volume":
            // A database needs time to resynchronise after its PersistentVolumeClaim is recreated.
            return isRecoveryRequired ? Infinity : GRACE_PERIOD_MS.unschedulable;
        case "spread":
        case "unschedulable":
            return GRACE_PERIOD_MS.unschedulable;
    }
}

/** Whether workload checks apply to a removal. They never block the removal of a broken node, or `pulumi destroy`. */
export function protectsWorkloads(handover: Handover | undefined): handover is Handover & { readonly isServing: true } {
    return handover?.isServing === true && handover.kind !== "destroy";
}
