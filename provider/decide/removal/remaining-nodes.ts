import { adviceText } from "../../basics/errors";
import type { ClusterFacts } from "../../model/cluster";
import { unmanagedWorkers } from "../health/other-nodes";
import type { Refusal } from "../plans/refusal";

/** For a machine to shut down, and then miss its heartbeats for a minute. */
const TERMINATION_SECONDS = 180;

/**
 * Completes the refusal of a destroy that the named Nodes block. Workers of no stack may still be Ready, because the
 * same destroy has only just terminated their machines. If they can have joined with a token, the destroy waits.
 */
export function allowForTerminations(refusal: Refusal, names: readonly string[], cluster: ClusterFacts): Refusal {
    const unmanaged = unmanagedWorkers(cluster).filter(({ name }) => names.includes(name));
    if (unmanaged.length === 0) return refusal;
    const advice = adviceText([
        refusal.advice,
        "The Node of a terminated machine remains until it is deleted: if the workers that no stack " +
            `manages are gone, run \`k0s kubectl delete node ${unmanaged.map(({ name }) => name).join(" ")}\` on ` +
            "a controller.",
    ]);
    const shouldWait = cluster.workerGroup?.joinToken !== undefined && unmanaged.length === names.length;
    return { ...refusal, advice, ...(shouldWait && { shouldRecheck: true, recheckSeconds: TERMINATION_SECONDS }) };
}
