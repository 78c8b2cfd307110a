/**
 * With `deleteBeforeReplace`, the old node (the predecessor) is reset before the new node (the successor) joins. This
 * module runs the successor's preflight checks first, so that no node is removed for a replacement that could not join
 * (safety.md 32).
 */
import { machineIdentityOf } from "../../adapters/host/machine-guard";
import { Deadline } from "../../basics/deadline";
import { HostKeyError, MkeError, RefusedError } from "../../basics/errors";
import { bestEffort } from "../../basics/best-effort";
import { readCluster } from "../../cluster/cluster-view";
import { nodeNameOf, selectPeerAddress } from "../../decide/host/names";
import type { SkippedPreparation } from "../../decide/plans/early-copy";
import { withoutNodes } from "../../decide/plans/predecessors";
import { isRefusal, type Refusal, refuse, toRefusedError } from "../../decide/plans/refusal";
import { clusterAfterRemoval, successorOnResetHost } from "../../decide/plans/reuse-host";
import { isServing } from "../../decide/state/dead-nodes";
import { isOtherMachine } from "../../decide/state/identity";
import { type AddPlanWithHost, decideAddReplacingDead, isJoin } from "../../decide/tasks/add";
import type { Facts } from "../../decide/tasks/facts";
import { NO_LOCK } from "../../lock/no-lock";
import { addressesOf, haveCommonAddress } from "../../model/addresses";
import type { ClusterFacts } from "../../model/cluster";
import type { HostFacts } from "../../model/host";
import type { NodeInputs } from "../../model/inputs";
import { rehearseJoin } from "../../pipelines/join-checks";
import { mayRemoveDead } from "../../run/permissions";
import type { Run } from "../../run/run";
import { inputsFromOutputs, type NodeOutputs } from "../../state/outputs";
import { type FutureJoin, toFutureJoin, withoutErasedFiles } from "../create/simulate-join";
import { recordJoiningMachine } from "../create/join";
import { buildFacts } from "../reconcile/facts";
import { reprobeWithMkePaths } from "../reconcile/layout";
import { hostOperationOf } from "../reconcile/operation";
import { READ_CLUSTER_SECONDS } from "../reconcile/probe-host";
import { withReplacedHosts } from "../reconcile/probe-other-hosts";
import { replacementContextOf } from "../reconcile/remove-dead";
import {
    listHelperCandidates,
    newNode,
    type Node,
    type Session,
    type StoredNode,
    withSession,
} from "../reconcile/session";
import { isUnreachable, probeBriefly } from "../reconcile/target";
import { shouldAwaitReplacement } from "../../decide/workloads/recovery";
import { listEvictablePods } from "../../stages/workloads/recovery";
import { readDrainRecords } from "../../stages/workloads/drain-records";

/**
 * True if the cluster reports the node as in service. Also true if the cluster is unreachable; the removal reports that
 * error later.
 */
export async function mayBeInService(node: Node): Promise<boolean> {
    const cluster = await bestEffort(withSession(node, readClusterFacts));
    return cluster === undefined || isServing(node.state, cluster);
}

/** True unless the cluster shows that the node's drain would evict no workload. */
export async function mayHaveWorkloads(node: StoredNode): Promise<boolean> {
    const { inputs, state } = node;
    if (!inputs.drain.enabled) return false;
    const hasWorkloads = async ({ cluster: { kube } }: Session): Promise<boolean> =>
        (await listEvictablePods(kube, state.nodeName, inputs.drain)).some(shouldAwaitReplacement);
    return (await bestEffort(withSession(node, hasWorkloads))) ?? true;
}

/** True if an interrupted run has evicted the node's workloads. */
export async function wasDrained(node: StoredNode): Promise<boolean> {
    const drainRecords = await bestEffort(withSession(node, ({ cluster }) => readDrainRecords(cluster.kube)));
    return (
        drainRecords?.some(({ nodeName, successor }) => nodeName === node.state.nodeName && successor !== undefined) ??
        false
    );
}

export interface Replacement {
    readonly run: Run;
    readonly old: NodeOutputs;
    /** The successor's inputs. */
    readonly inputs: NodeInputs;
    /** The predecessor is healthy, so its host is expected to respond. */
    readonly isInService: boolean;
    /** Maps the current cluster to its predicted state at the time of the replacement. Default: no change. */
    readonly predictCluster?: (cluster: ClusterFacts) => ClusterFacts;
}

/** The planned create of the successor. `join` is undefined if the successor adopts an existing node. */
export interface PlannedSuccessor {
    readonly facts: Facts;
    readonly plan: AddPlanWithHost;
    readonly join: FutureJoin | undefined;
}

/**
 * Plans the successor's join as if the predecessor had been removed and reset. `action` runs while the session is open.
 */
export function withPlannedSuccessor<T>(
    replacement: Replacement,
    action: (successor: PlannedSuccessor | Refusal | SkippedPreparation) => Promise<T>,
): Promise<T> {
    const { run, old, inputs, isInService } = replacement;
    const isSameAddress = haveCommonAddress([inputs.host], [old.host]);
    const node: Node = { ...newNode(run, inputs, isSameAddress ? { hostKey: old.hostKey } : {}), isNew: true };
    return withSession(node, async (session) => {
        // No check is needed: the removal itself refuses to remove the only controller.
        if (session.isOnlyController) return action({ skipped: "its predecessor is the only controller" });
        const host = await probeSuccessorHost(session, isInService);
        // No check is needed if the old machine is no longer at its address, because the removal then resets nothing.
        if (host === undefined) return action({ skipped: "the host is unreachable, or has another SSH host key" });
        if (isSameAddress && !isSameMachine(old, host)) return action({ skipped: "another machine has its address" });
        return action(await planSuccessor(session, replacement, host));
    });
}

/** Fails if the successor could not join. */
export async function checkSuccessor(
    run: Run,
    old: NodeOutputs,
    inputs: NodeInputs,
    isInService: boolean,
): Promise<void> {
    try {
        await withPlannedSuccessor({ run, old, inputs, isInService }, async (successor) => {
            if ("skipped" in successor) return;
            if (!("plan" in successor)) throw toRefusedError(successor, inputs.host);
            if (successor.join !== undefined) await rehearseJoin(...successor.join);
        });
    } catch (error) {
        if (!(error instanceof MkeError)) throw error;
        const { stage, what } = error.details;
        throw new RefusedError({
            ...error.details,
            stage: "planning the replacement",
            host: old.host,
            what: `the node was not removed, because its successor could not join (${stage}): ${what}`,
            topic: error.topic ?? "replacement-refused",
        });
    }
}

function readClusterFacts({ cluster }: Session): Promise<ClusterFacts> {
    return readCluster(cluster, {}, Deadline.afterSeconds(READ_CLUSTER_SECONDS));
}

/**
 * Probes the host with the successor's directories, not those that k0s uses now. Returns undefined if the SSH host key
 * has changed, which the removal handles (safety.md 4), or if the host is unreachable and the predecessor is unhealthy.
 */
async function probeSuccessorHost({ target, inputs }: Session, isInService: boolean): Promise<HostFacts | undefined> {
    try {
        return await probeBriefly(target, inputs, isInService ? inputs.timeouts.connect : undefined);
    } catch (error) {
        if (error instanceof HostKeyError || (isUnreachable(error) && !isInService)) return undefined;
        throw error;
    }
}

function isSameMachine(old: NodeOutputs, facts: HostFacts): boolean {
    return (
        haveCommonAddress(addressesOf(facts), [old.host, old.peerAddress ?? old.host]) && !isOtherMachine(facts, old)
    );
}

async function planSuccessor(
    baseSession: Session,
    { old, predictCluster }: Replacement,
    probedHost: HostFacts,
): Promise<PlannedSuccessor | Refusal> {
    const { run } = baseSession;
    const currentCluster = await withReplacedHosts(baseSession, await readClusterFacts(baseSession));
    const cluster = clusterAfterRemoval(predictCluster?.(currentCluster) ?? currentCluster, old);
    const actualHost = await reprobeWithMkePaths(
        baseSession.target,
        { ...baseSession, clusterFacts: cluster },
        probedHost,
    );
    const predecessor = { ...inputsFromOutputs(old), ...old.directories, installedBinary: old.installedBinary };
    const willBeReset = isSameMachine(old, probedHost);
    const beforeReset = { host: actualHost, inputs: baseSession.inputs };
    const { host, inputs } = willBeReset ? successorOnResetHost(beforeReset, predecessor) : beforeReset;
    const session = { ...baseSession, inputs };
    const address = selectPeerAddress(host, inputs, [old.peerAddress ?? old.host]);
    if (!address.ok) return { ...refuse(address.reason, []), advice: "Correct `privateAddress`." };
    const facts = buildFacts(session, {
        host,
        cluster,
        nodeName: nodeNameOf(host, inputs),
        peerAddress: address.address,
    });
    const plan = refuseWithoutHelper(session) ?? decideAddReplacingDead(facts, replacementContextOf(run, facts));
    recordJoiningMachine(run, facts, plan);
    if (isRefusal(plan)) return plan;
    if (!isJoin(plan)) return { facts, plan, join: undefined };
    // Remote commands verify the machine's identity, so they must use its real facts (`actualHost`), not the simulated
    // reset.
    const machine = baseSession.target.bindToMachine(machineIdentityOf(actualHost));
    const target = willBeReset ? withoutErasedFiles(machine, actualHost, predecessor) : machine;
    const clusterFacts = withoutToleratedNodes(withoutNodes(cluster, plan.removeFirst ?? []), inputs);
    const operation = hostOperationOf({ session, facts, plan, held: NO_LOCK }, { clusterFacts });
    return { facts, plan, join: toFutureJoin({ ...operation, target }, run) };
}

/**
 * Hides NotReady Nodes from the join checks in two cases: for a controller, whose removal checks the other Nodes when
 * it starts, and for a join that may remove dead nodes, which tolerates them.
 */
function withoutToleratedNodes(cluster: ClusterFacts, inputs: NodeInputs): ClusterFacts {
    if (inputs.role === "worker" && !mayRemoveDead(inputs)) return cluster;
    return { ...cluster, nodes: cluster.nodes.filter(({ ready }) => ready) };
}

/**
 * Refuses if the controller in use (the helper) was discovered only through the running predecessor. After the reset,
 * the successor can find only the controllers in the program and the state.
 */
function refuseWithoutHelper({ node, cluster: { helper } }: Session): Refusal | undefined {
    if (listHelperCandidates(node, undefined).some(({ host }) => host === helper.address)) return undefined;
    return {
        ...refuse("cluster.controllers lists no other usable controller to join through", []),
        advice: `Add ${helper.address} to \`cluster.controllers\`.`,
    };
}
