/**
 * Keeps a healthy node from being replaced by a broken node (safety.md 31). Suppose that the program replaces worker w1
 * with w2. Then w2 is a "successor" of w1, and w1 is removed only once w2 passes every health check that w1 passes. A
 * check that w1 fails too is not required of w2, unless w1 has passed it at any time during its removal.
 *
 * An `owner` is the ID of a node's Pulumi resource.
 */
import { Deadline, type PollResult, waitFor } from "../../basics/deadline";
import { isFailure, type MkeError, nothingChangedNote, RefusedError } from "../../basics/errors";
import { bestEffort } from "../../basics/best-effort";
import { shortHash } from "../../basics/hash";
import { NamedQueues } from "../../basics/queue";
import { shortList } from "../../basics/text";
import { isBrieflyNotReady } from "../../decide/dead-nodes/liveness";
import { GLITCH_MS } from "../../decide/health/glitches";
import { nonPassingChecks, collectReasons, findRegressions, withEarlierPasses } from "../../decide/health/health";
import { describeFault } from "../../decide/health/system-pods";
import { findNodeOfResource, checkSchedulable, findNodesReplacedBy } from "../../decide/workloads/successors";
import { haveCommonAddress } from "../../model/addresses";
import type { NodeObject } from "../../model/cluster";
import { type Successor, SUCCESSOR_ANNOTATION_PREFIX } from "../../model/drains/handover";
import {
    markAllPassed,
    HEALTH_CHECK,
    filterHealth,
    type NodeHealth,
    PASSED,
    POD_CHECK_PREFIX,
} from "../../model/checks/health";
import { findNodeByName } from "../../model/membership/node-lookup";
import { parseOwner } from "../../model/program/owner";
import { redactToSingleLine } from "../../model/options/secrets";
import type { SystemPod } from "../../model/checks/system-pods";
import type { Operation } from "../operation";
import { nothingToDo, stage } from "../stage";
import { overrideAdvice } from "../workloads/overrides";
import { measureNetwork, readSteadySystemFacts, readSystemFacts, healthFromStatuses } from "./measure";
import type { NodeUnderTest } from "./traffic";
import { EVICT_TAINT_ANNOTATION } from "../../decide/host/names";

const STAGE = "checking the new nodes";
/**
 * Milliseconds for which a passed check is reused. The check repeats after the drain, so a removal with nothing to
 * drain would otherwise start a second test pod straight after the first.
 */
const RESULT_TTL_MS = 5000;
/**
 * Milliseconds allowed for the repeated check, during which the old node is out of service. Also the time limit of each
 * network test.
 */
const RECHECK_TIMEOUT = 60_000;

/** Serialises the network tests of each Node, because a finishing test deletes all test pods on that Node. */
const networkTestQueues = new NamedQueues();

type RemovalOperation = Operation & Pick<NodeUnderTest, "target">;

/**
 * At the end of a join, records the new node as a successor in an annotation on each Node that it replaces.
 *
 * For example, the program swaps worker pool `blue` for `green`, and the run fails after `green` has joined. The next
 * run only deletes `blue`. Without the annotation, that delete would look like a scale-down, and `green` would not be
 * checked.
 */
export async function annotateReplacedNodes({
    cluster,
    clusterFacts,
    departures,
    inputs,
    kind,
}: Operation): Promise<void> {
    // `departures()` includes the nodes that the program declares, from which the leaving nodes are derived.
    const { declaredNodes } = departures();
    const newNode = declaredNodes.find((candidate) => candidate.kind === kind && candidate.owner === inputs.owner);
    if (newNode === undefined) return;
    // There is one annotation per component (worker pool or control plane).
    const key = SUCCESSOR_ANNOTATION_PREFIX + shortHash(newNode.component ?? "");
    for (const { nodeName } of findNodesReplacedBy(newNode, clusterFacts, departures())) {
        const node = await cluster.kube.node(nodeName);
        // Keep an existing annotation if the program still declares the successor that it names.
        if (node !== undefined && !declaredNodes.some(({ owner }) => owner === node.annotations[key]))
            await cluster.kube.annotateNode(nodeName, { [key]: newNode.owner });
    }
}

/** Waits until one of the successors passes every check that the leaving node passes. */
export const verifySuccessors = stage(
    STAGE,
    ({ timeouts }) => timeouts.ready,
    async (operation: RemovalOperation, successors: readonly Successor[], stageDeadline: Deadline) => {
        const { cluster, inputs, nodeName, progress, acceptedDegradedNodes } = operation;
        const { successorVerifiedAt: verifiedAt } = progress;
        const isRecheck = verifiedAt !== undefined;
        if (isRecheck && performance.now() - verifiedAt < RESULT_TTL_MS) return nothingToDo("just checked");
        const wait = { stage: STAGE, deadline: isRecheck ? stageDeadline.within(RECHECK_TIMEOUT) : stageDeadline };
        let unreadySuccessors: string[] = [];
        const poll = async (): Promise<PollResult<string>> => {
            const nodes = await cluster.kube.nodes();
            const oldNode = findNodeByName(nodes, nodeName);
            if (oldNode === undefined) return { done: `Node ${nodeName} no longer exists` };
            // Traffic from a Node that is NotReady is not tested, and its pods' statuses prove nothing.
            if (isBrieflyNotReady(oldNode, { heartbeats: {}, now: cluster.kube.now() }) && !wait.deadline.expired)
                return { pendingReason: `Node ${nodeName} has only just become NotReady` };
            const comparison = new SuccessorComparison(operation, oldNode, nodes, wait.deadline);
            const reasons: string[] = [];
            unreadySuccessors = [];
            const otherNodes = nodes.filter((candidate) => candidate !== oldNode);
            for (const successor of successors) {
                const node = findNodeOfResource(successor, otherNodes);
                const name = node?.name ?? successor.host ?? parseOwner(successor.owner).name;
                const namesAndAddresses = [name, successor.host ?? name, ...(node?.addresses ?? [])];
                // `acceptedDegradedNodes` lists the nodes that the user has exempted with PULUMI_MKE_ACCEPT_DEGRADED.
                if (haveCommonAddress(acceptedDegradedNodes, namesAndAddresses)) {
                    if (!isRecheck) operation.log.warn(`${name} is accepted as it is, and takes over unchecked`);
                    return { done: `${name} is accepted` };
                }
                const nodeProblems =
                    node === undefined ? [`${name} has no Node`] : await comparison.findProblems(node, successor);
                if (nodeProblems.length === 0) return { done: `${name} can take over` };
                unreadySuccessors.push(name);
                reasons.push(...nodeProblems);
            }
            return { pendingReason: shortList(reasons.map((reason) => redactToSingleLine(reason, inputs))) };
        };
        try {
            // `isReversible` lets Ctrl-C end this wait even after the drain, because the removal can still be undone.
            const outcome = await waitFor({ ...wait, interval: 2000, maxInterval: 10_000, isReversible: true, poll });
            progress.successorVerifiedAt = performance.now();
            return outcome;
        } catch (error) {
            throw isFailure(error, "timeout") && unreadySuccessors.length > 0
                ? successorNotReadyError(operation, unreadySuccessors, error)
                : error;
        }
    },
);

function successorNotReadyError(
    operation: RemovalOperation,
    unreadySuccessors: readonly string[],
    { details }: MkeError,
): RefusedError {
    const { wasAlreadyChanged, progress } = operation;
    const nameList = shortList(unreadySuccessors);
    return new RefusedError({
        stage: STAGE,
        host: operation.inputs.host,
        what: `it stays in the cluster, because the new ${unreadySuccessors.length > 1 ? "nodes" : "node"} ${nameList} cannot do its work yet`,
        evidence: details.what,
        advice: [
            nothingChangedNote(wasAlreadyChanged || progress.hostChanged),
            `Fix ${nameList} and run \`pulumi up --refresh\`, or revert the change.`,
            overrideAdvice(operation, `To accept ${nameList} regardless`, unreadySuccessors),
        ],
        concern: "system-pods",
    });
}

/** Compares successors with the leaving node, which is measured only if a successor fails a check. */
class SuccessorComparison {
    constructor(
        private readonly operation: RemovalOperation,
        private readonly oldNode: NodeObject,
        private readonly nodes: readonly NodeObject[],
        private readonly deadline: Deadline,
    ) {}

    /** Why the Node cannot take over; empty if it can. */
    async findProblems(node: NodeObject, successor: Successor): Promise<string[]> {
        const statusProblems = await this.findStatusProblems(node, successor);
        if (statusProblems.length > 0) return statusProblems;
        const failedNetworkChecks = nonPassingChecks(await this.testNetwork(node));
        if (Object.keys(failedNetworkChecks).length === 0) return [];
        const { progress } = this.operation;
        progress.leavingNetwork ??= await this.testNetwork(this.oldNode, GLITCH_MS);
        return collectReasons(findRegressions(progress.leavingNetwork, failedNetworkChecks));
    }

    private async findStatusProblems(node: NodeObject, successor: Successor): Promise<string[]> {
        const { cluster, progress } = this.operation;
        const facts = await readSystemFacts(cluster, node);
        const failedChecks = nonPassingChecks({
            ...healthFromStatuses(facts),
            ...checkSchedulable(facts.node, successor, { isLeaving: false }),
        });
        if (Object.keys(failedChecks).length === 0) return [];
        const wait = { stage: STAGE, deadline: this.deadline, isReversible: true };
        const oldFacts = await readSteadySystemFacts(cluster, this.oldNode, wait);
        const oldHealth = healthFromStatuses(oldFacts);
        // The taint from the `drain.evictTaint` input may have evicted system pods from the old Node. Their checks are
        // then "pending". Count those checks as passed, so that the successor must still run the pods.
        const evictedPodChecks =
            EVICT_TAINT_ANNOTATION in this.oldNode.annotations
                ? filterHealth(oldHealth, (_, { status }) => status === "pending")
                : {};
        const requiredChecks = withEarlierPasses(progress.passedChecks ?? {}, {
            ...oldHealth,
            ...markAllPassed([HEALTH_CHECK.ready, ...Object.keys(evictedPodChecks)]),
            ...checkSchedulable(this.oldNode, successor, { isLeaving: true }),
        });
        progress.passedChecks = requiredChecks;
        const reasons = Object.entries(findRegressions(requiredChecks, failedChecks)).map(([check, { what = check }]) =>
            this.withPodCause(check, what, facts.pods),
        );
        return Promise.all(reasons);
    }

    /** If the failed check is that of a DaemonSet's pod, appends why the pod has failed or was not scheduled. */
    private async withPodCause(check: string, problem: string, pods: readonly SystemPod[]): Promise<string> {
        if (!check.startsWith(POD_CHECK_PREFIX)) return problem;
        const daemonSet = check.slice(POD_CHECK_PREFIX.length);
        const pod = pods.find(({ component }) => component === daemonSet);
        const cause = pod ? pod.fault && describeFault(pod.fault) : await this.readSchedulerMessage(daemonSet);
        return cause === undefined ? problem : `${problem} (${cause})`;
    }

    /** `daemonSet`: `namespace/name`, or only the name in kube-system. */
    private async readSchedulerMessage(daemonSet: string): Promise<string | undefined> {
        const [name, namespace = "kube-system"] = daemonSet.split("/").reverse();
        const pods = await bestEffort(this.operation.cluster.kube.workloads.podsInNamespace(namespace, []));
        return pods?.find(({ owner, state }) => state === "unschedulable" && owner?.name === name)?.problem;
    }

    /** Tests a Node's pod network. The leaving node's host may serve as a source of the test connections. */
    private async testNetwork(node: NodeObject, patienceMs = 0): Promise<NodeHealth> {
        const { cluster, target, hostOf } = this.operation;
        const subject: NodeUnderTest = {
            cluster,
            clusterFacts: { nodes: this.nodes },
            nodeName: node.name,
            hostOf: (peer) => (peer.name === this.oldNode.name ? target : hostOf(peer)),
        };
        // Use a separate deadline. If the test on the old Node failed only for lack of time, the successor would
        // wrongly be excused from passing it.
        const measure = (): Promise<NodeHealth> =>
            measureNetwork(subject, node, { stage: STAGE, deadline: Deadline.after(RECHECK_TIMEOUT) }, patienceMs);
        // Run one test at a time per Node, and report nothing while queued.
        const health = await networkTestQueues.run(node.uid, 1, () => undefined, measure);
        // If the test pod has no address, inbound traffic was not tested and must not count as passed.
        const addressCheck = health[HEALTH_CHECK.address] ?? PASSED;
        return addressCheck.status === "ok" ? health : { [HEALTH_CHECK.inbound]: addressCheck, ...health };
    }
}
