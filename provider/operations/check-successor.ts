/** The checks of a join, run before a delete-first replacement resets the predecessor (safety.md 32). */
import { Deadline } from "../basics/deadline";
import { HostKeyError, MkeError, RefusedError } from "../basics/errors";
import { readCluster } from "../cluster/cluster-view";
import { nodeNameOf, peerAddressOf } from "../decide/host/names";
import { refuseUnstable } from "../decide/plans/first-checks";
import { withoutNodes } from "../decide/plans/predecessors";
import { clusterAfterRemoval, successorOnResetHost } from "../decide/plans/reuse-host";
import { isRefusal, refuse, type Refusal } from "../decide/plans/refusal";
import { isServing } from "../decide/state/dead";
import { isOtherMachine } from "../decide/state/identity";
import { NO_LOCK } from "../lock/no-lock";
import { addressesOf, shareAddress } from "../model/addresses";
import type { ClusterFacts } from "../model/cluster";
import type { HostFacts } from "../model/host";
import type { NodeInputs } from "../model/inputs";
import { checkAheadOfJoin } from "../pipelines/before-join";
import { namedUnreachable } from "../run/permissions";
import type { Run } from "../run/run";
import { newProgress } from "../stages/operation";
import { inputsOf, type NodeOutputs } from "../state/outputs";
import { controllers, recordAdd } from "./add-node";
import { type AddOnHost, decideAdd } from "./decide";
import { followMkeLayout, probePaths } from "./layout";
import { withErasedMembers } from "./probe-erased";
import type { Plan } from "./reconcile/task";
import { refusedBy } from "./refused";
import { planWithoutDead, successionOf } from "./remove-dead";
import { candidatesFor, glanceSeconds, isUnreachable, type Node, openSession, type Session } from "./session";
import { onHost, operationOf } from "./under-lock";
import { defined } from "../basics/defined";

const CLUSTER_SECONDS = 60;

/** Asks only the cluster. If it cannot be asked, the node counts as serving, and the removal reports why. */
export async function servesNow(node: Node, old: NodeOutputs): Promise<boolean> {
    try {
        return await withSession(node, async (session) => isServing(old, await factsOf(session)));
    } catch (error) {
        if (error instanceof MkeError) return true;
        throw error;
    }
}

/** Fails if the successor could not join. `serves`: the predecessor is healthy, so its host is expected to respond. */
export async function checkSuccessor(run: Run, old: NodeOutputs, inputs: NodeInputs, serves: boolean): Promise<void> {
    const isSameAddress = shareAddress([inputs.host], [old.host]);
    const state = isSameAddress ? defined({ hostKey: old.hostKey }) : {};
    const node: Node = { inputs, run, state, progress: newProgress() };
    try {
        await withSession(node, async (session) => {
            // The removal refuses to destroy the cluster.
            if (session.alone) return;
            const host = await probe(session, serves);
            const isSameMachine = host !== undefined && isMachineOf(old, host);
            // Without the old machine at its address, the removal resets nothing.
            if (host === undefined || (isSameAddress && !isSameMachine)) return;
            await checkJoin(node, session, old, { host, isSameMachine });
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

async function withSession<T>(node: Node, action: (session: Session) => Promise<T>): Promise<T> {
    const session = await openSession(node, [], "read");
    try {
        return await action(session);
    } finally {
        session.close();
    }
}

function factsOf({ cluster }: Session): Promise<ClusterFacts> {
    return readCluster(cluster, {}, Deadline.afterSeconds(CLUSTER_SECONDS));
}

/** Probes the successor's directories, not those that k0s uses now. A changed host key is left to the removal (safety.md 4). */
async function probe({ target, inputs }: Session, serves: boolean): Promise<HostFacts | undefined> {
    const seconds = serves ? inputs.timeouts.connect : glanceSeconds(inputs);
    try {
        return await target.probe(probePaths(inputs), Deadline.afterSeconds(seconds));
    } catch (error) {
        if (error instanceof HostKeyError || (isUnreachable(error) && !serves)) return undefined;
        throw error;
    }
}

function isMachineOf({ host, peerAddress = host, machineId }: NodeOutputs, facts: HostFacts): boolean {
    return shareAddress(addressesOf(facts), [host, peerAddress]) && !isOtherMachine(facts, defined({ machineId }));
}

async function checkJoin(
    node: Node,
    opened: Session,
    old: NodeOutputs,
    { host: probed, isSameMachine }: { readonly host: HostFacts; readonly isSameMachine: boolean },
): Promise<void> {
    const cluster = clusterAfterRemoval(await withErasedMembers(opened, await factsOf(opened)), old);
    const found = await followMkeLayout(opened.target, { ...opened, clusterFacts: cluster }, probed);
    const { host, inputs } = isSameMachine
        ? successorOnResetHost({ host: found, inputs: opened.inputs }, { ...inputsOf(old), ...old.directories }, old)
        : { host: found, inputs: opened.inputs };
    const session = { ...opened, inputs };
    const address = peerAddressOf(host, inputs, [old.peerAddress ?? old.host]);
    if (!address.ok) throw refusedBy({ ...refuse(address.why, []), advice: "Correct `privateAddress`." }, inputs.host);
    const situation = {
        ...{ host, cluster, nodeName: nodeNameOf(host, inputs), peerAddress: address.address },
        ...{ unreachable: undefined, otherHostKey: false, targetEtcd: undefined },
    };
    const succession = successionOf(session, { situation, record: undefined, held: undefined });
    const plan =
        refuseWithoutHelper(node, session) ??
        planWithoutDead<AddOnHost & Plan>(node, situation, succession, {
            plan: (facts) => decideAdd(session, facts, { state: {}, isNew: true }),
            isBlocked: ({ steps }) => steps.kind === "join",
        });
    recordAdd(node, situation, plan);
    if (isRefusal(plan)) throw refusedBy(plan, inputs.host);
    if (plan.steps.kind !== "join") return;
    const unstable = refuseBrokenBystanders(session, cluster);
    if (unstable !== undefined) throw refusedBy(unstable, inputs.host);
    const afterwards = { ...situation, cluster: withoutNodes(cluster, plan.removeFirst ?? []) };
    const operation = onHost(operationOf(node, { session, held: NO_LOCK }, afterwards, { token: "" }), session, host);
    // Bound to the machine as it is now, with its marker.
    const { target } = onHost(operation, session, found);
    await checkAheadOfJoin({ ...operation, target }, inputs.role === "worker" ? [] : controllers(operation, node.run));
}

/** The running node can name other controllers; after its reset, only the program and the state can. */
function refuseWithoutHelper(node: Node, { cluster: { helper } }: Session): Refusal | undefined {
    if (candidatesFor(node, undefined).some(({ host }) => host === helper.address)) return undefined;
    return {
        ...refuse("cluster.controllers lists no other usable controller to join through", []),
        advice: `Add ${helper.address} to \`cluster.controllers\`.`,
    };
}

/** A controller's removal makes this check itself, and a join that may remove dead nodes tolerates them. */
function refuseBrokenBystanders({ inputs, run }: Session, cluster: ClusterFacts): Refusal | undefined {
    const mayRepair = inputs.onUnreachable === "remove-from-cluster" || namedUnreachable().length > 0;
    if (inputs.role !== "worker" || mayRepair) return undefined;
    const departures = run.departures(cluster.helper.clusterId);
    return refuseUnstable({ inputs, cluster, departures }, { nodeNames: [], memberIds: [] });
}
