import { sharesOf } from "../../decide/workloads/concurrent-drains";
import type { Operation } from "../operation";
import { stage, stageValue } from "../stage";
import { listEvictablePods } from "./evidence";
import { WorkloadReader } from "./reader";

/** Reads what this Node's drain would take from each workload and disruption budget. */
export const readDrainShares = stage(
    "noting the workloads",
    ({ timeouts }) => timeouts.api,
    async ({ cluster: { kube }, inputs, nodeName }: Operation) => {
        const evictable = await listEvictablePods(kube, nodeName, inputs.drain);
        const pods = evictable.filter(({ state, ownerKind }) => state !== "ended" && ownerKind !== "Job");
        const workloads = await new WorkloadReader(kube.workloads).observeWorkloadsOf(pods);
        return stageValue(sharesOf(pods, workloads, await kube.disruptionBudgets()));
    },
    { retriesApi: true },
);
