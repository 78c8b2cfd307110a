/** Pods that fail before a restart only cause a warning afterwards (safety.md 13). */
import type { Annotations, Kube } from "../../adapters/kube";
import { Deadline } from "../../basics/deadline";
import { optional } from "../../basics/optional";
import { mayHaveStaleNetwork } from "../../decide/host/pod-network";
import { failingByNode, failingComponents } from "../../decide/state/system-pods";
import { nodeNamed } from "../../model/named";
import { FAILING_ANNOTATION, failingBeforeUpgrade, PROBE } from "../../model/system-pods";
import { type HostOperation, runsWorkloads } from "../operation";
import { waitsForPods } from "./node-host";
import { probeBriefly } from "./probe-pod-network";

/** Call before k0s is started or restarted on an existing node. */
export async function noteFailingPods(operation: HostOperation): Promise<void> {
    if (!runsWorkloads(operation) || operation.progress.failingBefore !== undefined) return;
    const components = await excusedComponents(operation);
    const lacksAddresses = components.length === 0 && (await cannotStartPods(operation));
    operation.progress.failingBefore = lacksAddresses ? [PROBE] : components;
}

/** The annotation to write before the first controller runs a new version. k0s then rolls its DaemonSets out to all nodes at once. */
export async function upgradeBaseline(kube: Kube): Promise<Annotations> {
    const failing = failingByNode(await kube.system.podsByNode(), kube.now());
    return { [FAILING_ANNOTATION]: Object.keys(failing).length === 0 ? null : JSON.stringify(failing) };
}

async function excusedComponents({ cluster, clusterFacts, nodeName, progress }: HostOperation): Promise<string[]> {
    const { kube } = cluster;
    const [pods = [], daemonSets = []] = await Promise.all([
        optional(kube.system.podsOn(nodeName)),
        clusterFacts.upgrade && optional(kube.system.daemonSets()),
    ]);
    const upgrading = daemonSets.filter(({ rollingOut }) => rollingOut).map(({ name }) => name);
    const failing = pods.length === 0 ? [] : failingComponents(pods, upgrading, kube.now());
    if (failing.length === 0 || progress.marked?.record?.kind !== "upgrade") return failing;
    // The upgrade's own pods reach this node before its turn does.
    const earlier = failingBeforeUpgrade((await optional(kube.clusterAnnotations())) ?? {}, nodeName);
    return failing.filter((component) => earlier.includes(component));
}

/** Only a running kubelet can show this. A stale pod CIDR is no excuse, because it is about to be repaired. */
async function cannotStartPods(operation: HostOperation): Promise<boolean> {
    const { clusterFacts, hostFacts, nodeName, inputs } = operation;
    const node = nodeNamed(clusterFacts.nodes, nodeName);
    if (!waitsForPods(operation) || node?.ready !== true || hostFacts.status.state !== "answers") return false;
    if (mayHaveStaleNetwork(hostFacts.podNetwork, node)) return false;
    const wait = { stage: "checking that pods start", deadline: Deadline.afterSeconds(inputs.timeouts.ready) };
    return (await optional(probeBriefly(operation, node, wait))) !== undefined;
}
