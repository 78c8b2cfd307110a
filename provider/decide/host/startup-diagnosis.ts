/**
 * Explains why a node does not come up, and decides whether more waiting can help.
 *
 * Each poll looks for "faults" in the pods' statuses and in k0s's log. A fault is a reason why a pod does not run, such
 * as `ErrImageNeverPull`. An "image bundle" is an archive of images on the host, which k0s imports into containerd.
 */
import { BALANCER_POD_NAME, type PodFault } from "../../model/checks/system-pods";
import type { ClusterFacts } from "../../model/cluster";
import { describeFault } from "../health/system-pods";
import type { LogFindings, LoggedFault } from "./k0s-log";

/**
 * Fault reasons that persist until an administrator acts. Failed pulls are excluded, because registries and networks
 * recover.
 */
const PERMANENT_REASONS = ["ErrImageNeverPull", "InvalidImageName"];

/**
 * Milliseconds for which a fault that seems permanent, such as a missing image, is tolerated. The image may be in a
 * newly copied image bundle, which k0s starts to import after 10 s. A fault in a pod's status is tolerated for longer
 * than a fault in the log, because the status clears only when the kubelet next tries to start the pod.
 */
const FAULT_GRACE_PERIOD = { log: 15_000, status: 30_000 };

/** Milliseconds. A healthy worker's requests are refused too, until its balancer's pod has started. */
const BALANCER_START_TIME = 60_000;
/** Only through the node-local load balancer does a worker reach the API on a loopback address. */
const LOCAL_API_FAILURE = /https:\/\/((?:127\.0\.0\.1|\[::1\]|localhost):\d+)\/apis?\//;

export interface StartupEvidence {
    /** A monotonic clock, in milliseconds. */
    readonly observedAt: number;
    readonly log: LogFindings;
    /** From the API; undefined if the kubelet does not report to it. */
    readonly pods: PodEvidence | undefined;
}

export interface PodEvidence {
    /** Pods that the operation waits for, with the fault that their status shows. */
    readonly awaited: readonly { readonly name: string; readonly fault: PodFault | undefined }[];
    /** The names of the Ready pods. */
    readonly ready: readonly string[];
}

export interface EtcdPeer {
    readonly peerAddress?: string | undefined;
    readonly clusterFacts?: Partial<ClusterFacts> | undefined;
}

export interface StartingNode extends EtcdPeer {
    readonly nodeName: string;
    readonly dataDir: string;
    /** If true, the kubelet reaches the API only through the node-local load balancer, a static pod. */
    readonly isWorker: boolean;
}

export interface StartupDiagnosis {
    /** The likeliest cause. Like `details`, it is not redacted. */
    readonly summary: string | undefined;
    readonly details: readonly string[];
    /** undefined if the cause is not recognised. */
    readonly advice: string | undefined;
    /** A fault in `PERMANENT_REASONS` has outlasted its grace period, so more waiting cannot help. */
    readonly isPermanent: boolean;
    readonly history: DiagnosisHistory;
}

/** The state that is carried from one poll's diagnosis to the next. */
interface DiagnosisHistory {
    /** The latest log line about an image bundle. */
    readonly bundle: LogFindings["bundle"];
    readonly hasCriFailed: boolean;
    /** The log's last line, if every line since that of `bundle` has been seen. */
    readonly seenUntil: string | undefined;
    /** The `observedAt` since which requests to the node-local load balancer have failed. */
    readonly balancerFailsSince: number | undefined;
    /** The fault that was the likeliest cause. */
    readonly primaryFault: PodFault | undefined;
    readonly faults: TrackedFaults;
}

/** The faults in `PERMANENT_REASONS`, by pod name. */
type TrackedFaults = ReadonlyMap<string, TrackedFault>;

interface TrackedFault {
    /** The `observedAt` at which the fault's grace period began. */
    readonly since: number;
    /** The latest log line that reports the fault. */
    readonly line: string | undefined;
}

export function diagnoseStartup(
    node: StartingNode,
    evidence: StartupEvidence,
    previous: StartupDiagnosis | undefined,
): StartupDiagnosis {
    const { observedAt, log, pods } = evidence;
    // Only the log's tail is read, so the line about the last image bundle import may no longer be in it.
    const bundle = log.bundle ?? previous?.history.bundle;
    const hasImportActivity = bundle?.importing !== undefined || bundle?.line !== previous?.history.bundle?.line;
    // An import may have supplied a missing image, so it restarts the grace period of every fault.
    const previousFaults = hasImportActivity ? undefined : previous?.history.faults;
    const loggedFaults = log.faults.filter(({ pod }) => pods?.ready.includes(pod) !== true);
    const blocking = blockingFaults(node, loggedFaults, pods);
    const trackedFaults = trackFaults(blocking, loggedFaults, previousFaults, observedAt);
    const permanentFault = blocking.find(({ pod }) =>
        hasOutlastedGracePeriod(pod, evidence, trackedFaults, previousFaults),
    );
    const primaryFault =
        permanentFault ??
        blocking[0] ??
        (hasImportActivity ? undefined : keepIfStillBlocking(previous?.history.primaryFault, pods));
    // The end of an import may have scrolled past between two polls.
    const isLogComplete = log.bundle !== undefined || log.lines.includes(previous?.history.seenUntil ?? "");
    const balancer = node.isWorker && pods === undefined ? findFailingBalancer(log) : undefined;
    const balancerFailsSince =
        balancer === undefined ? undefined : (previous?.history.balancerFailsSince ?? observedAt);
    const isBalancerLate = observedAt - (balancerFailsSince ?? observedAt) >= BALANCER_START_TIME;
    const importing: Cause | undefined =
        bundle?.importing === undefined
            ? undefined
            : { summary: `k0s ${isLogComplete ? "is" : "may still be"} importing ${bundle.importing}` };
    const hasCriFailed = log.hasCriFailed ?? previous?.history.hasCriFailed ?? false;
    const cause =
        (log.isEtcdAwaited
            ? { summary: "its etcd does not serve requests", advice: adviceForEtcd(node) }
            : undefined) ??
        (hasCriFailed ? CRI_CAUSE : undefined) ??
        (isLogComplete ? importing : undefined) ??
        (primaryFault && { summary: describeFault(primaryFault), advice: adviceFor(primaryFault, node) }) ??
        (isBalancerLate && balancer !== undefined ? balancerCause(balancer, node) : importing);
    const details =
        primaryFault === undefined
            ? [...loggedFaults.map(describeFault), ...log.errors]
            : describeOtherCauses(primaryFault, blocking, bundle);
    return {
        summary: cause?.summary,
        details,
        advice: cause?.advice,
        isPermanent: permanentFault !== undefined,
        history: {
            bundle,
            hasCriFailed,
            seenUntil: isLogComplete ? log.lines.at(-1) : undefined,
            balancerFailsSince,
            faults: trackedFaults,
            primaryFault,
        },
    };
}

interface Cause {
    readonly summary: string;
    readonly advice?: string | undefined;
}

/** For an etcd that does not serve requests. Undefined if it has no peers. */
export function adviceForEtcd({ peerAddress, clusterFacts }: EtcdPeer): string | undefined {
    const peers = clusterFacts?.members?.flatMap(({ peerHosts }) => peerHosts).filter((host) => host !== peerAddress);
    if (peers === undefined || peers.length === 0) return undefined;
    return `etcd needs a quorum: check that k0s runs on the other controllers (${peers.join(", ")}) and that this host reaches them on port 2380.`;
}

/** containerd's own error is not quoted, because it may contain a password from a drop-in. */
const CRI_CAUSE: Cause = {
    summary: "containerd's CRI plugin does not load",
    advice: "Search the journal for `failed to load plugin`, and correct the drop-ins in /etc/k0s/containerd.d (`files`).",
};

/** The balancer's address, if the last errors include a failed request to it. */
function findFailingBalancer({ errors }: LogFindings): string | undefined {
    return LOCAL_API_FAILURE.exec(errors.join("\n"))?.[1];
}

function balancerCause(address: string, { nodeName }: StartingNode): Cause {
    const logs = `/var/log/pods/${logDirectoryPrefix(`${BALANCER_POD_NAME}-${nodeName}`)}_*`;
    return {
        summary: `the kubelet cannot reach the API through its node-local load balancer at ${address}`,
        advice: `Check the balancer's output in ${logs} on the host, and that the host reaches the controllers' API port.`,
    };
}

/** Starts or continues the grace period of each blocking fault that may be permanent. */
function trackFaults(
    blocking: readonly PodFault[],
    loggedFaults: readonly LoggedFault[],
    previousFaults: TrackedFaults | undefined,
    observedAt: number,
): TrackedFaults {
    const trackedFaults = new Map<string, TrackedFault>();
    for (const { pod, reason } of blocking) {
        if (!PERMANENT_REASONS.includes(reason)) continue;
        const line = loggedFaults.find((loggedFault) => loggedFault.pod === pod)?.line;
        const since = previousFaults?.get(pod)?.since ?? observedAt;
        trackedFaults.set(pod, { since, line });
    }
    return trackedFaults;
}

/** True if the log or the pod's status still shows the pod's tracked fault after its `FAULT_GRACE_PERIOD`. */
function hasOutlastedGracePeriod(
    pod: string,
    { observedAt, pods }: StartupEvidence,
    trackedFaults: TrackedFaults,
    previousFaults: TrackedFaults | undefined,
): boolean {
    const tracked = trackedFaults.get(pod);
    if (tracked === undefined) return false;
    const age = observedAt - tracked.since;
    // An old log line does not show that the fault persists. Lines have timestamps, so a different line does.
    const hasRecurred = tracked.line !== undefined && tracked.line !== previousFaults?.get(pod)?.line;
    const isInStatus = pods?.awaited.some(({ fault }) => fault?.pod === pod) === true;
    return (hasRecurred && age >= FAULT_GRACE_PERIOD.log) || (isInStatus && age >= FAULT_GRACE_PERIOD.status);
}

/** Omits the errors of the kubelet and of pods that are not awaited: they are mostly consequences of `primaryFault`. */
function describeOtherCauses(
    primaryFault: PodFault,
    blocking: readonly PodFault[],
    bundle: LogFindings["bundle"],
): string[] {
    const causes = blocking.filter((fault) => fault !== primaryFault).map(describeFault);
    if (bundle?.error) causes.push(bundle.error);
    return causes;
}

/**
 * Keeps the previous poll's fault, which may only have scrolled out of the log. Drops the fault once the API shows that
 * the operation no longer waits for the pod.
 */
function keepIfStillBlocking(fault: PodFault | undefined, pods: PodEvidence | undefined): PodFault | undefined {
    return pods === undefined || pods.awaited.some(({ name }) => name === fault?.pod) ? fault : undefined;
}

/**
 * The faults of the awaited pods. Sandbox errors, and all errors on a Node that could not register, appear only in the
 * log.
 */
function blockingFaults(
    { nodeName, isWorker }: StartingNode,
    loggedFaults: readonly LoggedFault[],
    pods: PodEvidence | undefined,
): PodFault[] {
    // If a worker's kubelet does not report to the API, suspect the node-local load balancer.
    const balancer =
        isWorker && pods === undefined ? [{ name: `${BALANCER_POD_NAME}-${nodeName}`, fault: undefined }] : [];
    return [...balancer, ...(pods?.awaited ?? [])].flatMap(
        ({ name, fault }) => fault ?? loggedFaults.find(({ pod }) => pod === name) ?? [],
    );
}

function adviceFor({ pod, reason, message }: PodFault, { nodeName, dataDir }: StartingNode): string {
    const isBalancer = pod === `${BALANCER_POD_NAME}-${nodeName}`;
    const setting = isBalancer ? "`spec.network.nodeLocalLoadBalancing`" : "`spec.images`";
    const balancerNote = isBalancer ? `Pod ${pod} is the node-local load balancer, the node's route to the API. ` : "";
    const bundleAdvice = `add an image bundle that contains it to ${dataDir}/images (\`files\`)`;
    if (reason === "ErrImageNeverPull")
        return `${balancerNote}The image is missing and may not be pulled: ${bundleAdvice}, or correct the image or its pull policy in ${setting}.`;
    if (reason === "InvalidImageName") return `${balancerNote}Correct the image's name in ${setting}.`;
    if (reason.includes("Image") || /\bpull\b.*\bimage\b/.test(message))
        return `${balancerNote}The host cannot pull the image: check its name, and the host's access to the registry (DNS, proxy, credentials), or ${bundleAdvice}.`;
    if (reason === "CrashLoopBackOff")
        return `${balancerNote}The container's output is on the host, in /var/log/pods/${logDirectoryPrefix(pod)}_*.`;
    if (message.includes("failed to setup network"))
        return "The CNI plugin cannot set up the pod's network: check the CNI's pod on this Node, and /etc/cni/net.d on the host.";
    return `${balancerNote}Check the errors of the kubelet and containerd in the log of k0s on the host.`;
}

/** Returns `<namespace>_<name>`. `pod` is `<namespace>/<name>`, or only the name for a pod in kube-system. */
function logDirectoryPrefix(pod: string): string {
    return pod.includes("/") ? pod.replace("/", "_") : `kube-system_${pod}`;
}
