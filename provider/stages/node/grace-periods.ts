import type { Deadline } from "../../basics/deadline";
import { shortList } from "../../basics/text";
import { type GracePeriod, type ObjectName, qualifiedName } from "../../model/drains/workloads";
import type { Operation } from "../operation";

const MAX_GRACE_MS = 2 * 3_600_000;

type TerminatingPod = ObjectName & { readonly gracePeriod?: GracePeriod | undefined };

/**
 * Unless the program sets `drain.timeout`, restarts the deadline while a pod is within its grace period, for up to two
 * hours. Returns a clause for the progress line, or "" if no grace period is longer than the timeout.
 */
export function allowGracePeriods(
    { cluster, inputs, hasExplicitDrainTimeout }: Operation,
    pods: readonly TerminatingPod[],
    deadline: Deadline,
): string {
    const timeoutMs = inputs.drain.timeout * 1000;
    const awaited = pods.flatMap(({ gracePeriod, ...pod }) => {
        if (hasExplicitDrainTimeout || gracePeriod === undefined) return [];
        const length = Math.min(gracePeriod.endsAt - gracePeriod.startsAt, MAX_GRACE_MS);
        return cluster.kube.now() < gracePeriod.startsAt + length ? { name: qualifiedName(pod), length } : [];
    });
    if (awaited.length > 0) deadline.extendTo(timeoutMs);
    const slow = awaited.filter(({ length }) => length >= timeoutMs);
    const descriptions = slow.map(({ name, length }) => `${name} (up to ${length / 1000} s)`);
    return slow.length === 0 ? "" : `; waiting for the grace period of ${shortList(descriptions)}`;
}
