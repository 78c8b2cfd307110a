import { machineOf } from "../adapters/host/machine";
import { messageOf } from "../basics/errors";
import { optional } from "../basics/optional";
import { LoneControllerError, OtherClusterError } from "../cluster/no-helper";
import { removeHost } from "../decide/mke/mke-hosts";
import { isGone } from "../decide/state/gone";
import { hasUnrecordedMember, leftBehindWarnings } from "../decide/state/left-behind";
import type { Facts } from "../decide/tasks/facts";
import { decideDrift, refreshed, refreshWarnings, withDrift } from "../decide/tasks/refresh";
import { readUnfinishedRecords } from "../lock/peek";
import type { ClusterFacts } from "../model/cluster";
import type { Run } from "../run/run";
import { missingFilesWarning } from "../stages/files/files-in-use";
import { warnOfMissingDefaults } from "../stages/mke/node-defaults";
import { commandDeadline } from "../stages/timing";
import { withDeferrals } from "../state/deferred-update";
import { inputsOf, type NodeOutputs } from "../state/outputs";
import { externalWarnings } from "./reconcile/api-servers";
import { gatherSharedFacts } from "./reconcile/facts";
import { observe } from "./reconcile/loop";
import { newNode, type Session } from "./reconcile/session";
import { settled } from "./reconcile/settled";
import { logOf } from "./reconcile/target";

const UNCHECKED = "the host or its cluster could not be checked";
const ONLY_CONTROLLER_DOWN = "k0s is not responding on the cluster's only controller";
const FOREIGN = "the host belongs to another cluster";

/**
 * Refreshes a node: records its condition in the outputs `status`, `state` and `drift`, without changing the node.
 * Never throws, because an error would abort the refresh of the whole stack. Returns `{}` if the node no longer exists
 * on its host or in its cluster.
 */
export async function read(run: Run, id: string, outs: NodeOutputs): Promise<{ id?: string; props?: NodeOutputs }> {
    const inputs = inputsOf(outs);
    try {
        const props = await observe(newNode(run, inputs, outs), (session) => refresh(session, outs));
        return props === undefined ? {} : { id, props: withDeferrals(props, outs) };
    } catch (error) {
        logOf(inputs).line(messageOf(error));
        if (error instanceof LoneControllerError)
            return { id, props: withDeferrals(withDrift(outs, "degraded", [ONLY_CONTROLLER_DOWN]), outs) };
        if (error instanceof OtherClusterError)
            return { id, props: withDeferrals(withDrift(outs, "degraded", [FOREIGN]), outs) };
        return { id, props: withDeferrals(withDrift(outs, "unreachable", [UNCHECKED]), outs) };
    }
}

async function refresh(session: Session, outs: NodeOutputs): Promise<NodeOutputs | undefined> {
    const { facts, plan } = await settled(session, () => gatherSharedFacts(session), decideDrift);
    const { host, cluster, nodeName } = facts;
    // Keep the resource of an interrupted join in the state, because only its delete cleans up the host.
    const isHalfJoined = outs.status === "joining" && host?.marker?.token === outs.token;
    if (!isHalfJoined && isGone(facts) && !(cluster.mke && (await isListedInMke(session, facts)))) return undefined;
    for (const warning of [...refreshWarnings(facts, plan), ...(await leftBehind(session, outs, cluster))])
        session.log.warn(warning);
    for (const warning of await externalWarnings(session, facts)) session.log.warn(warning);
    if (host !== undefined) {
        const node = { ...session, hostFacts: host, clusterFacts: cluster, nodeName };
        await warnOfMissingDefaults(node);
        const target = session.target.onMachine(machineOf(host));
        const missing = await optional(missingFilesWarning({ ...node, target }, commandDeadline()));
        if (missing !== undefined) session.log.warn(missing);
    }
    return refreshed(outs, facts, plan);
}

/** Warnings about etcd members that a killed run may have added before Pulumi stored a resource for them. */
async function leftBehind(session: Session, outs: NodeOutputs, cluster: ClusterFacts): Promise<string[]> {
    if (outs.role === "worker" || outs.status === "joining") return [];
    const records = hasUnrecordedMember(cluster)
        ? await readUnfinishedRecords(session.cluster.kube, { controlPlane: true })
        : [];
    return leftBehindWarnings(outs, cluster, records);
}

/** MKE reinstalls any host that its configuration lists, so a removal is incomplete while the host is listed. */
async function isListedInMke({ cluster, inputs }: Session, { peerAddress }: Facts): Promise<boolean> {
    return removeHost((await cluster.kube.mke.config())?.hosts, { ...inputs, peerAddress }).kind === "patch";
}
