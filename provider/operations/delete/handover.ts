/**
 * Deleting a node evicts its pods, so the removal checks that other nodes take the workloads over. This transfer is the
 * "handover" (safety.md 38). A node that replaces the deleted node is its "successor".
 */
import type { RemovePlan } from "../../decide/plans/plan";
import { isServing } from "../../decide/dead-nodes/dead-nodes";
import { determineSuccessors } from "../../decide/workloads/successors";
import type { Facts } from "../../decide/tasks/facts";
import { expandControllers } from "../../inputs/controllers";
import type { StoredInputs } from "../../model/inputs";
import { haveCommonAddress } from "../../model/addresses";
import type { Handover } from "../../model/drains/handover";
import { asKnownString, type RawObject } from "../../model/raw-object";
import { explicitDrain } from "../../run/current-settings";
import { waitForOtherOperations } from "../../run/in-flight";
import type { Run } from "../../run/run";
import { readDrainRecords } from "../../stages/workloads/drain-records";
import type { NodeOutputs } from "../../state/outputs";
import type { ReconcileRound } from "../reconcile/task";
import { deleteContextOf } from "./delete-context";
import { wasK0sStopped } from "../../decide/health/brief-outage";
import { findVolumeSources } from "../../stages/workloads/may-move";
import { ownershipMarkerOf } from "../../decide/identity/identity";
import { hasK0sState } from "../../decide/join/bootstrap";
import { hasPassedIrreversibleStep, isActiveMember } from "../../decide/removal/finish-removal";
import { describePartialDestroy } from "./partial-destroy";

/**
 * Collects what the workload checks need to know: which successors exist, and whether the node is still in service.
 * `state` holds the stored outputs of the node to delete.
 */
export function handoverOf(run: Run, state: NodeOutputs, facts: Facts, plan: RemovePlan): Handover {
    const deleteContext = deleteContextOf(run, state);
    const successorInputs = run.program.findDeleteBeforeReplace(state)?.successor;
    const { kind, successors } = determineSuccessors(deleteContext, facts.cluster);
    const partialDestroy = kind === "destroy" && describePartialDestroy(deleteContext, facts);
    return {
        ...(partialDestroy ? { kind: "shrink", partialDestroy } : { kind }),
        successors,
        ...(deleteContext.isDeletedFirst && {
            pendingSuccessor: {
                owner: (deleteContext.successor ?? state).owner,
                ...compareSuccessor(state, successorInputs ?? {}),
                inputs: successorInputs && expandControllers(successorInputs as unknown as StoredInputs),
            },
        }),
        ...conditionOf(facts, plan),
        // Undefined only if the program declares neither the node's resource nor its component.
        isStillDeclared: explicitDrain(run.program, state) !== undefined,
    };
}

export function conditionOf(
    facts: Facts,
    plan: RemovePlan,
): Pick<Handover, "isServing" | "hasHostAccess" | "guardsVolumes" | "blocksJoins"> {
    const host = plan.touchesHost ? facts.host : undefined;
    const wasResetByRemoval =
        host !== undefined && !hasK0sState(host) && ownershipMarkerOf(host)?.operation?.kind === "remove";
    return {
        isServing: isStillInService(facts, plan),
        hasHostAccess: host !== undefined,
        guardsVolumes: host !== undefined && !wasResetByRemoval && !hasPassedIrreversibleStep(host, plan),
        blocksJoins: plan.member !== undefined && plan.member.health !== "healthy",
    };
}

/** `isServing` alone does not prove this, because a Node stays Ready for a while after an interrupted removal. */
export function isStillInService({ cluster, host, inputs, nodeName, state }: Facts, plan: RemovePlan): boolean {
    const isUntouchedByRemoval = (inputs.role === "worker" || isActiveMember(plan)) && !wasK0sStopped(host);
    // The preview of a deleted resource has no state, and identifies the node through its host.
    return isUntouchedByRemoval && isServing({ nodeName, ...state }, cluster);
}

/**
 * With `deleteBeforeReplace`, the successor joins only after this delete. It keeps the node's local persistent volumes
 * only if it has the same host and the same Node name.
 */
export function compareSuccessor(
    state: NodeOutputs,
    successorInputs: RawObject,
): Omit<NonNullable<Handover["pendingSuccessor"]>, "owner"> {
    const { host, privateAddress = host, nodeName = state.nodeName } = successorInputs;
    const addresses = [host, privateAddress].map((address) => asKnownString(address)?.replace(/,.*/, ""));
    const oldAddresses = [state.host, state.peerAddress ?? state.host];
    return {
        keepsVolumes: haveCommonAddress([String(host)], [state.host]) && nodeName === state.nodeName,
        hasOtherAddress: addresses.every((address) => address && !haveCommonAddress([address], oldAddresses)),
    };
}

/**
 * Lets interrupted removals finish before another healthy node is drained. For example, an earlier run drained w1 and
 * then failed, and this run deletes both w1 and w2. The delete of w2 waits for the delete of w1, because the workloads
 * evicted from w1 may still be short of replicas. For the same reason, the volumes of a broken worker move first.
 */
export async function waitForResumedRemovals({ session: { run, cluster, log }, facts }: ReconcileRound): Promise<void> {
    // The names of the nodes of this kind (worker or controller) that are being removed, including this node.
    const runningRemovals = (): string[] => run.inFlight.removalsOfKind(facts.inputs, facts.state.clusterId);
    if (runningRemovals().length < 2 || !isServing(facts.state, facts.cluster)) return;
    // A drain leaves a record in the cluster until the evicted workloads have recovered.
    const drainedNodeNames = (await readDrainRecords(cluster.kube)).map(({ nodeName }) => nodeName);
    if (drainedNodeNames.includes(facts.nodeName)) return;
    const broken = facts.cluster.nodes.filter(({ ready }) => facts.inputs.role === "worker" && !ready);
    const sources = await findVolumeSources(cluster.kube, facts.inputs.drain, broken);
    const earlierNames = [...drainedNodeNames, ...sources.map(({ name }) => name)];
    await waitForOtherOperations(() => runningRemovals().filter((name) => earlierNames.includes(name)), log);
}
