/**
 * Finds the reasons to postpone a node's "turn": its restart, upgrade or maintenance within a rollout. These blockers
 * never fail the update, because Pulumi would then skip the repair or delete that resolves them.
 */
import { memberAt, shareAddress } from "../../model/addresses";
import type { EtcdMemberObject, NodeObject } from "../../model/cluster";
import type { NodeInputs } from "../../model/inputs";
import { isOlder, minorsBehind } from "../../model/k0s-version";
import { partsOf } from "../../model/owner";
import { TURN_ANNOTATIONS, unfinishedWork } from "../../model/turn";
import { clusterProblems, type Exempt, type Problem, withNodeTolerance } from "../state/cluster-health";
import { controllerVersions } from "../state/controller-versions";
import { unavailableIn, unavailableLimitFor } from "../state/pool";
import { type NodeInCluster, ownUnfinishedWork } from "../state/unfinished-turn";

export interface RolloutSituation extends NodeInCluster {
    /** The version that the node should run. Undefined if this update keeps its version. */
    readonly target: string | undefined;
    readonly inputs: NodeInputs;
    /** The nodes that this run is currently restarting, upgrading or maintaining. */
    readonly inProgress: readonly string[];
    /** The node whose failure has stopped this run's rollout. */
    readonly stoppedAt: string | undefined;
    /**
     * The nodes that this run removes. They do not block an update unless it needs them to be gone first. For example,
     * a worker's minor upgrade must wait until an older controller has left.
     */
    readonly departing: Pick<Exempt, "nodeNames" | "memberIds">;
}

/**
 * Advice for when another node's update is unfinished. A killed run saves no state, so if the user then reverts the
 * program, Pulumi sees no diff and does not update the interrupted node.
 */
const AFTER_KILL = "If this run does not update that node, run `pulumi up --refresh` in its stack.";

/**
 * One node's failed update blocks the other nodes, also in later runs. A node whose own update is unfinished may resume
 * it.
 */
export function failureBlockers(situation: RolloutSituation): Problem[] {
    const { nodeName, stoppedAt = nodeName } = situation;
    if (stoppedAt !== nodeName) return [{ what: describeStop(stoppedAt), transient: false }];
    return ownUnfinishedWork(situation).length > 0
        ? []
        : unfinishedUpdates(situation).map((what) => ({ what, transient: false, advice: [AFTER_KILL] }));
}

export function describeStop(nodeName: string): string {
    return `the rollout stopped at ${nodeName}`;
}

/** An upgrade or a maintenance also needs a healthy cluster with room for the node's pods. */
export function healthBlockers(situation: RolloutSituation): Problem[] {
    const { cluster, inputs, nodeName, peerAddress, inProgress, departing } = situation;
    const isWorker = inputs.role === "worker";
    const own = isWorker ? undefined : memberAt(cluster.members, peerAddress);
    const hasBegun = ownUnfinishedWork(situation).length > 0;
    const ignoresWorkers = !isWorker || inputs.pool !== undefined || hasBegun;
    const exempt = {
        nodeNames: [nodeName, ...inProgress, ...departing.nodeNames],
        memberIds: own === undefined ? departing.memberIds : [own.id],
        ...(ignoresWorkers && { notReadyWorkers: Infinity }),
    };
    const waits = [...(isWorker ? olderControllers(situation) : []), ...exhaustedPool(situation)];
    return [
        ...waits.map((what) => ({ what, transient: false })),
        ...clusterProblems(cluster, withNodeTolerance(exempt, inputs)),
    ];
}

/**
 * Blocks a worker's upgrade while a controller is older than the target. A controller that this run removes counts only
 * if it is a minor version behind, because Kubernetes allows any skew between patch releases.
 */
function olderControllers({ cluster, target, departing }: RolloutSituation): string[] {
    if (target === undefined) return [];
    const staying = cluster.members.filter(({ id }) => !departing.memberIds.includes(id));
    const oldest =
        controllerVersions(cluster).find((version) => minorsBehind(version, target) > 0) ??
        controllerVersions({ ...cluster, members: staying }).find((version) => isOlder(version, target));
    return oldest === undefined ? [] : [`controllers are upgraded first, and one still runs ${oldest}`];
}

/**
 * Describes the unfinished restarts, upgrades and maintenance of other nodes. A controller ignores those of workers.
 */
function unfinishedUpdates({ cluster, inputs, nodeName, inProgress, departing }: RolloutSituation): string[] {
    const exempt = [nodeName, ...inProgress, ...departing.nodeNames];
    const describe = (kind: string, object: NodeObject | EtcdMemberObject): string[] =>
        (exempt.includes(object.name) ? [] : unfinishedWork(object))
            .filter(
                (work) =>
                    work !== "restart" || object.annotations[TURN_ANNOTATIONS.restart] === partsOf(inputs.owner).stack,
            )
            .map((work) => `the ${work} of ${kind} ${object.name} has not completed`);
    const peers = cluster.members.flatMap(({ peerHosts }) => peerHosts);
    const nodes = cluster.nodes.filter(({ addresses }) => inputs.role === "worker" || shareAddress(addresses, peers));
    const staying = cluster.members.filter(({ id }) => !departing.memberIds.includes(id));
    const controllers = cluster.etcdMembers.filter(({ memberId }) => staying.some(({ id }) => id === memberId));
    return [
        ...nodes.flatMap((node) => describe("Node", node)),
        ...controllers.flatMap((member) => describe("controller", member)),
    ];
}

function exhaustedPool({
    inputs: { pool },
    cluster: { nodes },
    nodeName,
    inProgress,
    departing,
}: RolloutSituation): string[] {
    if (pool === undefined) return [];
    const unavailable = unavailableIn(pool.name, nodes).filter(
        (name) => ![...inProgress, ...departing.nodeNames].includes(name),
    );
    return unavailable.length < unavailableLimitFor(pool, nodeName, nodes)
        ? []
        : [`maxUnavailable is used up by ${unavailable.join(", ")}`];
}
