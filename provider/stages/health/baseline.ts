/**
 * Measures a node's baseline: its health check results before a change. Checks that passed then must pass afterwards
 * (safety.md 36).
 */
import type { Annotations, Kube } from "../../adapters/kube";
import type { Deadline } from "../../basics/deadline";
import { mayHaveStaleNetwork } from "../../decide/host/pod-network";
import { markerOf } from "../../decide/state/identity";
import { failingByNode, failingComponents, type SystemPodFacts } from "../../decide/state/system-pods";
import { filterHealth, type NodeHealth, POD_CHECK_PREFIX, withoutReasons } from "../../model/health";
import { findNodeByName } from "../../model/node-lookup";
import { FAILING_PODS_ANNOTATION, failingBeforeUpgrade } from "../../model/system-pods";
import { listUnfinishedTurns } from "../../model/rollout-turn";
import { measureBalancerRotation } from "../checks/load-balancer-rotation";
import { type HostOperation, runsWorkloads } from "../operation";
import { nothingToDo, stage } from "../stage";
import { measureNetwork, readSystemFacts, healthFromStatuses } from "./measure";

const STAGE = "measuring the node's health";

/**
 * Reuses the baseline in the marker (pulumi-mke's state file on the host), where it stays until the node passes its
 * checks. If a retry measured again, it would accept an earlier attempt's damage as normal.
 */
export const takeBaseline = stage(
    STAGE,
    ({ timeouts }) => timeouts.ready,
    async (operation: HostOperation, { isUpgrade }: { readonly isUpgrade: boolean }, deadline: Deadline) => {
        const recordedBaseline = markerOf(operation.hostFacts)?.baseline;
        operation.progress.baseline =
            recordedBaseline ??
            withoutReasons({
                ...(await measureNodeHealth(operation, isUpgrade, deadline)),
                ...(await measureBalancerRotation(operation)),
            });
        return recordedBaseline && nothingToDo("an earlier run recorded it");
    },
    { retriesApi: true },
);

async function measureNodeHealth(
    operation: HostOperation,
    isUpgrade: boolean,
    deadline: Deadline,
): Promise<NodeHealth> {
    const { cluster, clusterFacts, hostFacts, nodeName } = operation;
    const node = runsWorkloads(operation) ? findNodeByName(clusterFacts.nodes, nodeName) : undefined;
    if (node === undefined) return {};
    // pulumi-mke 0.6.1 and older stored no baseline. If such a release left an update unfinished, that update may have
    // caused the current failures, so they must not be recorded as normal.
    const wasInterrupted = listUnfinishedTurns(node).length > 0;
    const facts = await readSystemFacts(cluster, node);
    const failing = wasInterrupted && !isUpgrade ? [] : await findToleratedComponents(operation, facts, isUpgrade);
    const toleratedFailures: NodeHealth = Object.fromEntries(
        failing.map((name) => [POD_CHECK_PREFIX + name, { status: "failing" }]),
    );
    // Record nothing more if the kubelet is not running, because the reported statuses are then out of date. The same
    // applies with a stale pod CIDR: it is about to be repaired, so the failures that it causes must not be tolerated
    // afterwards.
    if (!node.ready || hostFacts.status.state !== "answers" || mayHaveStaleNetwork(hostFacts.podNetwork, node))
        return toleratedFailures;
    const network = wasInterrupted ? {} : await measureNetwork(operation, node, { stage: STAGE, deadline });
    return {
        ...toleratedFailures,
        ...filterHealth(healthFromStatuses(facts), (_, { status }) => status === "ok"),
        ...filterHealth(network, (_, { status }) => status !== "pending"),
    };
}

/**
 * Returns the failing system components that need not recover after the change. In an upgrade, new system pods reach a
 * node before the node itself is upgraded, so only components that failed before the cluster's upgrade began qualify.
 */
async function findToleratedComponents(
    { cluster: { kube }, clusterFacts, nodeName, kind }: HostOperation,
    { pods, daemonSets, now }: SystemPodFacts,
    isUpgrade: boolean,
): Promise<string[]> {
    const rollingDaemonSets =
        clusterFacts.upgrade === undefined ? [] : daemonSets.filter(({ rollingOut }) => rollingOut);
    const failing = failingComponents(
        pods,
        rollingDaemonSets.map(({ name }) => name),
        now,
    );
    const startsClusterUpgrade = kind === "controller" && clusterFacts.upgrade === undefined;
    if (failing.length === 0 || !isUpgrade || startsClusterUpgrade) return failing;
    const previouslyFailing = failingBeforeUpgrade(await kube.clusterAnnotations(), nodeName);
    return failing.filter((component) => previouslyFailing.includes(component));
}

/**
 * Returns the annotation that lists each Node's failing system components. It must be written before the first
 * controller runs a new version, because k0s then rolls its DaemonSets out to all nodes at once.
 */
export async function buildBaselineAnnotation(kube: Kube): Promise<Annotations> {
    const failing = failingByNode(await kube.system.podsByNode(), kube.now());
    return { [FAILING_PODS_ANNOTATION]: Object.keys(failing).length === 0 ? null : JSON.stringify(failing) };
}
