/**
 * Deleting a node evicts its pods, so the removal checks that other nodes take the workloads over. This transfer is the
 * "handover" (safety.md 38). A node that replaces the deleted node is its "successor".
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
import type { ReconcileRound } from "../reconcile/task";
import { deleteContextOf } from "./delete-context";
import { ownershipMarkerOf } from "../../decide/state/identity";
import { k0sUnitOf } from "../../decide/state/scenario";

/**
 * Collects what the workload checks need to know: which successors exist, whether the node is still in service, and
 * whether the removal may continue after a failed drain. `state` holds the stored outputs of the node to delete.
 */
export function handoverOf(run: Run, state: NodeOutputs, { cluster, host }: Facts, plan: RemovePlan): Handover {
    const deleteContext = deleteContextOf(run, state);
    // The `drain` input in the current Pulumi program, without defaults. It is undefined only if the program declares
    // neither the node's resource nor its component (control plane or worker pool).
    const programDrain = run.program.explicitDrain(state);
    // `isServing` alone does not prove that the node is in service, because a Node stays Ready for a while after an
    // interrupted removal. So look for two traces of such a removal.
    //
    // First, a controller may have been asked to leave etcd. It has not been asked if the plan still includes that
    // request (the step "leave"), and `spec.leave` is not set on its EtcdMember.
    const isActiveMember = plan.member !== undefined && plan.steps.leave === "leave" && plan.etcdMember?.leave !== true;
    // Second, k0s may have been stopped. Then k0s does not respond, and either its service is gone or the marker
    // (pulumi-mke's state file on the host) records an unfinished operation.
    const wasStopped =
        host !== undefined &&
        host.status.state !== "responding" &&
        (ownershipMarkerOf(host)?.operation !== undefined || k0sUnitOf(host) === undefined);
    const isUntouchedByRemoval = (state.role === "worker" || isActiveMember) && !wasStopped;
    // With `deleteBeforeReplace`, the successor joins only after this delete. It keeps the node's local persistent
    // volumes only if it has the same host and the same Node name.
    const { host: successorHost, nodeName: successorNodeName = state.nodeName } =
        run.program.findDeleteBeforeReplace(state)?.successor ?? {};
    const keepsVolumes =
        haveCommonAddress([String(successorHost)], [state.host]) && successorNodeName === state.nodeName;
    return {
        ...determineSuccessors(deleteContext, cluster),
        ...(deleteContext.isDeletedFirst && {
            pendingSuccessor: { owner: (deleteContext.successor ?? state).owner, keepsVolumes },
        }),
        isServing: isUntouchedByRemoval && isServing(state, cluster),
        isStillDeclared: programDrain !== undefined,
        continuesOnFailure: programDrain?.["onFailure"] === "continue",
    };
}

/**
 * Lets interrupted removals finish before another healthy node is drained. For example, an earlier run drained w1 and
 * then failed, and this run deletes both w1 and w2. The delete of w2 waits for the delete of w1, because the workloads
 * evicted from w1 may still be short of replicas.
 */
export async function waitForResumedRemovals({ session: { run, cluster, log }, facts }: ReconcileRound): Promise<void> {
    // The names of the nodes of this kind (worker or controller) that are being removed, including this node.
    const runningRemovals = (): string[] => run.inFlight.removalsOfKind(facts.inputs, facts.state.clusterId);
    if (runningRemovals().length < 2 || !isServing(facts.state, facts.cluster)) return;
    // A drain leaves a record in the cluster until the evicted workloads have recovered.
    const drainedNodeNames = (await readDrainRecords(cluster.kube)).map(({ nodeName }) => nodeName);
    if (drainedNodeNames.includes(facts.nodeName)) return;
    await waitForOtherOperations(() => runningRemovals().filter((name) => drainedNodeNames.includes(name)), log);
}
