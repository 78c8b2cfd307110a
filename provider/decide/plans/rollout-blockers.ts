/**
 * Finds the reasons to postpone one node's part in a rolling update. The terms are:
 * - turn: one node's restart, upgrade or maintenance (the user's commands or a reboot, on the drained host).
 * - blocker: a reason to postpone a turn. `transient: false` means that the blocker is not expected to pass by itself.
 * - run: one `pulumi up`.
 * - unfinished update: a turn that began but has not completed. An annotation on the Node or EtcdMember records it.
 *
 * A blocker never fails the update. Suppose that w1 cannot be upgraded because w2 is down. If w1's update failed,
 * Pulumi would skip the remaining steps, including the repair or delete of w2 that would unblock w1.
 */
import { findMemberByAddress } from "../../model/addresses";
import type { EtcdMemberObject, NodeObject } from "../../model/cluster";
import type { NodeInputs } from "../../model/inputs";
import { isOlder, minorsBehind } from "../../model/k0s-version";
import { isControllerNode } from "../../model/node-identity";
import { parseOwner } from "../../model/owner";
import { TURN_ANNOTATIONS, type TurnKind, listUnfinishedUpdates } from "../../model/rollout-turn";
import { clusterProblems, type HealthExemptions, type Problem, withNodeTolerance } from "../state/cluster-health";
import { controllerVersions } from "../state/controller-versions";
import { unavailablePoolNodes, unavailableLimitFor } from "../state/pool";
import { type NodeInCluster, unfinishedUpdatesOnNode } from "../state/unfinished-update";

export interface RolloutSituation extends NodeInCluster {
    /** The version that the node should run. Undefined if this update keeps its version. */
    readonly target: string | undefined;
    readonly inputs: NodeInputs;
    /** The nodes that this run is currently restarting, upgrading or maintaining. */
    readonly inProgress: readonly string[];
    /** The node whose failure has stopped this run's rollout. */
    readonly stoppedAt: string | undefined;
    /**
     * The nodes that this run removes. They do not block a turn, except as noted in `healthBlockers` (etcd quorum) and
     * `describeOlderControllers` (version skew).
     */
    readonly departing: Pick<HealthExemptions, "nodeNames" | "memberIds">;
}

/**
 * Advice for when another node's update is unfinished. A killed run saves no state, so if the user then reverts the
 * program, Pulumi sees no diff and does not update the interrupted node.
 */
const INTERRUPTED_RUN_ADVICE = "If this run does not update that node, run `pulumi up --refresh` in its stack.";

/**
 * Blocks this node if another node's update has failed in this run, or was left unfinished by an earlier run. If this
 * node's own update is unfinished too, only a failure in this run counts. Otherwise two interrupted nodes would block
 * each other forever.
 */
export function failureBlockers(situation: RolloutSituation): Problem[] {
    const { nodeName, stoppedAt } = situation;
    const hasOtherNodeFailed = stoppedAt !== undefined && stoppedAt !== nodeName;
    if (hasOtherNodeFailed) return [{ what: describeRolloutStop(stoppedAt), transient: false }];
    if (unfinishedUpdatesOnNode(situation).length > 0) return [];
    return describeUnfinishedUpdates(situation).map((what) => ({
        what,
        transient: false,
        advice: [INTERRUPTED_RUN_ADVICE],
    }));
}

export function describeRolloutStop(nodeName: string): string {
    return `the rollout stopped at ${nodeName}`;
}

/**
 * The additional blockers of a turn that takes the node out of service (an upgrade or a maintenance): an unhealthy
 * cluster, controllers that must be upgraded first, or too many unavailable nodes in the worker pool.
 */
export function healthBlockers(situation: RolloutSituation): Problem[] {
    const { cluster, inputs, nodeName, peerAddress, inProgress, departing } = situation;
    const isWorker = inputs.role === "worker";
    const ownMember = isWorker ? undefined : findMemberByAddress(cluster.members, peerAddress);
    const hasUnfinishedWork = unfinishedUpdatesOnNode(situation).length > 0;
    // NotReady workers do not block a controller, or a node that resumes its interrupted turn. In a pool, the limit is
    // `maxUnavailable` instead, which `describeExhaustedPool` checks.
    const ignoresNotReadyWorkers = !isWorker || inputs.pool !== undefined || hasUnfinishedWork;
    const exempt: HealthExemptions = {
        purpose: "update",
        nodeNames: [nodeName, ...inProgress, ...departing.nodeNames],
        // A controller does not ignore departing etcd members, because they count towards quorum until they have left.
        memberIds: ownMember === undefined ? departing.memberIds : [ownMember.id],
        ...(ignoresNotReadyWorkers && { maxNotReadyWorkers: Infinity }),
    };
    const waitReasons = [...(isWorker ? describeOlderControllers(situation) : []), ...describeExhaustedPool(situation)];
    return [
        ...waitReasons.map((what) => ({ what, transient: false })),
        // `withNodeTolerance` adds the user's tolerance for NotReady Nodes. A limit in `exempt` takes precedence.
        ...clusterProblems(cluster, withNodeTolerance(exempt, inputs)),
    ];
}

/**
 * Blocks a worker's upgrade while a controller is older than the target. A controller that this run removes counts only
 * if it is a minor version behind, because Kubernetes allows any skew between patch releases.
 */
function describeOlderControllers({ cluster, target, departing }: RolloutSituation): string[] {
    if (target === undefined) return [];
    const remainingMembers = cluster.members.filter(({ id }) => !departing.memberIds.includes(id));
    const blockingVersion =
        controllerVersions(cluster).find((version) => minorsBehind(version, target) > 0) ??
        controllerVersions({ ...cluster, members: remainingMembers }).find((version) => isOlder(version, target));
    return blockingVersion === undefined
        ? []
        : [`controllers are upgraded first, and one still runs ${blockingVersion}`];
}

/**
 * Describes the unfinished restarts, upgrades and maintenance of other nodes. A controller ignores those of workers.
 */
function describeUnfinishedUpdates({ cluster, inputs, nodeName, inProgress, departing }: RolloutSituation): string[] {
    const exemptNames = [nodeName, ...inProgress, ...departing.nodeNames];
    const describe = (kind: string, object: NodeObject | EtcdMemberObject): string[] => {
        if (exemptNames.includes(object.name)) return [];
        const updates = listBlockingUpdates(object, inputs.owner);
        return updates.map((update) => `the ${update} of ${kind} ${object.name} has not completed`);
    };
    const nodes = cluster.nodes.filter((node) => inputs.role === "worker" || isControllerNode(node, cluster));
    const remainingMembers = cluster.members.filter(({ id }) => !departing.memberIds.includes(id));
    // `cluster.members` is etcd's own member list. `cluster.etcdMembers` holds k0s's EtcdMember objects, which carry
    // the annotations of controllers that have no Node.
    const controllers = cluster.etcdMembers.filter(({ memberId }) =>
        remainingMembers.some(({ id }) => id === memberId),
    );
    return [
        ...nodes.flatMap((node) => describe("Node", node)),
        ...controllers.flatMap((member) => describe("controller", member)),
    ];
}

/**
 * The object's unfinished updates that block the Pulumi resource `owner`. An upgrade or a maintenance blocks every
 * stack. A restart blocks only the stack that began it.
 */
function listBlockingUpdates(object: NodeObject | EtcdMemberObject, owner: string): TurnKind[] {
    const restartingStack = object.annotations[TURN_ANNOTATIONS.restart];
    return listUnfinishedUpdates(object).filter(
        (update) => update !== "restart" || restartingStack === parseOwner(owner).stack,
    );
}

function describeExhaustedPool({
    inputs: { pool },
    cluster: { nodes },
    nodeName,
    inProgress,
    departing,
}: RolloutSituation): string[] {
    if (pool === undefined) return [];
    const unavailable = unavailablePoolNodes(pool.name, nodes).filter(
        (name) => ![...inProgress, ...departing.nodeNames].includes(name),
    );
    return unavailable.length < unavailableLimitFor(pool, nodeName, nodes)
        ? []
        : [`maxUnavailable is used up by ${unavailable.join(", ")}`];
}
