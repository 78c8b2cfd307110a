/** What works on a node before its first change (safety.md 36). */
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

/** The host's marker stores the baseline until the node passes its checks, so a retry never accepts damage from an earlier attempt. */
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
    // Releases up to 0.6.1 recorded a turn without a baseline. What fails now may be that turn's damage.
    const isLate = unfinishedWork(node).length > 0;
    const facts = await readSystemFacts(cluster, node);
    const failing = isLate && !isUpgrade ? [] : await excusedComponents(operation, facts, isUpgrade);
    const excused: NodeHealth = Object.fromEntries(failing.map((name) => [POD_CHECK + name, { status: "failing" }]));
    // Without a running kubelet, the statuses are out of date. A stale pod CIDR is no excuse, because it is about to be repaired.
    if (!node.ready || hostFacts.status.state !== "answers" || mayHaveStaleNetwork(hostFacts.podNetwork, node))
        return excused;
    const network = isLate ? {} : await measureNetwork(operation, node, { stage: STAGE, deadline });
    return {
        ...excused,
        ...filterHealth(reportedHealth(facts), (_, { status }) => status === "ok"),
        ...filterHealth(network, (_, { status }) => status !== "pending"),
    };
}

/** An upgrade's new system pods reach a node before its turn does, so they are excused only if they were failing when it began. */
async function excusedComponents(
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

/** The annotation to write before the first controller runs a new version. k0s then rolls its DaemonSets out to all nodes at once. */
export async function upgradeBaseline(kube: Kube): Promise<Annotations> {
    const failing = failingByNode(await kube.system.podsByNode(), kube.now());
    return { [FAILING_ANNOTATION]: Object.keys(failing).length === 0 ? null : JSON.stringify(failing) };
}
