/** Which images a successor pulls before a drain, and what the kubelet's report means. */
import type { PodImage, WaitingContainer } from "../../model/drains/pod-start";
import type { ObservedWorkload, WorkloadPod } from "../../model/drains/workloads";
import { hasJustBecomeUnready } from "../health/glitches";
import { hasPullError, isUndecided } from "./pod-start";
import { readyPods } from "./recovery";
import { sharesClaim } from "./replicas";
import { type RuleSettings, treatmentOf } from "./rules";

/** How long a pull pod may go without a pull in progress. */
export const PULL_IDLE_MS = 60_000;

/**
 * The Ready pods whose eviction leaves their awaited workload without a Ready replica. Of several replicas, the drain
 * keeps one until another is Ready elsewhere, unless they share a claim. If none is Ready, those that were Ready a
 * moment ago count.
 */
export function selectLastReplicas(
    awaited: readonly ObservedWorkload[],
    evictable: readonly WorkloadPod[],
    settings: RuleSettings,
    now: number,
): WorkloadPod[] {
    const isEvicted = (pod: WorkloadPod): boolean =>
        evictable.some(({ uid }) => uid === pod.uid) && treatmentOf(settings, pod).pods === "evict";
    return awaited.flatMap((workload) => {
        const ready =
            workload.ready > 0 ? readyPods(workload) : workload.pods.filter((pod) => hasJustBecomeUnready(pod, now));
        const goesDown = ready.every(isEvicted) && (ready.length === 1 || sharesClaim(workload));
        return goesDown ? ready : [];
    });
}

/** The images for which a Node needs the registry, each once. `cached` has the names in the Node's status. */
export function selectImagesToPull(images: readonly PodImage[], cached: readonly string[]): PodImage[] {
    const present = new Set(cached.map(canonicalName));
    const needed = images.filter(({ name, policy }) => policy === "Always" || !present.has(canonicalName(name)));
    return [...new Map(needed.map((image) => [`${image.name} ${image.policy}`, image])).values()];
}

/** As containerd lists it: `redis` is `docker.io/library/redis:latest`, and a digest replaces the tag. */
function canonicalName(image: string): string {
    const [reference = "", digest] = image.split("@");
    const [, repository = reference, tag = "latest"] = /^(.*):([^:/]+)$/.exec(reference) ?? [];
    const hasRegistry = /^(localhost|[^/]*[.:][^/]*)\//.test(repository);
    const qualified = (hasRegistry ? repository : `docker.io/${repository}`)
        .replace(/^index\.docker\.io\//, "docker.io/")
        .replace(/^docker\.io\/(?=[^/]+$)/, "docker.io/library/");
    return digest === undefined ? `${qualified}:${tag}` : `${qualified}@${digest}`;
}

/** `waiting` is undefined if the pull pod is gone, or if the kubelet has rejected it. */
export function judgePull(
    waiting: readonly WaitingContainer[] | undefined,
): "pulled" | "failing" | "undecided" | "abandoned" {
    if (waiting === undefined) return "abandoned";
    if (waiting.some(hasPullError)) return "failing";
    if (waiting.some(isUndecided)) return "undecided";
    return waiting.every(({ reason }) => reason === "CreateContainerConfigError") ? "pulled" : "abandoned";
}
