/** What a drain would run into. It only reads: even a dry-run eviction would call admission webhooks. */
import type { DisruptionBudget, Kube, PersistentVolume, PodObject } from "../../adapters/kube";
import { shortList } from "../../basics/text";
import type { DrainInputs } from "../../model/inputs";
import { meetsAll, type Requirement } from "../../model/selector";
import { podsToEvict } from "./drain-round";

export interface BudgetHold {
    /** Names the budget, the reason and its pods on the Node. */
    readonly what: string;
    /** Waiting does not help: the budget allows no eviction even if all its pods are healthy, and no operator will release them. */
    readonly isPermanent: boolean;
}

export interface DrainForecast {
    readonly holds: readonly BudgetHold[];
    /** Pods that cannot run on another Node, each with its volume. */
    readonly localVolumes: readonly string[];
}

export async function forecastDrain(
    kube: Kube,
    nodeName: string,
    settings: Partial<DrainInputs> = {},
): Promise<DrainForecast> {
    const pods = podsToEvict(await kube.podsOn(nodeName), settings).filter((pod) => !pod.deleting);
    if (pods.length === 0) return { holds: [], localVolumes: [] };
    const claims = pods.flatMap((pod) => (pod.claims ?? []).map((claim) => ({ pod, claim })));
    const local = claims.map(async ({ pod, claim }) => {
        const name = await kube.storage.volumeOfClaim(pod.namespace, claim);
        const volume = name === undefined ? undefined : await kube.storage.volume(name);
        return volume !== undefined && isLocalTo(nodeName, volume) ? [`${nameOf(pod)} (${volume.name})`] : [];
    });
    const [budgets, localVolumes] = await Promise.all([kube.disruptionBudgets(), Promise.all(local)]);
    return { holds: budgetHolds(pods, budgets), localVolumes: localVolumes.flat() };
}

/** CSI drivers for local disks pin a volume with a label of their own, whose value is the Node's name. */
export function isLocalTo(nodeName: string, { isHostPath, nodeTerms }: PersistentVolume): boolean {
    const pins = ({ operator, values }: Requirement): boolean =>
        operator === "In" && values.length === 1 && values[0] === nodeName;
    return isHostPath || (nodeTerms.length > 0 && nodeTerms.every((term) => term.some(pins)));
}

/** Only Ready pods count: whether a budget protects the others depends on its policy and on their phase. */
export function budgetHolds(pods: readonly PodObject[], budgets: readonly DisruptionBudget[]): BudgetHold[] {
    const ready = pods.filter((pod) => pod.ready === true);
    const overlaps = ready.flatMap((pod) => {
        const names = budgets.filter((budget) => selects(budget, pod)).map(({ name }) => name);
        const what = `pod ${nameOf(pod)} cannot be evicted, because it has several disruption budgets (${shortList(names)})`;
        return names.length > 1 ? [{ what, isPermanent: !mayBeReleased(pod) }] : [];
    });
    const exhausted = budgets.flatMap((budget) => {
        const { status } = budget;
        const held = ready.filter((pod) => selects(budget, pod));
        if (held.length === 0 || status === undefined || status.disruptionsAllowed > 0) return [];
        const { desiredHealthy, currentHealthy, expectedPods } = status;
        const needsAll = expectedPods > 0 && desiredHealthy >= expectedPods;
        const why = needsAll
            ? `it requires all of its pods (${expectedPods})`
            : `${currentHealthy} of ${expectedPods} pods are healthy, and it requires ${desiredHealthy}`;
        const what = `disruption budget ${nameOf(budget)} holds ${shortList(held.map(({ name }) => name))}: ${why}`;
        if (needsAll && held.every(mayBeReleased))
            return [{ what: `${what}, unless an operator releases them after the cordon`, isPermanent: false }];
        return [{ what, isPermanent: needsAll }];
    });
    return [...overlaps, ...exhausted];
}

/** Operators of databases and storage keep such budgets, and move their pods once the Node is cordoned. Many use StatefulSets. */
function mayBeReleased({ ownerKind }: PodObject): boolean {
    return ownerKind !== undefined && ownerKind !== "ReplicaSet";
}

function selects({ namespace, selector }: DisruptionBudget, { labels = {}, ...pod }: PodObject): boolean {
    return namespace === pod.namespace && selector !== undefined && meetsAll(labels, selector);
}

function nameOf({ namespace, name }: { readonly namespace: string; readonly name: string }): string {
    return `${namespace}/${name}`;
}
