/**
 * Live preview (`PULUMI_MKE_PREVIEW=live`) of deleting a node that was removed from the program. Pulumi passes the
 * node's state only to the real `delete`, so the preview reconstructs it from what pulumi-mke recorded in the cluster.
 */
import { openHost } from "../adapters/ssh/pool";
import { Deadline } from "../basics/deadline";
import { omitUndefined } from "../basics/omit-undefined";
import { MkeError, reasonOf } from "../basics/errors";
import { silentLog } from "../basics/log";
import { connectCluster } from "../cluster/helper";
import { readCachedCluster } from "../cluster/snapshot-cache";
import { needsPinnedHostKey } from "../decide/plans/early-copy";
import { livenessOf, findNodeAndMember } from "../decide/state/dead-nodes";
import { recordedControllers, recordedWorkers } from "../decide/state/recorded-nodes";
import { completeInputs } from "../inputs/check";
import { haveCommonAddress } from "../model/addresses";
import type { ClusterFacts } from "../model/cluster";
import type { NodeInputs, NodeKind } from "../model/inputs";
import type { DepartingNode } from "../model/intent";
import { listHelperCandidates, newNode } from "../operations/reconcile/session";
import { unreachableHostsFromEnv } from "../run/permissions";
import type { Component } from "../run/program";
import type { ObservedOutputs } from "../state/outputs";
import { checkRemoval, type PlannedRemoval, removalSubject } from "./live-removal";
import type { LiveCheck } from "./live-report";
import { findStrandedVolumes, dryRunStrandingWarning } from "../stages/workloads/volumes";

const READ_CLUSTER_SECONDS = 60;

export interface DeletedNode {
    readonly kind: NodeKind;
    readonly owner: string;
    readonly host: string | undefined;
}

/**
 * `remainingNodeInputs` holds the inputs of a node that remains in the program. They provide the controllers' addresses
 * and the credentials.
 */
export async function checkDelete(
    check: LiveCheck,
    deleted: DeletedNode,
    remainingNodeInputs: NodeInputs,
): Promise<void> {
    const { run, earlierSteps, report } = check;
    const subject = removalSubject(deleted.host);
    const pins = omitUndefined({
        clusterId: remainingNodeInputs.cluster.id,
        caFingerprint: remainingNodeInputs.cluster.caFingerprint,
    });
    const candidates = listHelperCandidates(newNode(run, remainingNodeInputs, {}), pins.clusterId);
    const deadline = Deadline.afterSeconds(READ_CLUSTER_SECONDS);
    const request = {
        candidates,
        pins,
        openHost,
        target: undefined,
        isReadOnlyCaller: true,
        unresponsiveHosts: run.unresponsiveHosts,
    };
    const connection = await connectCluster(
        { ...request, log: silentLog, dataDir: remainingNodeInputs.dataDir },
        deadline,
    );
    try {
        const cluster = await readCachedCluster(connection, deadline);
        const node = findRecordedNode(deleted, cluster);
        if (node === undefined) {
            report.logNotChecked(subject, `the cluster of ${connection.helper.address} has no record of it`);
            return;
        }
        const declaredComponent = run.program.componentOf(remainingNodeInputs);
        const component =
            declaredComponent !== undefined && node.owner.startsWith(declaredComponent.prefix)
                ? declaredComponent
                : undefined;
        if (["kept", "moved"].includes(run.program.nodeIndex().match(deleted.kind, node).disposition)) {
            report.logNotChecked(subject, "the program still lists its host");
            return;
        }
        const { clusterId } = cluster.helper;
        if (earlierSteps.summarizeBefore(clusterId).removed.some(({ nodeName }) => nodeName === node.nodeName)) return;

        const inputs = reconstructInputs(check, deleted.kind, { remainingNodeInputs, component, cluster, node });
        const isDead = livenessOf(node, cluster).livenessState === "dead";
        const skipReason = await checkOnHost(check, {
            ...{ inputs, clusterId, component, drain: undefined, runsLast: true, isTentative: true },
            state: isDead ? reconstructState(node, clusterId) : undefined,
        });
        earlierSteps.add({ clusterId, removedNode: node, runsLast: true });
        if (skipReason === undefined) return;
        report.logNotChecked(subject, skipReason);
        for (const { description } of (await findStrandedVolumes(connection.kube, node.nodeName)).stranded)
            report.warn(dryRunStrandingWarning(description));
        const drain = { nodeName: node.nodeName, settings: undefined, isRemoval: true };
        await report.checkDrain(connection.kube, drain, { earlierSteps: [], isTentative: true });
    } finally {
        connection.close();
    }
}

/** Checks the removal on the node's host. Returns the reason if the check was not possible. */
async function checkOnHost(check: LiveCheck, removal: PlannedRemoval): Promise<string | undefined> {
    if (needsPinnedHostKey(removal.inputs))
        return "a password or a secret URL requires a pinned host key, and a preview cannot read the node's state";
    try {
        return (await checkRemoval(check, removal))
            ? undefined
            : "its host is unreachable or has no marker of this resource";
    } catch (error) {
        if (error instanceof MkeError) return reasonOf(error);
        throw error;
    }
}

/**
 * Finds the node by its recorded owner, or else by address: earlier releases recorded no owner for a controller without
 * a Node.
 */
function findRecordedNode({ kind, owner, host }: DeletedNode, cluster: ClusterFacts): DepartingNode | undefined {
    const recordedNodes = kind === "worker" ? recordedWorkers(cluster) : recordedControllers(cluster, []);
    const node = recordedNodes.find(
        (candidate) => candidate.owner === owner || (candidate.owner === "" && candidate.host === host),
    );
    return node && { ...node, owner, host: host ?? node.host };
}

interface InputSources {
    readonly remainingNodeInputs: NodeInputs;
    readonly component: Component | undefined;
    readonly cluster: ClusterFacts;
    readonly node: DepartingNode;
}

/** The closest available substitute for the node's stored inputs. */
function reconstructInputs(
    { run }: LiveCheck,
    kind: NodeKind,
    { remainingNodeInputs, component, cluster, node }: InputSources,
): NodeInputs {
    const { owner, host, nodeName } = node;
    const { hostKey: _, ...sharedConnection } = remainingNodeInputs.connection;
    const storedController = run.controllers
        .findLinked(cluster.helper.clusterId, [])
        .find((candidate) => candidate.host === host);
    const hasKubelet = findNodeAndMember(node, cluster).node !== undefined;
    const { privateAddress: _address, ...siblingInputs } = remainingNodeInputs;
    const { minControllers: _limit, ...clusterWithoutMinimum } = remainingNodeInputs.cluster;
    return completeInputs(kind, {
        ...(component === undefined ? { cluster: clusterWithoutMinimum } : siblingInputs),
        ...{ owner, host, nodeName, connection: storedController?.connection ?? sharedConnection },
        role: kind === "controller" && hasKubelet ? "controller+worker" : kind,
        ...(haveCommonAddress([host], unreachableHostsFromEnv()) && { onUnreachable: "remove-from-cluster" }),
    });
}

/**
 * Builds a dead node's state from the cluster's record. A live node is identified by the ownership file on its host
 * instead.
 */
function reconstructState(
    { nodeName, peerAddress, memberId, machineId, token = "" }: DepartingNode,
    clusterId: string,
): ObservedOutputs {
    const identity = { nodeName, peerAddress, memberId, machineId, token, clusterId };
    return { ...identity, status: "unreachable", state: "", drift: [], installedBinary: false };
}
