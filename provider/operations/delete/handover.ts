/**
 * Collects what a delete needs in order to move the node's workloads safely (the "handover"): which nodes replace it,
 * whether it is still in service, and whether the program lets a failed drain continue (safety.md 38).
 */
import type { RemovePlan } from "../../decide/plans/plan";
import { isServing } from "../../decide/state/dead-nodes";
import { determineSuccessors } from "../../decide/workloads/successors";
import type { Facts } from "../../decide/tasks/facts";
import { haveCommonAddress } from "../../model/addresses";
import type { Handover } from "../../model/handover";
import { waitForOtherOperations } from "../../run/in-flight";
import type { Run } from "../../run/run";
import { readDrainRecords } from "../../stages/workloads/drain-records";
import type { NodeOutputs } from "../../state/outputs";
import type { Round } from "../reconcile/task";
import { deleteContextOf } from "./delete-context";
import { markerOf } from "../../decide/state/identity";
import { k0sUnitOf } from "../../decide/state/scenario";

export function handoverOf(run: Run, state: NodeOutputs, { cluster, host }: Facts, plan: RemovePlan): Handover {
    const deleteContext = deleteContextOf(run, state);
    const drain = run.program.explicitDrain(state);
    // Ready does not prove that the node is in service: a Node stays Ready for a while after an interrupted removal has
    // stopped k0s or asked the member to leave etcd.
    const isActiveMember = plan.member !== undefined && plan.steps.leave === "leave" && plan.etcdMember?.leave !== true;
    // k0s does not respond, and either the host's marker file records an unfinished operation or the service is gone.
    const wasStopped =
        host !== undefined &&
        host.status.state !== "answers" &&
        (markerOf(host)?.operation !== undefined || k0sUnitOf(host) === undefined);
    const isIntact = (state.role === "worker" || isActiveMember) && !wasStopped;
    const { host: address, nodeName = state.nodeName } = run.program.findDeleteBeforeReplace(state)?.successor ?? {};
    const keepsVolumes = haveCommonAddress([String(address)], [state.host]) && nodeName === state.nodeName;
    return {
        ...determineSuccessors(deleteContext, cluster),
        ...(deleteContext.isDeletedFirst && {
            pendingSuccessor: { owner: (deleteContext.successor ?? state).owner, keepsVolumes },
        }),
        isServing: isIntact && isServing(state, cluster),
        isStillDeclared: drain !== undefined,
        continuesOnFailure: drain?.["onFailure"] === "continue",
    };
}

/**
 * Waits for concurrent deletes that resume a removal from an earlier run. They go first, because the workloads that
 * they evicted may still be short of replicas.
 */
export async function awaitUnfinishedHandovers({ session: { run, cluster, log }, facts }: Round): Promise<void> {
    const runningRemovals = (): string[] => run.inFlight.removalsOfKind(facts.inputs, facts.state.clusterId);
    if (runningRemovals().length < 2 || !isServing(facts.state, facts.cluster)) return;
    const drainedNodeNames = (await readDrainRecords(cluster.kube)).map(({ nodeName }) => nodeName);
    if (drainedNodeNames.includes(facts.nodeName)) return;
    await waitForOtherOperations(() => runningRemovals().filter((name) => drainedNodeNames.includes(name)), log);
}
