import type { EvictionResult, Kube, PodObject } from "../../adapters/kube";
import type { PollResult } from "../../basics/deadline";
import { isFailure, MAY_PASS } from "../../basics/errors";
import { formatCount, shortList } from "../../basics/text";
import { hasWorkingKubelet } from "../../decide/health/readiness";
import { type RuleSettings, staysOnNode, treatmentOf } from "../../decide/workloads/rules";
import type { DrainInputs } from "../../model/inputs";
import { hasFinished } from "../../model/drains/workloads";
import { type Outcome, withWarning } from "../stage";
import { isGone } from "../../decide/workloads/pod-outlook";
import { isBrieflyNotReady } from "../../decide/dead-nodes/liveness";
import { readHeartbeatsOf } from "../../cluster/heartbeats";

/**
 * Limits concurrent evictions. Thousands would delay every other request to this API server, including lock renewals.
 */
const EVICTION_BATCH = 50;

interface EvictionAttempt {
    readonly pod: PodObject;
    readonly eviction: EvictionResult;
}

export type PodFilter = (pod: Pick<PodObject, "namespace" | "labels" | "claims">) => boolean;

export interface DrainScope {
    /** Limits this step of the drain to some pods. */
    readonly selects?: PodFilter | undefined;
    /** Called with the pods that have succeeded by themselves, before they are deleted. */
    readonly onSucceeded?: (uids: readonly string[]) => Promise<void>;
}

/** The state of one drain. Each round evicts the remaining pods and reports what blocks them. */
export class Drain {
    /** UIDs of the pods to evict. */
    private readonly selectedUids = new Set<string>();
    /** Owners of pods that arrived during the drain; undefined stands for bare pods. */
    private readonly lateArrivalOwners = new Set<string | undefined>();
    /** Pods that were deleted against their disruption budget. */
    private readonly forceDeletedPods: PodObject[] = [];
    private readonly startedAt = performance.now();
    /** The pods that the latest round found still on the Node. */
    remainingPods: readonly PodObject[] = [];

    constructor(
        private readonly kube: Kube,
        private readonly nodeName: string,
        private readonly settings: DrainInputs,
        /** Throws if the operation has lost its lock or its drain slot (the lock that limits concurrent drains). */
        private readonly assertHeld: () => Promise<void>,
        private readonly scope: DrainScope = {},
    ) {}

    async runRound(): Promise<PollResult<Outcome>> {
        const podsOnNode = (await this.kube.podsOn(this.nodeName)).filter((pod) => !isGone(pod));
        const { selects = () => true, onSucceeded } = this.scope;
        const { pods, recreatedPods } = this.selectPods(podsToEvict(podsOnNode, this.settings).filter(selects));
        await onSucceeded?.(
            podsOnNode.filter(({ phase, deleting }) => phase === "Succeeded" && !deleting).map(({ uid }) => uid),
        );
        const stuckPods = await this.findStuckPods(pods);
        this.remainingPods = pods.filter((pod) => !stuckPods.includes(pod));
        if (pods.length === stuckPods.length) return { done: this.summarize(stuckPods, recreatedPods) };
        const attempts = await this.evictEach(pods.filter((pod) => needsEviction(pod, this.settings)));
        const unfinished = pods
            .filter((pod) => this.isLeftToFinish(pod))
            .map((pod) => ({ pod, what: "left to finish" }));
        const mirrors = podsOnNode
            .filter(({ mirror }) => mirror)
            .map((pod) => ({ pod, what: "mirror pods, left alone" }));
        return {
            pendingReason: describeRemainingPods(pods, [
                ...listBlockers(pods, stuckPods, attempts),
                ...unfinished,
                ...mirrors,
            ]),
        };
    }

    private isLeftToFinish(pod: PodObject): boolean {
        return !pod.deleting && !needsEviction(pod, this.settings);
    }

    /**
     * Selects the pods to evict. The first round selects every pod, as kubectl does. A pod that arrives later may have
     * raced with the cordon, so it is selected too. Two kinds of late pods would only come back after an eviction, and
     * are returned as `recreatedPods` instead, unless a DaemonSet owns them:
     * - a pod that tolerates the cordon;
     * - a pod whose owner has bypassed the cordon before, by setting `spec.nodeName`.
     */
    private selectPods(currentPods: readonly PodObject[]): { pods: PodObject[]; recreatedPods: PodObject[] } {
        const isSelected = ({ uid }: PodObject): boolean => this.selectedUids.has(uid);
        const isFirstRound = this.selectedUids.size === 0;
        const newPods = currentPods.filter((pod) => !isSelected(pod));
        for (const { uid, toleratesCordon, ownerUid } of newPods) {
            const wouldBeRecreated = toleratesCordon === true || this.lateArrivalOwners.has(ownerUid);
            if (isFirstRound || !wouldBeRecreated) this.selectedUids.add(uid);
        }
        if (!isFirstRound) newPods.forEach(({ ownerUid }) => this.lateArrivalOwners.add(ownerUid));
        // Do not report a DaemonSet's pod as recreated: it appears here only because it has just terminated, for
        // example in a rollout.
        const recreatedPods = currentPods.filter((pod) => !isSelected(pod) && pod.ownerKind !== "DaemonSet");
        return { pods: currentPods.filter(isSelected), recreatedPods };
    }

    private summarize(stuckPods: readonly PodObject[], recreatedPods: readonly PodObject[]): Outcome {
        const formatClause = (what: string, pods: readonly PodObject[]): string =>
            pods.length === 0 ? "" : `; ${what}: ${formatPodNames(pods.map((pod) => ({ pod })))}`;
        const evicted = `${formatCount(this.selectedUids.size, "pod")} evicted`;
        const warnings =
            formatClause("deleted against their disruption budget", this.forceDeletedPods) +
            formatClause("not waited for, because the kubelet is unreachable", stuckPods) +
            formatClause("recreated on the cordoned node and left to stop with it", recreatedPods);
        return warnings === "" ? evicted : withWarning(`${evicted}${warnings}`);
    }

    /**
     * Terminating pods whose kubelet has been down for a minute. Only the kubelet can confirm their termination, so
     * they would remain until the Node is deleted. Compare kubectl's `--skip-wait-for-delete-timeout`.
     */
    private async findStuckPods(pods: readonly PodObject[]): Promise<readonly PodObject[]> {
        const terminating = pods.filter((pod) => pod.deleting || this.isLeftToFinish(pod));
        if (terminating.length === 0) return [];
        const node = await this.kube.node(this.nodeName);
        const isKubeletDown =
            node === undefined ||
            (!hasWorkingKubelet(node) && !isBrieflyNotReady(node, await readHeartbeatsOf(this.kube, [node])));
        return isKubeletDown ? terminating : [];
    }

    private async evictEach(pods: readonly PodObject[]): Promise<EvictionAttempt[]> {
        const attempts: EvictionAttempt[] = [];
        for (let offset = 0; offset < pods.length; offset += EVICTION_BATCH) {
            if (offset > 0) await this.assertHeld();
            const batch = pods.slice(offset, offset + EVICTION_BATCH);
            const pendingAttempts = batch.map(async (pod) => ({ pod, eviction: await this.evict(pod) }));
            attempts.push(...(await Promise.all(pendingAttempts)));
        }
        return attempts;
    }

    /** Returns a retryable error as a result, so that the other pods are still evicted. */
    private async evict(pod: PodObject): Promise<EvictionResult> {
        const { deleteBlockedPodsAfter = Infinity } = this.settings;
        const grace = gracePeriodOf(this.settings);
        try {
            const eviction = await this.kube.evict(pod, grace);
            const isBlocked = typeof eviction === "object" && "blocked" in eviction;
            if (!isBlocked || performance.now() - this.startedAt < deleteBlockedPodsAfter * 1000) return eviction;
            await this.kube.deletePod(pod, grace);
            this.forceDeletedPods.push(pod);
            return "accepted";
        } catch (error) {
            if (!isFailure(error, MAY_PASS)) throw error;
            return { failed: error.details.what };
        }
    }
}

/** Returns undefined if each pod's own grace period applies. */
export function gracePeriodOf({ gracePeriod }: DrainInputs): number | undefined {
    return gracePeriod < 0 ? undefined : gracePeriod;
}

type EvictionCandidate = Pick<PodObject, "mirror" | "ownerKind" | "phase" | "namespace" | "labels">;

export function podsToEvict<Pod extends EvictionCandidate>(pods: readonly Pod[], settings: RuleSettings): Pod[] {
    return pods.filter((pod) => isEvictable(pod) && !staysOnNode(settings, pod));
}

/** False for one of `podsToEvict` that is already terminating, or that a rule leaves to finish. */
export function needsEviction(pod: PodObject, settings: RuleSettings): boolean {
    return !pod.deleting && (hasFinished(pod) || treatmentOf(settings, pod).pods !== "wait");
}

/**
 * Skips mirror pods, which are defined by files on the host, and running DaemonSet pods, which would be recreated at
 * once.
 */
export function isEvictable({ mirror, ownerKind, phase }: EvictionCandidate): boolean {
    return !mirror && (ownerKind !== "DaemonSet" || hasFinished({ phase }));
}

/** What keeps a pod on the Node. `why` has the server's message or the finalizers. */
interface Blocker {
    readonly pod: PodObject;
    readonly what: string;
    readonly why?: string;
}

function listBlockers(
    pods: readonly PodObject[],
    stuckPods: readonly PodObject[],
    attempts: readonly EvictionAttempt[],
): Blocker[] {
    const terminating = pods.filter((pod) => pod.deleting && !stuckPods.includes(pod));
    return [
        ...attempts.flatMap(evictionBlocker),
        ...terminating.map((pod) =>
            pod.finalizers.length === 0
                ? { pod, what: "ending" }
                : { pod, what: "waiting for finalizers", why: pod.finalizers.join(", ") },
        ),
        ...stuckPods.map((pod) => ({ pod, what: "not waited for, because the kubelet is unreachable" })),
    ];
}

function evictionBlocker({ pod, eviction }: EvictionAttempt): Blocker[] {
    if (typeof eviction === "string") return [];
    return "blocked" in eviction
        ? [{ pod, what: "held by a disruption budget", why: eviction.blocked }]
        : [{ pod, what: "eviction fails", why: eviction.failed }];
}

function describeRemainingPods(pods: readonly PodObject[], blockers: readonly Blocker[]): string {
    const kinds = [...new Set(blockers.map(({ what }) => what))];
    const clauses = kinds.map((kind) => `; ${kind}: ${formatPodNames(blockers.filter(({ what }) => what === kind))}`);
    return `${formatCount(pods.length, "pod")} left: ${formatPodNames(pods.map((pod) => ({ pod })))}${clauses.join("")}`;
}

function formatPodNames(blockers: readonly Pick<Blocker, "pod" | "why">[]): string {
    return shortList(
        blockers.map(({ pod, why }) => `${pod.namespace}/${pod.name}${why === undefined ? "" : ` (${why})`}`),
    );
}
