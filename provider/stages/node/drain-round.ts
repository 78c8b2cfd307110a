import type { Eviction, Kube, PodObject } from "../../adapters/kube";
import type { PollResult } from "../../basics/deadline";
import { isBrieflyNotReady } from "../../decide/state/cluster-health";
import { LockError, MkeError } from "../../basics/errors";
import { counted, shortList } from "../../basics/text";
import { hasWorkingKubelet } from "../../decide/state/readiness";
import type { DrainInputs } from "../../model/inputs";
import { meetsAll, parseSelector } from "../../model/selector";
import { type Outcome, withWarning } from "../stage";

/**
 * Limits concurrent evictions. Thousands would delay every other request to this API server, including lock renewals.
 */
const EVICTION_BATCH = 50;

interface EvictionAttempt {
    readonly pod: PodObject;
    readonly eviction: Eviction;
}

/** The state of one drain. Each round evicts the remaining pods and reports what blocks them. */
export class Drain {
    /** UIDs of the pods to evict. */
    private readonly selected = new Set<string>();
    /** Owners of pods that arrived during the drain; undefined stands for bare pods. */
    private readonly lateOwners = new Set<string | undefined>();
    /** Pods that were deleted against their disruption budget. */
    private readonly deleted: PodObject[] = [];
    private readonly started = performance.now();

    constructor(
        private readonly kube: Kube,
        private readonly nodeName: string,
        private readonly settings: DrainInputs,
        /** Throws if the operation has lost its lock or its drain slot (the lock that limits concurrent drains). */
        private readonly assertHeld: () => Promise<void>,
    ) {}

    async round(): Promise<PollResult<Outcome>> {
        const all = await this.kube.podsOn(this.nodeName);
        const { pods, returned } = this.select(podsToEvict(all, this.settings));
        const stuck = await this.stuckTerminating(pods);
        if (pods.length === stuck.length) return { done: this.outcome(stuck, returned) };
        const attempts = await this.evictEach(pods.filter((pod) => !pod.deleting));
        const mirrors = all.filter(({ mirror }) => mirror).map((pod) => ({ pod, what: "mirror pods, left alone" }));
        return { seen: describe(pods, [...blockersOf(pods, stuck, attempts), ...mirrors]) };
    }

    /**
     * Selects every pod of the first round, as kubectl does. A later pod may have raced with the cordon, so it is
     * evicted too, unless it would only come back: it tolerates the cordon, or its owner has bypassed the cordon before
     * (`spec.nodeName`).
     */
    private select(present: readonly PodObject[]): { pods: PodObject[]; returned: PodObject[] } {
        const isSelected = ({ uid }: PodObject): boolean => this.selected.has(uid);
        const isFirstRound = this.selected.size === 0;
        const arrived = present.filter((pod) => !isSelected(pod));
        for (const { uid, toleratesCordon, ownerUid } of arrived) {
            const wouldReturn = toleratesCordon === true || this.lateOwners.has(ownerUid);
            if (isFirstRound || !wouldReturn) this.selected.add(uid);
        }
        if (!isFirstRound) arrived.forEach(({ ownerUid }) => this.lateOwners.add(ownerUid));
        // Do not report a DaemonSet's pod as recreated: it appears here only because it has just terminated, for
        // example in a rollout.
        const returned = present.filter((pod) => !isSelected(pod) && pod.ownerKind !== "DaemonSet");
        return { pods: present.filter(isSelected), returned };
    }

    private outcome(stuck: readonly PodObject[], returned: readonly PodObject[]): Outcome {
        const clause = (what: string, pods: readonly PodObject[]): string =>
            pods.length === 0 ? "" : `; ${what}: ${names(pods.map((pod) => ({ pod })))}`;
        const evicted = `${counted(this.selected.size, "pod")} evicted`;
        const left =
            clause("deleted against their disruption budget", this.deleted) +
            clause("not waited for, because the kubelet is unreachable", stuck) +
            clause("recreated on the cordoned node and left to stop with it", returned);
        return left === "" ? evicted : withWarning(`${evicted}${left}`);
    }

    /**
     * Terminating pods whose kubelet has been down for a minute. Only the kubelet can confirm their termination, so
     * they would remain until the Node is deleted. Compare kubectl's `--skip-wait-for-delete-timeout`.
     */
    private async stuckTerminating(pods: readonly PodObject[]): Promise<readonly PodObject[]> {
        const terminating = pods.filter((pod) => pod.deleting);
        if (terminating.length === 0) return [];
        const node = await this.kube.node(this.nodeName);
        const isKubeletDown =
            node === undefined || (!hasWorkingKubelet(node) && !isBrieflyNotReady(node, this.kube.now()));
        return isKubeletDown ? terminating : [];
    }

    private async evictEach(pods: readonly PodObject[]): Promise<EvictionAttempt[]> {
        const attempts: EvictionAttempt[] = [];
        for (let at = 0; at < pods.length; at += EVICTION_BATCH) {
            if (at > 0) await this.assertHeld();
            const group = pods.slice(at, at + EVICTION_BATCH);
            attempts.push(...(await Promise.all(group.map(async (pod) => ({ pod, eviction: await this.evict(pod) })))));
        }
        return attempts;
    }

    /** Returns a retryable error as a result, so that the other pods are still evicted. */
    private async evict(pod: PodObject): Promise<Eviction> {
        const { deleteBlockedPodsAfter = Infinity } = this.settings;
        const grace = gracePeriodOf(this.settings);
        try {
            const eviction = await this.kube.evict(pod, grace);
            const isBlocked = typeof eviction === "object" && "blocked" in eviction;
            if (!isBlocked || performance.now() - this.started < deleteBlockedPodsAfter * 1000) return eviction;
            await this.kube.deletePod(pod, grace);
            this.deleted.push(pod);
            return "accepted";
        } catch (error) {
            if (!(error instanceof MkeError) || !error.retryable || error instanceof LockError) throw error;
            return { failed: error.details.what };
        }
    }
}

/** Returns undefined if each pod's own grace period applies. */
export function gracePeriodOf({ gracePeriod }: DrainInputs): number | undefined {
    return gracePeriod < 0 ? undefined : gracePeriod;
}

export function podsToEvict(
    pods: readonly PodObject[],
    { podSelector }: Pick<DrainInputs, "podSelector">,
): PodObject[] {
    const selector = podSelector === undefined ? [] : (parseSelector(podSelector) ?? []);
    return pods.filter((pod) => isEvictable(pod) && meetsAll(pod.labels ?? {}, selector));
}

/**
 * Skips mirror pods, which are defined by files on the host, and running DaemonSet pods, which would be recreated at
 * once.
 */
function isEvictable({ mirror, ownerKind, phase }: PodObject): boolean {
    const hasEnded = phase === "Succeeded" || phase === "Failed";
    return !mirror && (ownerKind !== "DaemonSet" || hasEnded);
}

/** What keeps a pod on the Node. `why` has the server's message or the finalizers. */
interface Blocker {
    readonly pod: PodObject;
    readonly what: string;
    readonly why?: string;
}

function blockersOf(
    pods: readonly PodObject[],
    stuck: readonly PodObject[],
    attempts: readonly EvictionAttempt[],
): Blocker[] {
    const terminating = pods.filter((pod) => pod.deleting && !stuck.includes(pod));
    return [
        ...attempts.flatMap(evictionBlocker),
        ...terminating.map((pod) =>
            pod.finalizers.length === 0
                ? { pod, what: "ending" }
                : { pod, what: "waiting for finalizers", why: pod.finalizers.join(", ") },
        ),
        ...stuck.map((pod) => ({ pod, what: "not waited for, because the kubelet is unreachable" })),
    ];
}

function evictionBlocker({ pod, eviction }: EvictionAttempt): Blocker[] {
    if (typeof eviction === "string") return [];
    return "blocked" in eviction
        ? [{ pod, what: "held by a disruption budget", why: eviction.blocked }]
        : [{ pod, what: "eviction fails", why: eviction.failed }];
}

function describe(pods: readonly PodObject[], blockers: readonly Blocker[]): string {
    const kinds = [...new Set(blockers.map(({ what }) => what))];
    const clauses = kinds.map((kind) => `; ${kind}: ${names(blockers.filter(({ what }) => what === kind))}`);
    return `${counted(pods.length, "pod")} left: ${names(pods.map((pod) => ({ pod })))}${clauses.join("")}`;
}

function names(blockers: readonly Pick<Blocker, "pod" | "why">[]): string {
    return shortList(
        blockers.map(({ pod, why }) => `${pod.namespace}/${pod.name}${why === undefined ? "" : ` (${why})`}`),
    );
}
