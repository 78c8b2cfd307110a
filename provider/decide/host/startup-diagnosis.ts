/**
 * Explains why a node does not come up, and decides whether more waiting can help.
 *
 * Each poll looks for "faults" in the pods' statuses and in k0s's log. A fault is a reason why a pod does not run, such
 * as `ErrImageNeverPull`. An "image bundle" is an archive of images on the host, which k0s imports into containerd.
 */
import { BALANCER_POD_NAME, type PodFault } from "../../model/checks/system-pods";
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

export interface StartingNode {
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
    const importSummary = bundle?.importing && `k0s is importing ${bundle.importing}`;
    const details =
        primaryFault === undefined
            ? [...loggedFaults.map(describeFault), ...log.errors]
            : describeOtherCauses(primaryFault, blocking, bundle);
    return {
        summary: importSummary ?? (primaryFault && describeFault(primaryFault)),
        details,
        advice: importSummary === undefined ? primaryFault && adviceFor(primaryFault, node) : undefined,
        isPermanent: permanentFault !== undefined,
        history: { bundle, faults: trackedFaults, primaryFault },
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
