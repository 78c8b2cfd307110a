/**
 * With `deleteBeforeReplace`, the old node (the predecessor) is reset before the new node (the successor) joins. This
 * module runs the successor's preflight checks first, so that no node is removed for a replacement that could not join
 * (safety.md 32).
 */
import { machineOf } from "../../adapters/host/machine";
import { Deadline } from "../../basics/deadline";
import { HostKeyError, MkeError, RefusedError } from "../../basics/errors";
import { optional } from "../../basics/optional";
import { readCluster } from "../../cluster/cluster-view";
import { nodeNameOf, peerAddressOf } from "../../decide/host/names";
import type { Skipped } from "../../decide/plans/dependents";
import { withoutNodes } from "../../decide/plans/predecessors";
import { isRefusal, type Refusal, refuse, refusedBy } from "../../decide/plans/refusal";
import { clusterAfterRemoval, successorOnResetHost } from "../../decide/plans/reuse-host";
import { isServing } from "../../decide/state/dead";
import { isOtherMachine } from "../../decide/state/identity";
import { type AddOnHost, decideSuccession, isJoin } from "../../decide/tasks/add";
import type { Facts } from "../../decide/tasks/facts";
import { NO_LOCK } from "../../lock/no-lock";
import { addressesOf, shareAddress } from "../../model/addresses";
import type { ClusterFacts } from "../../model/cluster";
import type { HostFacts } from "../../model/host";
import type { NodeInputs } from "../../model/inputs";
import { checkAheadOfJoin } from "../../pipelines/before-join";
import { mayRemoveDead } from "../../run/permissions";
import type { Run } from "../../run/run";
import { inputsOf, type NodeOutputs } from "../../state/outputs";
import { type FutureJoin, futureJoin, withoutErasedFiles } from "../create/candidate";
import { recordAdd } from "../create/join";
import { factsOf } from "../reconcile/facts";
import { followMkeLayout } from "../reconcile/layout";
import { hostOperationOf } from "../reconcile/operation";
import { CLUSTER_SECONDS } from "../reconcile/probe-host";
import { withReplacedHosts } from "../reconcile/probe-others";
import { successionOf } from "../reconcile/remove-dead";
import { candidatesFor, newNode, type Node, type Session, type StoredNode, withSession } from "../reconcile/session";
import { isUnreachable, probeBriefly } from "../reconcile/target";
import { isAwaited } from "../../decide/workloads/recovery";
import { evictablePods } from "../../stages/workloads/recovery";
import { readDrainRecords } from "../../stages/workloads/notes";

/**
 * True if the cluster reports the node as in service. Also true if the cluster is unreachable; the removal reports that
 * error later.
 */
export async function mayBeInService(node: Node): Promise<boolean> {
    const cluster = await optional(withSession(node, clusterOf));
    return cluster === undefined || isServing(node.state, cluster);
}

/** True unless the cluster shows that the node's drain would evict no workload. */
export async function runsWorkloadsNow(node: StoredNode): Promise<boolean> {
    const { inputs, state } = node;
    if (!inputs.drain.enabled) return false;
    const check = async ({ cluster: { kube } }: Session): Promise<boolean> =>
        (await evictablePods(kube, state.nodeName, inputs.drain)).some(isAwaited);
    return (await optional(withSession(node, check))) ?? true;
}

/** True if an interrupted run has evicted the node's workloads. */
export async function wasDrained(node: StoredNode): Promise<boolean> {
    const notes = await optional(withSession(node, ({ cluster }) => readDrainRecords(cluster.kube)));
    return (
        notes?.some(({ nodeName, successor }) => nodeName === node.state.nodeName && successor !== undefined) ?? false
    );
}

export interface Replacement {
    readonly run: Run;
    readonly old: NodeOutputs;
    /** The successor's inputs. */
    readonly inputs: NodeInputs;
    /** The predecessor is healthy, so its host is expected to respond. */
    readonly serves: boolean;
    /** Maps the current cluster to its predicted state at the time of the replacement. Default: no change. */
    readonly project?: (cluster: ClusterFacts) => ClusterFacts;
}

/** The planned create of the successor. `join` is undefined if the successor adopts an existing node. */
export interface PlannedSuccessor {
    readonly facts: Facts;
    readonly plan: AddOnHost;
    readonly join: FutureJoin | undefined;
}

/** Plans the successor's join as if the predecessor had been removed and reset. `use` runs while the session is open. */
export function withSuccessor<T>(
    replacement: Replacement,
    use: (successor: PlannedSuccessor | Refusal | Skipped) => Promise<T>,
): Promise<T> {
    const { run, old, inputs, serves } = replacement;
    const isSameAddress = shareAddress([inputs.host], [old.host]);
    const node: Node = { ...newNode(run, inputs, isSameAddress ? { hostKey: old.hostKey } : {}), isNew: true };
    return withSession(node, async (session) => {
        // No check is needed: the removal itself refuses to remove the only controller.
        if (session.isAlone) return use({ skipped: "its predecessor is the only controller" });
        const host = await probe(session, serves);
        // No check is needed if the old machine is no longer at its address, because the removal then resets nothing.
        if (host === undefined) return use({ skipped: "the host is unreachable, or has another SSH host key" });
        if (isSameAddress && !isMachineOf(old, host)) return use({ skipped: "another machine has its address" });
        return use(await planSuccessor(session, replacement, host));
    });
}

/** Fails if the successor could not join. */
export async function checkSuccessor(run: Run, old: NodeOutputs, inputs: NodeInputs, serves: boolean): Promise<void> {
    try {
        await withSuccessor({ run, old, inputs, serves }, async (successor) => {
            if ("skipped" in successor) return;
            if (!("plan" in successor)) throw refusedBy(successor, inputs.host);
            if (successor.join !== undefined) await checkAheadOfJoin(...successor.join);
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

function clusterOf({ cluster }: Session): Promise<ClusterFacts> {
    return readCluster(cluster, {}, Deadline.afterSeconds(CLUSTER_SECONDS));
}

/**
 * Probes the host with the successor's directories, not those that k0s uses now. Returns undefined if the SSH host key
 * has changed, which the removal handles (safety.md 4), or if the host is unreachable and the predecessor is unhealthy.
 */
async function probe({ target, inputs }: Session, serves: boolean): Promise<HostFacts | undefined> {
    try {
        return await probeBriefly(target, inputs, serves ? inputs.timeouts.connect : undefined);
    } catch (error) {
        if (error instanceof HostKeyError || (isUnreachable(error) && !serves)) return undefined;
        throw error;
    }
}

function isMachineOf(old: NodeOutputs, facts: HostFacts): boolean {
    return shareAddress(addressesOf(facts), [old.host, old.peerAddress ?? old.host]) && !isOtherMachine(facts, old);
}

async function planSuccessor(
    opened: Session,
    { old, project }: Replacement,
    probed: HostFacts,
): Promise<PlannedSuccessor | Refusal> {
    const { run } = opened;
    const current = await withReplacedHosts(opened, await clusterOf(opened));
    const cluster = clusterAfterRemoval(project?.(current) ?? current, old);
    const found = await followMkeLayout(opened.target, { ...opened, clusterFacts: cluster }, probed);
    const predecessor = { ...inputsOf(old), ...old.directories, installedBinary: old.installedBinary };
    const isReset = isMachineOf(old, probed);
    const asFound = { host: found, inputs: opened.inputs };
    const { host, inputs } = isReset ? successorOnResetHost(asFound, predecessor) : asFound;
    const session = { ...opened, inputs };
    const address = peerAddressOf(host, inputs, [old.peerAddress ?? old.host]);
    if (!address.ok) return { ...refuse(address.why, []), advice: "Correct `privateAddress`." };
    const facts = factsOf(session, { host, cluster, nodeName: nodeNameOf(host, inputs), peerAddress: address.address });
    const plan = refuseWithoutHelper(session) ?? decideSuccession(facts, successionOf(run, facts));
    recordAdd(run, facts, plan);
    if (isRefusal(plan)) return plan;
    if (!isJoin(plan)) return { facts, plan, join: undefined };
    // Remote commands verify the machine's identity, so they must use its real facts (`found`), not the simulated
    // reset.
    const machine = opened.target.onMachine(machineOf(found));
    const target = isReset ? withoutErasedFiles(machine, found, predecessor) : machine;
    const clusterFacts = withoutToleratedNodes(withoutNodes(cluster, plan.removeFirst ?? []), inputs);
    const operation = hostOperationOf({ session, facts, plan, held: NO_LOCK }, { clusterFacts });
    return { facts, plan, join: futureJoin({ ...operation, target }, run) };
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
    if (candidatesFor(node, undefined).some(({ host }) => host === helper.address)) return undefined;
    return {
        ...refuse("cluster.controllers lists no other usable controller to join through", []),
        advice: `Add ${helper.address} to \`cluster.controllers\`.`,
    };
}
