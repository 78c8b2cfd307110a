import type { Eviction, Kube, PodObject } from "../../adapters/kube";
import type { Look } from "../../basics/deadline";
import { isWobble } from "../../decide/state/cluster-health";
import { LockError, MkeError } from "../../basics/errors";
import { counted, shortList } from "../../basics/text";
import { hasWorkingKubelet } from "../../decide/state/readiness";
import type { DrainInputs } from "../../model/inputs";
import { meetsAll, parseSelector } from "../../model/selector";
import { type Outcome, withWarning } from "../stage";

/**
 * Pods that are evicted at once. Thousands would stand in front of every other call to this API server, also those that renew our
 * locks.
 */
const AT_ONCE = 50;

interface Tried {
    readonly pod: PodObject;
    readonly eviction: Eviction;
}

/** One drain, round by round: evicts what is still there and looks what holds it. */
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
        /** Fails where the drain may not go on. */
        private readonly prove: () => Promise<void>,
    ) {}

    async round(): Promise<Look<Outcome>> {
        const all = await this.kube.podsOn(this.nodeName);
        const { pods, returned } = this.select(podsToEvict(all, this.settings));
        const lost = await this.lostWithTheirKubelet(pods);
        if (pods.length === lost.length) return { done: this.outcome(lost, returned) };
        const tried = await this.evictEach(pods.filter((pod) => !pod.deleting));
        const mirrors = all.filter(({ mirror }) => mirror).map((pod) => ({ pod, what: "mirror pods, left alone" }));
        return { seen: describe(pods, [...holdsOf(pods, lost, tried), ...mirrors]) };
    }

    /**
     * Selects every pod of the first round, as kubectl does. A later pod may have raced with the cordon, so it is evicted too,
     * unless it would only come back: it tolerates the cordon, or its owner has bypassed the cordon before (`spec.nodeName`).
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
        // A DaemonSet's pod has not returned: it has just terminated, for example in a rollout.
        const returned = present.filter((pod) => !isSelected(pod) && pod.ownerKind !== "DaemonSet");
        return { pods: present.filter(isSelected), returned };
    }

    private outcome(lost: readonly PodObject[], returned: readonly PodObject[]): Outcome {
        const clause = (what: string, pods: readonly PodObject[]): string =>
            pods.length === 0 ? "" : `; ${what}: ${names(pods.map((pod) => ({ pod })))}`;
        const evicted = `${counted(this.selected.size, "pod")} evicted`;
        const left =
            clause("deleted against their disruption budget", this.deleted) +
            clause("not waited for, because the kubelet is unreachable", lost) +
            clause("recreated on the cordoned node and left to stop with it", returned);
        return left === "" ? evicted : withWarning(`${evicted}${left}`);
    }

    /**
     * Pods that are ending on a kubelet that has been away for a minute: only it could say that they have ended, so the API
     * server would keep them until the Node is deleted. kubectl has `--skip-wait-for-delete-timeout` for them.
     */
    private async lostWithTheirKubelet(pods: readonly PodObject[]): Promise<readonly PodObject[]> {
        const ending = pods.filter((pod) => pod.deleting);
        if (ending.length === 0) return [];
        const node = await this.kube.node(this.nodeName);
        const isAway = node === undefined || (!hasWorkingKubelet(node) && !isWobble(node, this.kube.now()));
        return isAway ? ending : [];
    }

    private async evictEach(pods: readonly PodObject[]): Promise<Tried[]> {
        const tried: Tried[] = [];
        for (let at = 0; at < pods.length; at += AT_ONCE) {
            if (at > 0) await this.prove();
            const group = pods.slice(at, at + AT_ONCE);
            tried.push(...(await Promise.all(group.map(async (pod) => ({ pod, eviction: await this.evict(pod) })))));
        }
        return tried;
    }

    /** A call that failed and may succeed later is a reason like any other: the other pods go on. */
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

/** Undefined stands for each pod's own. */
export function gracePeriodOf({ gracePeriod }: DrainInputs): number | undefined {
    return gracePeriod < 0 ? undefined : gracePeriod;
}

export function podsToEvict(
    pods: readonly PodObject[],
    { podSelector }: Pick<DrainInputs, "podSelector">,
): PodObject[] {
    const selector = podSelector === undefined ? [] : (parseSelector(podSelector) ?? []);
    return pods.filter((pod) => mustGo(pod) && meetsAll(pod.labels ?? {}, selector));
}

/** DaemonSets put their pods back at once, and mirror pods live in files on the host. What has ended goes in any case. */
function mustGo({ mirror, ownerKind, phase }: PodObject): boolean {
    const hasEnded = phase === "Succeeded" || phase === "Failed";
    return !mirror && (ownerKind !== "DaemonSet" || hasEnded);
}

/** What keeps a pod, and why where somebody said it. */
interface Hold {
    readonly pod: PodObject;
    readonly what: string;
    readonly why?: string;
}

function holdsOf(pods: readonly PodObject[], lost: readonly PodObject[], tried: readonly Tried[]): Hold[] {
    const ending = pods.filter((pod) => pod.deleting && !lost.includes(pod));
    return [
        ...tried.flatMap(refusalOf),
        ...ending.map((pod) =>
            pod.finalizers.length === 0
                ? { pod, what: "ending" }
                : { pod, what: "waiting for finalizers", why: pod.finalizers.join(", ") },
        ),
        ...lost.map((pod) => ({ pod, what: "not waited for, because the kubelet is unreachable" })),
    ];
}

function refusalOf({ pod, eviction }: Tried): Hold[] {
    if (typeof eviction === "string") return [];
    return "blocked" in eviction
        ? [{ pod, what: "held by a disruption budget", why: eviction.blocked }]
        : [{ pod, what: "eviction fails", why: eviction.failed }];
}

function describe(pods: readonly PodObject[], holds: readonly Hold[]): string {
    const kinds = [...new Set(holds.map(({ what }) => what))];
    const told = kinds.map((kind) => `; ${kind}: ${names(holds.filter(({ what }) => what === kind))}`);
    return `${counted(pods.length, "pod")} left: ${names(pods.map((pod) => ({ pod })))}${told.join("")}`;
}

function names(holds: readonly Pick<Hold, "pod" | "why">[]): string {
    return shortList(
        holds.map(({ pod, why }) => `${pod.namespace}/${pod.name}${why === undefined ? "" : ` (${why})`}`),
    );
}
