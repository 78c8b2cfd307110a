/**
 * Suppose that a pod moved from w1 to w2, where it cannot start, and that the corrected program replaces both with w3.
 * The removal of w1 waits for that pod, and the drain of w2 waits for its turn. So the drain of w1 evicts the pod.
 */
import { formatCount } from "../../basics/text";
import { selectStranded } from "../../decide/workloads/put-back";
import { treatmentOf } from "../../decide/workloads/rules";
import type { DrainRecord } from "../../model/drains/workloads";
import type { DrainConditions } from "../node/drain-node";
import { gracePeriodOf } from "../node/drain-round";
import type { Operation } from "../operation";
import { nothingToDo, stage } from "../stage";
import { readDeletedClaims } from "./evidence";
import { leavingNamesOf } from "./leaving-nodes";
import { WorkloadReader } from "./reader";
import { readStartFailures } from "./start-failures";

/** Call it once the departing Nodes are tainted. A pod that a budget holds is left to the wait for workloads. */
export const evictStrandedPods = stage(
    "evicting stranded pods",
    ({ timeouts }) => timeouts.api,
    async (operation: Operation, record: DrainRecord, { drainSlot }: DrainConditions) => {
        const { cluster, heldLock, inputs, nodeName } = operation;
        const { kube } = cluster;
        const otherNames = leavingNamesOf(operation).filter((name) => name !== nodeName);
        if (otherNames.length === 0) return nothingToDo("no other node leaves");
        const stranded = (await new WorkloadReader(kube.workloads).observe(record.workloads))
            .flatMap((workload) => selectStranded(workload, record, otherNames, kube.now()))
            .filter((pod) => treatmentOf(inputs.drain, pod).pods === "evict");
        let count = 0;
        for (const { pod } of await readStartFailures(kube, stranded)) {
            // Only the pod keeps the volume of a deleted claim.
            if ((await readDeletedClaims(kube, [pod])).length > 0) continue;
            const current = (await kube.podsOn(pod.nodeName ?? "")).find(({ uid }) => uid === pod.uid);
            await heldLock.assertHeld();
            await drainSlot.assertHeld();
            if (current && (await kube.evict(current, gracePeriodOf(inputs.drain))) === "accepted") count += 1;
        }
        if (count === 0) return nothingToDo("none was evicted");
        return {
            text: `${formatCount(count, "pod")} that did not start on a departing Node`,
            logLevel: "normal",
        } as const;
    },
    { retriesApi: true },
);
