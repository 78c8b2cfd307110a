/**
 * Measures a node's "baseline": its health check results before a change, such as an upgrade (safety.md 36).
 *
 * A check that is "ok" in the baseline must pass again after the change. A check that is "failing" in the baseline is
 * tolerated afterwards, because the change did not break it. A "component" is a DaemonSet or k0s's node-local load
 * balancer. Each component has a check for its pod on the node.
 */
import type { Annotations, Kube } from "../../adapters/kube";
import type { Deadline } from "../../basics/deadline";
import { mayHaveStaleNetwork } from "../../decide/host/pod-network";
import { ownershipMarkerOf } from "../../decide/identity/identity";
import { failingByNode, failingComponents, type SystemPodFacts } from "../../decide/health/system-pods";
import { isRoutineRollout } from "../../decide/settings/agent-rollout";
import { filterHealth, type NodeHealth, PASSED, POD_CHECK_PREFIX, withoutReasons } from "../../model/checks/health";
import { findNodeByName } from "../../model/membership/node-lookup";
import { FAILING_PODS_ANNOTATION, failingBeforeUpgrade, KONNECTIVITY_AGENT } from "../../model/checks/system-pods";
import { listUnfinishedUpdates } from "../../model/rollout/rollout-turn";
import { measureBalancerRotation } from "../checks/load-balancer-rotation";
import { type HostOperation, runsWorkloads } from "../operation";
import { nothingToDo, stage } from "../stage";
import { measureNetwork, readSteadySystemFacts, readSystemFacts, healthFromStatuses } from "./measure";
import { observeCluster } from "./observe-cluster";

const STAGE = "measuring the node's health";
/** Short, because a network policy that blocks the test costs every node of a rollout this much. */
const RETEST_MS = 2000;
const AGENT_CHECK = POD_CHECK_PREFIX + KONNECTIVITY_AGENT;

/**
 * Measures the baseline, unless an earlier attempt has saved a baseline in the marker. Measuring again would accept
 * that attempt's damage as normal. The marker keeps the baseline until the node passes its checks.
 */
export const takeBaseline = stage(
    STAGE,
    ({ timeouts }) => timeouts.ready,
    async (operation: HostOperation, { isUpgrade }: { readonly isUpgrade: boolean }, deadline: Deadline) => {
        const recordedBaseline = ownershipMarkerOf(operation.hostFacts)?.baseline;
        operation.progress.baseline =
            recordedBaseline ??
            withoutReasons({
                ...(await measureNodeHealth(operation, isUpgrade, deadline)),
                // For a controller: whether the external load balancer sends connections to this controller.
                ...(await measureBalancerRotation(operation)),
            });
        return recordedBaseline && nothingToDo("an earlier run recorded it");
    },
    { retriesApi: true },
);

/** Exempts this node's pods of the DaemonSets among `clusterChecks`, which new settings break until a later restart. */
export function tolerateSystemPods({ progress }: HostOperation, clusterChecks: readonly string[]): void {
    for (const check of clusterChecks.map((name) => name.replace("DaemonSet/", POD_CHECK_PREFIX)))
        if (progress.baseline?.[check] !== undefined)
            progress.baseline = { ...progress.baseline, [check]: { status: "failing" } };
}

async function measureNodeHealth(
    operation: HostOperation,
    isUpgrade: boolean,
    deadline: Deadline,
): Promise<NodeHealth> {
    const { cluster, clusterFacts, hostFacts, nodeName } = operation;
    const node = runsWorkloads(operation) ? findNodeByName(clusterFacts.nodes, nodeName) : undefined;
    if (node === undefined) return {};
    // pulumi-mke 0.6.1 and older saved no baseline, so an interrupted upgrade, restart or maintenance may have none.
    // That update may have caused the current failures, so do not record them as normal.
    const wasInterrupted = listUnfinishedUpdates(node).length > 0;
    // If the Node is NotReady or `k0s status` does not respond, the pod statuses are out of date.
    const isRunning = node.ready && hostFacts.status.state === "responding";
    const wait = { stage: STAGE, deadline };
    const facts = await (isRunning ? readSteadySystemFacts(cluster, node, wait) : readSystemFacts(cluster, node));
    // An interrupted upgrade is an exception, because the cluster has a record of what failed before the upgrade.
    const failing = wasInterrupted && !isUpgrade ? [] : await findToleratedComponents(operation, facts, isUpgrade);
    const toleratedFailures: NodeHealth = Object.fromEntries(
        failing.map((name) => [POD_CHECK_PREFIX + name, { status: "failing" }]),
    );
    if (!isRunning) return toleratedFailures;
    // If the host uses an old pod CIDR, the update repairs that, so the resulting failures must clear.
    if (mayHaveStaleNetwork(hostFacts.podNetwork, node)) return toleratedFailures;
    const network = wasInterrupted ? {} : await measureNetwork(operation, node, wait, RETEST_MS);
    const statuses = healthFromStatuses(facts);
    return {
        ...toleratedFailures,
        ...filterHealth(statuses, (_, { status }) => status === "ok"),
        ...(!isUpgrade && (await isAgentBeingReplaced(operation, statuses)) && { [AGENT_CHECK]: PASSED }),
        ...filterHealth(network, (_, { status }) => status !== "pending"),
    };
}

/** A change of settings does not await the rollout of konnectivity's agents, which may therefore be at this node now. */
async function isAgentBeingReplaced({ cluster }: HostOperation, statuses: NodeHealth): Promise<boolean> {
    if (statuses[AGENT_CHECK]?.status !== "failing") return false;
    return isRoutineRollout(await observeCluster(cluster, { nodeNames: [], sources: new Map() }));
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
    // `failingComponents` ignores image errors of these DaemonSets, because the upgrade itself causes such errors.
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
