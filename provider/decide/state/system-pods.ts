/** Which of k0s's pods a Node needs, and which of them are not Ready. */
import type { NodeObject, NodeTaint } from "../../model/cluster";
import { meetsAll } from "../../model/selector";
import {
    BALANCER,
    type DaemonSet,
    type FailingByNode,
    type PodFault,
    PROBE,
    REQUIRED_DAEMON_SETS,
    type SystemPod,
    tolerates,
} from "../../model/system-pods";

/**
 * A container without a readiness probe is Ready between two crashes. It must outlast its crashed run twice over and by the `margin`, or
 * stay up for the `limit`, in milliseconds. For example, 3 s suffice after an immediate exit on a port that was still in use.
 */
const STABLE_AFTER = { margin: 3000, limit: 10_000 };
/** A pod that has not been Ready for this many milliseconds is no longer just starting. */
const OVERDUE_AFTER = 120_000;

export interface SystemFacts {
    readonly node: NodeObject;
    readonly pods: readonly SystemPod[];
    readonly daemonSets: readonly DaemonSet[];
    /** Components that k0s is going to run on the Node, although the API may not show them yet. */
    readonly announced: readonly string[];
    /** The API server's clock. */
    readonly now: number;
}

export interface UnreadyComponent {
    readonly component: string;
    readonly what: string;
    readonly fault?: PodFault | undefined;
}

/** The balancer, kube-proxy and CNI, as far as k0s runs them on this Node and they are not Ready. */
export function unreadyComponents({ node, pods, daemonSets, announced, now }: SystemFacts): UnreadyComponent[] {
    return [BALANCER, ...Object.keys(REQUIRED_DAEMON_SETS)].flatMap((component): UnreadyComponent[] => {
        const daemonSet = daemonSets.find(({ name }) => name === component);
        if (daemonSet?.ownedByK0s === false) return [];
        const own = pods.filter((pod) => pod.component === component && !pod.deleting);
        // During a rollout the previous template's pod counts: its turn may come long after this node's.
        if (own.some((pod) => isStable(pod, now))) return [];
        const [pod] = own;
        if (pod !== undefined && (daemonSet !== undefined || component === BALANCER))
            return [{ component, what: `pod ${pod.name} is not Ready`, fault: pod.fault }];
        const isExpected = daemonSet === undefined ? announced.includes(component) : runsOn(daemonSet, node);
        return isExpected ? [{ component, what: `${component} has no pod on Node ${node.name}` }] : [];
    });
}

function isStable(
    { ready, containersReady, restartedAt = 0, crashedAfter = Infinity }: SystemPod,
    now: number,
): boolean {
    const required = Math.min(STABLE_AFTER.margin + 2 * crashedAfter, STABLE_AFTER.limit);
    return ready && containersReady && Math.abs(now - restartedAt) >= required;
}

/** Whether a pod of the component reports a fault or a crash, as opposed to nothing yet. */
export function hasFailed(pods: readonly SystemPod[], component: string): boolean {
    return pods.some((pod) => pod.component === component && (pod.fault ?? pod.restartedAt) !== undefined);
}

function runsOn({ nodeTerms, tolerations }: DaemonSet, { labels, taints }: NodeObject): boolean {
    const isTolerated = (taint: NodeTaint): boolean =>
        taint.effect === "PreferNoSchedule" ||
        // Kubernetes adds tolerations for these to the pods of every DaemonSet.
        taint.key.startsWith("node.kubernetes.io/") ||
        tolerates(tolerations, taint);
    return nodeTerms.some((term) => meetsAll(labels, term)) && taints.every(isTolerated);
}

/**
 * The components that fail regardless of the coming restart. `upgrading`: DaemonSets that an upgrade in progress is rolling out. If one
 * of them lacks its image, the upgrade is the cause.
 */
export function failingComponents(pods: readonly SystemPod[], upgrading: readonly string[], now: number): string[] {
    return pods.flatMap((pod) => {
        const { component, deleting, fault } = pod;
        // The Ready condition of a stopped node's pods is no evidence against them.
        if (component === undefined || component === PROBE || deleting || isStable({ ...pod, ready: true }, now))
            return [];
        return upgrading.includes(component) && fault?.reason.includes("Image") === true ? [] : [component];
    });
}

/** The components that were failing on each Node when an upgrade began. Nodes without any are omitted. */
export function failingByNode(pods: ReadonlyMap<string, readonly SystemPod[]>, now: number): FailingByNode {
    const required = (component: string): boolean => component === BALANCER || component in REQUIRED_DAEMON_SETS;
    const entries = [...pods].map(([node, own]) => [node, failingComponents(own, [], now).filter(required)] as const);
    return Object.fromEntries(entries.filter(([, components]) => components.length > 0));
}

/** One line for each pod that is failing, as opposed to starting. */
export function describeFailing(pods: readonly SystemPod[], now: number): string[] {
    return pods.flatMap(({ name, component, deleting, ready, readySince = now, fault }) => {
        if (deleting || ready || component === PROBE) return [];
        if (fault !== undefined) return [describeFault(fault)];
        return now - readySince >= OVERDUE_AFTER ? [`pod ${name} is not Ready`] : [];
    });
}

export function describeFault({ pod, reason, message }: PodFault): string {
    return `pod ${pod}: ${reason}${message === "" ? "" : `: ${message}`}`;
}
