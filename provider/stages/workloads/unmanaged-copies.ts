import { describeUnmanagedCopies } from "../../decide/workloads/unmanaged-copies";
import type { DrainRecord } from "../../model/drains/workloads";
import type { Operation } from "../operation";
import { WorkloadReader } from "./reader";

/** After the replicas have recovered: the scheduler, not pulumi-mke, has chosen where each claim was recreated. */
export async function warnOfUnmanagedCopies(
    { cluster: { kube }, log }: Operation,
    { claimsToRecreate = [] }: DrainRecord,
): Promise<void> {
    const workloads = claimsToRecreate.flatMap(({ workload, isDiscarded }) => (isDiscarded ? [] : (workload ?? [])));
    if (workloads.length === 0) return;
    const family = await new WorkloadReader(kube.workloads).observeWithSiblings(workloads);
    for (const warning of describeUnmanagedCopies(family, await kube.nodes())) log.warn(warning);
}
