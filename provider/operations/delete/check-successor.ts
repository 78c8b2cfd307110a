/** The checks of a join, run before a delete-first replacement resets the predecessor (safety.md 32). */
import { machineOf } from "../../adapters/host/machine";
import { Deadline } from "../../basics/deadline";
import { HostKeyError, MkeError, RefusedError } from "../../basics/errors";
import { optional } from "../../basics/optional";
import { readCluster } from "../../cluster/cluster-view";
import { nodeNameOf, peerAddressOf } from "../../decide/host/names";
import { refuseUnstable } from "../../decide/plans/first-checks";
import { withoutNodes } from "../../decide/plans/predecessors";
import { isRefusal, type Refusal, refuse, refusedBy } from "../../decide/plans/refusal";
import { clusterAfterRemoval, successorOnResetHost } from "../../decide/plans/reuse-host";
import { isServing } from "../../decide/state/dead";
import { isOtherMachine } from "../../decide/state/identity";
import { decideSuccession, isJoin } from "../../decide/tasks/add";
import { NO_LOCK } from "../../lock/no-lock";
import { addressesOf, shareAddress } from "../../model/addresses";
import type { ClusterFacts } from "../../model/cluster";
import type { HostFacts } from "../../model/host";
import type { NodeInputs } from "../../model/inputs";
import { checkAheadOfJoin } from "../../pipelines/before-join";
import { mayRemoveDead } from "../../run/permissions";
import type { Run } from "../../run/run";
import { inputsOf, type NodeOutputs } from "../../state/outputs";
import { recordAdd } from "../create/join";
import { factsOf } from "../reconcile/facts";
import { followMkeLayout } from "../reconcile/layout";
import { controllersOf, hostOperationOf } from "../reconcile/operation";
import { CLUSTER_SECONDS } from "../reconcile/probe-host";
import { withReplacedHosts } from "../reconcile/probe-others";
import { successionOf } from "../reconcile/remove-dead";
import { candidatesFor, newNode, type Node, type Session, withSession } from "../reconcile/session";
import { isUnreachable, probeBriefly } from "../reconcile/target";

/** Asks only the cluster. If it cannot be asked, the node counts as serving, and the removal reports why. */
export async function servesNow(node: Node): Promise<boolean> {
    const cluster = await optional(withSession(node, clusterOf));
    return cluster === undefined || isServing(node.state, cluster);
}

/** Fails if the successor could not join. `serves`: the predecessor is healthy, so its host is expected to respond. */
export async function checkSuccessor(run: Run, old: NodeOutputs, inputs: NodeInputs, serves: boolean): Promise<void> {
    const isSameAddress = shareAddress([inputs.host], [old.host]);
    const node: Node = { ...newNode(run, inputs, isSameAddress ? { hostKey: old.hostKey } : {}), isNew: true };
    try {
        await withSession(node, async (session) => {
            // The removal refuses to destroy the cluster.
            if (session.isAlone) return;
            const host = await probe(session, serves);
            const isSameMachine = host !== undefined && isMachineOf(old, host);
            // Without the old machine at its address, the removal resets nothing.
            if (host === undefined || (isSameAddress && !isSameMachine)) return;
            await checkJoin(session, old, host, isSameMachine);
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

/** Probes the successor's directories, not those that k0s uses now. A changed host key is left to the removal (safety.md 4). */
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

async function checkJoin(opened: Session, old: NodeOutputs, probed: HostFacts, isSameMachine: boolean): Promise<void> {
    const { run } = opened;
    const cluster = clusterAfterRemoval(await withReplacedHosts(opened, await clusterOf(opened)), old);
    const found = await followMkeLayout(opened.target, { ...opened, clusterFacts: cluster }, probed);
    const { host, inputs } = isSameMachine
        ? successorOnResetHost({ host: found, inputs: opened.inputs }, { ...inputsOf(old), ...old.directories }, old)
        : { host: found, inputs: opened.inputs };
    const session = { ...opened, inputs };
    const address = peerAddressOf(host, inputs, [old.peerAddress ?? old.host]);
    if (!address.ok) throw refusedBy({ ...refuse(address.why, []), advice: "Correct `privateAddress`." }, inputs.host);
    const facts = factsOf(session, { host, cluster, nodeName: nodeNameOf(host, inputs), peerAddress: address.address });
    const plan = refuseWithoutHelper(session) ?? decideSuccession(facts, successionOf(run, facts));
    recordAdd(run, facts, plan);
    if (isRefusal(plan)) throw refusedBy(plan, inputs.host);
    if (!isJoin(plan)) return;
    // A controller's removal makes this check itself, and a join that may remove dead nodes tolerates them.
    const checksBystanders = inputs.role === "worker" && !mayRemoveDead(inputs);
    const unstable =
        checksBystanders &&
        refuseUnstable(
            { inputs, cluster, departures: run.departures(cluster.helper.clusterId) },
            { nodeNames: [], memberIds: [] },
        );
    if (unstable) throw refusedBy(unstable, inputs.host);
    const operation = hostOperationOf(
        { session, facts, plan, held: NO_LOCK },
        { clusterFacts: withoutNodes(cluster, plan.removeFirst ?? []) },
    );
    // Bound to the machine as it is now, with its marker.
    const target = opened.target.onMachine(machineOf(found));
    await checkAheadOfJoin({ ...operation, target }, inputs.role === "worker" ? [] : controllersOf(operation, run));
}

/** The running node can name other controllers; after its reset, only the program and the state can. */
function refuseWithoutHelper({ node, cluster: { helper } }: Session): Refusal | undefined {
    if (candidatesFor(node, undefined).some(({ host }) => host === helper.address)) return undefined;
    return {
        ...refuse("cluster.controllers lists no other usable controller to join through", []),
        advice: `Add ${helper.address} to \`cluster.controllers\`.`,
    };
}
