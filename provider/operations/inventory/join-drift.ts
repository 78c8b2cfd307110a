/** Pulumi calls the provider only for its own resources. So one of them reports an unstored join as drift, and is updated. */
import { formatMessage } from "../../basics/message";
import { checkOrWarn } from "../../basics/best-effort";
import { refuseOverObstacle } from "../../decide/inventory/abandoned-joins";
import type { StoredNode } from "../../decide/inventory/stored-nodes";
import type { Running, UnstoredJoin } from "../../decide/inventory/unstored-joins";
import { type Drift, carriedDrift } from "../../model/drift";
import { findNodeByName } from "../../model/membership/node-lookup";
import { parseOwner } from "../../model/program/owner";
import type { Run } from "../../run/run";
import { inputsFromOutputs, type NodeOutputs } from "../../state/outputs";
import type { Session } from "../reconcile/session";
import { stackLog } from "../reconcile/stored-outputs";
import { reportObstacles } from "./abandoned-joins";
import { announceDroppedCreates } from "./dropped-creates";
import { readUnstoredJoins, type UnstoredJoins } from "./unstored-joins";

/** For `diff`. The first working node that Pulumi shows after the program has dropped a join gets its drift. */
export async function claimAbandonedJoins(run: Run, olds: NodeOutputs, running: Running): Promise<Drift[]> {
    const joins = await readUnstoredJoins(run, { owner: olds.owner, clusterId: olds.clusterId ?? "" }, running);
    if (joins.all.length === 0) return [];
    reportObstacles(joins, inputsFromOutputs(olds), false);
    if (findNodeByName(running.nodes, olds.nodeName)?.ready === false) return [];
    const { abandoned } = joins.selectUndeclared();
    return abandoned.filter((join) => join.obstacle === undefined && joins.isFirst("update", join)).map(driftOfJoin);
}

/** A pending create does not name its cluster, so each cluster is searched for it. */
const clustersByCreate = new WeakMap<StoredNode, unknown[]>();

/**
 * For a `diff` that could not read the cluster. The update that this drift causes looks again, with the program's
 * current credentials and timeouts. It removes the controller, or fails the run before Pulumi terminates the machine.
 */
export async function claimUncheckedJoins(run: Run, olds: NodeOutputs): Promise<Drift[]> {
    const dropped = await announceDroppedCreates(run, olds.owner);
    const searched = (create: StoredNode): unknown[] => clustersByCreate.getOrInsert(create, []);
    const creates = dropped.filter(
        (create) => create.kind === "controller" && !searched(create).includes(olds.clusterId),
    );
    if (olds.status !== "ready") return [];
    for (const create of creates) searched(create).push(olds.clusterId);
    return creates.map(({ host = "its host" }) => carriedDrift({ kind: "unchecked-join", subject: host }));
}

/** For a refresh, which does not see the program: the node's pending deletion, and the joins that it reports. */
export async function reportUnfinishedRun({ run, cluster, log }: Session, outs: NodeOutputs): Promise<Drift[]> {
    // `diff` refreshes nodes too, and knows which joins the program resumes.
    if (run.program.batchCount > 0) return [];
    const subject = { owner: outs.owner, clusterId: cluster.helperControllerFacts.clusterId };
    const reading = readUnstoredJoins(run, subject, cluster.kube, { mayRunBesideUpdate: true });
    const joins = await checkOrWarn(log, "for nodes that a killed run has left", reading);
    if (joins === undefined) return [];
    const undeleted = joins.undeleted.has(outs.token)
        ? [carriedDrift({ kind: "undeleted", subject: outs.nodeName })]
        : [];
    // An unfinished join keeps its stored drift, and fails the drift job anyway.
    return [...(outs.status === "joining" ? [] : undeleted), ...reportUnstoredJoins(joins, outs)];
}

/** Every refresh selects the same node, so that its result is stable. */
function reportUnstoredJoins(joins: UnstoredJoins, outs: NodeOutputs): Drift[] {
    if (joins.all.length === 0) return [];
    for (const join of joins.all.filter((one) => one.obstacle !== undefined && joins.isFirst("warning", one))) {
        stackLog(outs.owner, join.nodeName).warn(formatMessage(refuseOverObstacle(join)));
    }
    const isUsable = ({ clusterId, resource }: StoredNode): boolean =>
        clusterId === joins.clusterId &&
        resource?.isPendingDelete === false &&
        !resource.isPendingReplacement &&
        resource.outputs["status"] !== "joining";
    const candidates = joins.storedNodes.filter(isUsable);
    const reporter = candidates.find(({ kind }) => kind === "controller") ?? candidates[0];
    return reporter?.token === outs.token
        ? joins.all.filter(({ obstacle }) => obstacle === undefined).map(driftOfJoin)
        : [];
}

function driftOfJoin({ kind, owner, host, nodeName }: UnstoredJoin): Drift {
    const resource = JSON.stringify(parseOwner(owner).name);
    return carriedDrift({ kind: "unstored-join", subject: nodeName, role: kind, host, resource });
}
