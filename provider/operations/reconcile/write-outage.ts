/**
 * Ends an outage that a killed run has caused with a controller's settings or files. No operation can take its lock
 * until then, so whichever connects first does this, from the controller's restore point (safety.md 39).
 */
import { bestEffort } from "../../basics/best-effort";
import type { ClusterConnection } from "../../cluster/controller";
import { hashOfChangedInputs } from "../../decide/settings/write-outage";
import { isFree, isHeldByThisProcess, ownerOfHolder } from "../../lock/leases";
import { readLockLease } from "../../lock/read-locks";
import type { ControllerAddress } from "../../model/inputs";
import { areInSameStack } from "../../model/program/owner";
import { type EndedOutage, restoreIfFailing } from "../../pipelines/end-outage";
import type { InstallContext } from "../../stages/operation";
import { ownerContextOf } from "../../stages/owner-context";
import { inputsFromOutputs } from "../../state/outputs";
import { pinnedKeyAt } from "./host-keys";
import { openOtherHost } from "./other-hosts";
import { type ManagedNode, type Session, clusterPinsOf, listHelperCandidates } from "./session";

/** By host. Each is checked once, before this run changes it, so its restore point is a dead run's. */
const checksByHost = (): Map<string, Promise<EndedOutage | undefined>> => new Map();

/** Opens the session again if an outage had to end first. Throws if the node's update would repeat that outage. */
export async function openAfterWriteOutage(node: ManagedNode, open: () => Promise<Session>): Promise<Session> {
    const { run, inputs } = node;
    const startedAt = performance.now();
    const opening = open();
    const session = await bestEffort(opening);
    const ended = await endOutages(node, session?.cluster);
    const appliesInputs = inputs.role !== "worker" && !run.inFlight.isRemovingController(inputs.host);
    const repeated = ended.find(({ inputsHash }) => appliesInputs && inputsHash === hashOfChangedInputs(inputs));
    if (repeated === undefined && ended.every(({ endedAt }) => endedAt < startedAt)) return opening;
    session?.close();
    if (repeated?.error === undefined) return open();
    // A controller with other inputs may still share the harmful setting.
    run.failures.add(inputs, node.state.clusterId, { blocks: "turns", name: node.state.nodeName ?? inputs.host });
    throw repeated.error;
}

async function endOutages(node: ManagedNode, cluster: ClusterConnection | undefined): Promise<EndedOutage[]> {
    const { run, inputs } = node;
    const clusterId = cluster?.helperControllerFacts.clusterId ?? clusterPinsOf(node).clusterId;
    if (clusterId === undefined) return [];
    const checks = run.memoryOf(checksByHost);
    const controllers = [...(inputs.role === "worker" ? [] : [inputs]), ...listHelperCandidates(node, clusterId)];
    let suspicion: Promise<boolean> | undefined;
    const open = async (address: string): Promise<InstallContext | undefined> => {
        const controller = controllers.find(({ host }) => host === address);
        return controller && bestEffort(openController(node, controller, clusterId));
    };
    const check = async (address: string): Promise<EndedOutage | undefined> => {
        suspicion ??= mayBeInterrupted(node, cluster);
        const host = (await suspicion) ? await open(address) : undefined;
        return host && bestEffort(restoreIfFailing(host, cluster, open));
    };
    const outages = await Promise.all(controllers.map(({ host }) => checks.getOrInsertComputed(host, check)));
    return outages.filter((outage) => outage !== undefined);
}

/** A run that is killed leaves its Lease. If another stack has taken that, the cluster accepts its writes. */
async function mayBeInterrupted({ inputs }: ManagedNode, cluster: ClusterConnection | undefined): Promise<boolean> {
    if (cluster === undefined) return true;
    const isLeft = readLockLease(cluster.kube, { controlPlane: true }).then(
        (lease) =>
            lease !== undefined &&
            !isHeldByThisProcess(lease) &&
            (isFree(lease) || areInSameStack(ownerOfHolder(lease.holder), inputs.owner)),
    );
    return (await bestEffort(isLeft)) ?? true;
}

/** Without the controller's state, it is contacted like any helper. It is sent only what was read from it. */
async function openController(
    { run, inputs: own, state: ownState }: ManagedNode,
    { host, connection }: ControllerAddress,
    clusterId: string,
): Promise<InstallContext | undefined> {
    if (run.unresponsiveHosts.has(host)) return undefined;
    const stored = run.outputs.controllers.listInCluster(clusterId).find(({ outs }) => outs.host === host)?.outs;
    const inputs = { ...(stored ? inputsFromOutputs(stored) : own), role: "controller", host, connection } as const;
    const context = await openOtherHost(
        { inputs, state: stored ?? (host === own.host ? ownState : { hostKey: pinnedKeyAt(run, host) }) },
        { clusterId },
    );
    const opened = ownerContextOf(context);
    if (opened === undefined || !areInSameStack(opened.inputs.owner, own.owner)) return undefined;
    // The killed run has not stored a raised timeout.
    const timeouts = { ...inputs.timeouts, api: Math.max(inputs.timeouts.api, own.timeouts.api) };
    return { ...opened, inputs: { ...opened.inputs, timeouts } };
}
