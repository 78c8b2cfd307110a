/**
 * Live preview (`PULUMI_MKE_PREVIEW=live`) of deleting a node that was removed from the program. Pulumi passes the
 * node's state only to the real `delete`, so the preview reconstructs it from what pulumi-mke recorded in the cluster.
 */
import { openHost } from "../adapters/ssh/pool";
import { Deadline } from "../basics/deadline";
import { defined } from "../basics/defined";
import { MkeError, reasonOf } from "../basics/errors";
import { silentLog } from "../basics/log";
import { connectCluster } from "../cluster/helper";
import { readShared } from "../cluster/shared-view";
import { needsPinnedHostKey } from "../decide/plans/dependents";
import { livenessOf, findNodeAndMember } from "../decide/state/dead";
import { recordedControllers, recordedWorkers } from "../decide/state/recorded-nodes";
import { completeInputs } from "../inputs/check";
import { shareAddress } from "../model/addresses";
import type { ClusterFacts } from "../model/cluster";
import type { NodeInputs, NodeKind } from "../model/inputs";
import type { DepartingNode } from "../model/intent";
import { candidatesFor, newNode } from "../operations/reconcile/session";
import { namedUnreachable } from "../run/permissions";
import type { Component } from "../run/program";
import type { FoundOutputs } from "../state/outputs";
import { checkRemoval, type Removal, removalOf } from "./live-removal";
import type { LiveCheck } from "./live-report";
import { findStranded, wouldStrand } from "../stages/workloads/volumes";

const CLUSTER_SECONDS = 60;

export interface Deleted {
    readonly kind: NodeKind;
    readonly owner: string;
    readonly host: string | undefined;
}

/**
 * `other` holds the inputs of a node that remains in the program. They provide the controllers' addresses and the
 * credentials.
 */
export async function checkDelete(check: LiveCheck, deleted: Deleted, other: NodeInputs): Promise<void> {
    const { run, steps, report } = check;
    const subject = removalOf(deleted.host);
    const pins = defined({ clusterId: other.cluster.id, caFingerprint: other.cluster.caFingerprint });
    const candidates = candidatesFor(newNode(run, other, {}), pins.clusterId);
    const deadline = Deadline.afterSeconds(CLUSTER_SECONDS);
    const request = { candidates, pins, openHost, target: undefined, isReadOnlyCaller: true, silent: run.silent };
    const connection = await connectCluster({ ...request, log: silentLog, dataDir: other.dataDir }, deadline);
    try {
        const cluster = await readShared(connection, deadline);
        const node = recordOf(deleted, cluster);
        if (node === undefined) {
            report.notChecked(subject, `the cluster of ${connection.helper.address} has no record of it`);
            return;
        }
        const declared = run.program.componentOf(other);
        const component = declared !== undefined && node.owner.startsWith(declared.prefix) ? declared : undefined;
        if (["kept", "moved"].includes(run.program.roster().place(deleted.kind, node).disposition)) {
            report.notChecked(subject, "the program still lists its host");
            return;
        }
        const { clusterId } = cluster.helper;
        if (steps.before(clusterId).removed.some(({ nodeName }) => nodeName === node.nodeName)) return;

        const inputs = inputsFor(check, deleted.kind, { other, component, cluster, node });
        const isDead = livenessOf(node, cluster).livenessState === "dead";
        const skipped = await checkOnHost(check, {
            ...{ inputs, clusterId, component, drain: undefined, runsLast: true, isTentative: true },
            state: isDead ? stateOf(node, clusterId) : undefined,
        });
        steps.add({ clusterId, removes: node, runsLast: true });
        if (skipped === undefined) return;
        report.notChecked(subject, skipped);
        for (const { what } of (await findStranded(connection.kube, node.nodeName)).stranded)
            report.warn(wouldStrand(what));
        const drain = { nodeName: node.nodeName, settings: undefined, isRemoval: true };
        await report.drain(connection.kube, drain, { after: [], isTentative: true });
    } finally {
        connection.close();
    }
}

/** Checks the removal on the node's host. Returns the reason if the check was not possible. */
async function checkOnHost(check: LiveCheck, removal: Removal): Promise<string | undefined> {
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
function recordOf({ kind, owner, host }: Deleted, cluster: ClusterFacts): DepartingNode | undefined {
    const recorded = kind === "worker" ? recordedWorkers(cluster) : recordedControllers(cluster, []);
    const node = recorded.find((one) => one.owner === owner || (one.owner === "" && one.host === host));
    return node && { ...node, owner, host: host ?? node.host };
}

interface Sources {
    readonly other: NodeInputs;
    readonly component: Component | undefined;
    readonly cluster: ClusterFacts;
    readonly node: DepartingNode;
}

/** The closest available substitute for the node's stored inputs. */
function inputsFor({ run }: LiveCheck, kind: NodeKind, { other, component, cluster, node }: Sources): NodeInputs {
    const { owner, host, nodeName } = node;
    const { hostKey: _, ...shared } = other.connection;
    const stored = run.controllers.of(cluster.helper.clusterId, []).find((one) => one.host === host);
    const hasKubelet = findNodeAndMember(node, cluster).node !== undefined;
    const { privateAddress: _address, ...sibling } = other;
    const { minControllers: _limit, ...unlimited } = other.cluster;
    return completeInputs(kind, {
        ...(component === undefined ? { cluster: unlimited } : sibling),
        ...{ owner, host, nodeName, connection: stored?.connection ?? shared },
        role: kind === "controller" && hasKubelet ? "controller+worker" : kind,
        ...(shareAddress([host], namedUnreachable()) && { onUnreachable: "remove-from-cluster" }),
    });
}

/**
 * Builds a dead node's state from the cluster's record. A live node is identified by the ownership file on its host
 * instead.
 */
function stateOf(
    { nodeName, peerAddress, memberId, machineId, token = "" }: DepartingNode,
    clusterId: string,
): FoundOutputs {
    const identity = { nodeName, peerAddress, memberId, machineId, token, clusterId };
    return { ...identity, status: "unreachable", state: "", drift: [], installedBinary: false };
}
