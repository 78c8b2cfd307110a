/**
 * Measures a node's baseline: its health check results before a change. Checks that passed then must pass afterwards
 * (safety.md 36).
 */
import type { Annotations, Kube } from "../../adapters/kube";
import type { Deadline } from "../../basics/deadline";
import { mayHaveStaleNetwork } from "../../decide/host/pod-network";
import { markerOf } from "../../decide/state/identity";
import { failingByNode, failingComponents, type SystemFacts } from "../../decide/state/system-pods";
import { filterHealth, type NodeHealth, POD_CHECK, withoutReasons } from "../../model/health";
import { nodeNamed } from "../../model/named";
import { FAILING_ANNOTATION, failingBeforeUpgrade } from "../../model/system-pods";
import { unfinishedWork } from "../../model/turn";
import { measureRotation } from "../checks/rotation";
import { type HostOperation, runsWorkloads } from "../operation";
import { nothingToDo, stage } from "../stage";
import { measureNetwork, readSystemFacts, reportedHealth } from "./measure";

const STAGE = "measuring the node's health";

/**
 * Reuses the baseline in the marker (pulumi-mke's state file on the host), where it stays until the node passes its
 * checks. If a retry measured again, it would accept an earlier attempt's damage as normal.
 */
export const takeBaseline = stage(
    STAGE,
    ({ timeouts }) => timeouts.ready,
    async (operation: HostOperation, { isUpgrade }: { readonly isUpgrade: boolean }, deadline: Deadline) => {
        const recorded = markerOf(operation.hostFacts)?.baseline;
        operation.progress.baseline =
            recorded ??
            withoutReasons({
                ...(await measure(operation, isUpgrade, deadline)),
                ...(await measureRotation(operation)),
            });
        return recorded && nothingToDo("an earlier run recorded it");
    },
    { retriesApi: true },
);

async function measure(operation: HostOperation, isUpgrade: boolean, deadline: Deadline): Promise<NodeHealth> {
    const { cluster, clusterFacts, hostFacts, nodeName } = operation;
    const node = runsWorkloads(operation) ? nodeNamed(clusterFacts.nodes, nodeName) : undefined;
    if (node === undefined) return {};
    // Releases up to 0.6.1 stored no baseline. If they left an update unfinished, that update may have caused what
    // fails now.
    const wasInterrupted = unfinishedWork(node).length > 0;
    const facts = await readSystemFacts(cluster, node);
    const failing = wasInterrupted && !isUpgrade ? [] : await exemptComponents(operation, facts, isUpgrade);
    const excused: NodeHealth = Object.fromEntries(failing.map((name) => [POD_CHECK + name, { status: "failing" }]));
    // Record nothing more if the kubelet is not running, because the reported statuses are then out of date. The same
    // applies with a stale pod CIDR: it is about to be repaired, so the failures that it causes must not be tolerated
    // afterwards.
    if (!node.ready || hostFacts.status.state !== "answers" || mayHaveStaleNetwork(hostFacts.podNetwork, node))
        return excused;
    const network = wasInterrupted ? {} : await measureNetwork(operation, node, { stage: STAGE, deadline });
    return {
        ...excused,
        ...filterHealth(reportedHealth(facts), (_, { status }) => status === "ok"),
        ...filterHealth(network, (_, { status }) => status !== "pending"),
    };
}

/**
 * Returns the failing system components that need not recover after the change. In an upgrade, new system pods reach a
 * node before the node itself is upgraded, so only components that failed before the cluster's upgrade began qualify.
 */
async function exemptComponents(
    { cluster: { kube }, clusterFacts, nodeName, kind }: HostOperation,
    { pods, daemonSets, now }: SystemFacts,
    isUpgrade: boolean,
): Promise<string[]> {
    const upgrading = clusterFacts.upgrade === undefined ? [] : daemonSets.filter(({ rollingOut }) => rollingOut);
    const failing = failingComponents(
        pods,
        upgrading.map(({ name }) => name),
        now,
    );
    const isFirst = kind === "controller" && clusterFacts.upgrade === undefined;
    if (failing.length === 0 || !isUpgrade || isFirst) return failing;
    const earlier = failingBeforeUpgrade(await kube.clusterAnnotations(), nodeName);
    return failing.filter((component) => earlier.includes(component));
}

/**
 * Returns the annotation that lists each Node's failing system components. It must be written before the first
 * controller runs a new version, because k0s then rolls its DaemonSets out to all nodes at once.
 */
export async function upgradeBaseline(kube: Kube): Promise<Annotations> {
    const failing = failingByNode(await kube.system.podsByNode(), kube.now());
    return { [FAILING_ANNOTATION]: Object.keys(failing).length === 0 ? null : JSON.stringify(failing) };
}
