/** Finds what depends on a setting that a successor lacks. Only a setting that is provably needed stops a removal. */
import type { DaemonSet, Toleration } from "../../model/checks/system-pods";
import type { NodeObject } from "../../model/cluster";
import type { SelectorRequirement } from "../../model/drains/selector";
import { hasFinished, type PersistentVolume, qualifiedName, type WorkloadPod } from "../../model/drains/workloads";
import type { LackingSetting, LocalSetting } from "../../model/machine/local-settings";
import { CONTROL_PLANE_TAINT } from "../host/taints";
import { areTaintsTolerated, isLocalTo, isWithin, matchesTerms } from "../workloads/volumes";
import { enablesCloudProvider, NO_TAINTS_FLAG } from "./flags";
import { lastingTaints } from "./node-metadata";

/** What runs on a leaving Node, and where it could run afterwards. */
export interface NodeUsage {
    readonly node: NodeObject;
    readonly others: readonly NodeObject[];
    /** The Nodes that stay after the whole run. Undefined in a preview, which has yet to see the other nodes. */
    readonly remaining: readonly NodeObject[] | undefined;
    readonly pods: readonly WorkloadPod[];
    readonly daemonSets: readonly DaemonSet[];
    readonly volumes: readonly PersistentVolume[];
    /** The handler of each RuntimeClass, by name. */
    readonly runtimeHandlers: ReadonlyMap<string, string>;
    readonly hasSelinux: boolean;
}

/** A DaemonSet, a pod or a volume. */
interface Tenant {
    readonly title: string;
    readonly terms: readonly (readonly SelectorRequirement[])[];
    /** Undefined for a volume, which taints do not affect. */
    readonly tolerations?: readonly Toleration[];
    readonly hostPaths?: readonly string[] | undefined;
}

/** `present`: the successor's settings, of which another drop-in may enable the same feature. */
export function withNeeds(
    lacking: readonly LackingSetting[],
    usage: NodeUsage | undefined,
    present: readonly LocalSetting[] = [],
): LackingSetting[] {
    if (usage === undefined) return lacking.filter(({ isOverridden }) => isOverridden !== true);
    const tenants = listTenants(usage);
    const homeless = tenants.filter((tenant) => !usage.remaining?.some((node) => node.ready && fits(tenant, node)));
    const describeHomeless = (tenant: Tenant | undefined, cause: string): string | undefined =>
        tenant && `${tenant.title} ${cause}${usage.remaining ? ", and fits no Node that stays" : ""}`;
    const findNeed = (setting: LocalSetting): string | undefined => {
        const { kind, name } = setting;
        if (kind === "label") return describeHomeless(homeless.find(selects(usage.node, name)), "selects it");
        if (kind === "flag" && name === NO_TAINTS_FLAG)
            return describeHomeless(homeless.find(avoidsControllers), "does not tolerate the control plane's taint");
        if (kind === "kubelet directory") {
            const mounter = tenants.find(({ hostPaths = [] }) => hostPaths.some((path) => isWithin(path, name)));
            return mounter && `${mounter.title} mounts it`;
        }
        if (enablesCloudProvider(setting))
            return usage.node.providerId === undefined ? undefined : `Node ${usage.node.name} has a providerID`;
        return findRuntimeNeed(setting, usage, present);
    };
    return lacking.flatMap((setting): LackingSetting[] => {
        const neededBy = findNeed(setting);
        if (neededBy !== undefined) return [{ ...setting, neededBy }];
        return setting.isOverridden ? [] : [setting];
    });
}

/**
 * The labels among `settings` without which one of the `working` DaemonSets fits no Node that stays. A DaemonSet that
 * would not fit one with these labels either, as when its whole pool is dropped, is not lost for want of them.
 */
export function findLabelsOfHomeless(
    settings: readonly LocalSetting[],
    usage: NodeUsage,
    working: readonly string[],
): LocalSetting[] {
    const labels = settings.filter(({ kind }) => kind === "label");
    const added = Object.fromEntries(labels.map(({ name, value }) => [name, value]));
    const labelled = (usage.remaining ?? []).map((node) => ({ ...node, labels: { ...node.labels, ...added } }));
    const daemonSets = usage.daemonSets.filter(
        ({ name, nodeSelectorTerms: terms, tolerations }) =>
            working.includes(name) && labelled.some((node) => fits({ terms, tolerations }, node)),
    );
    const bare = labels.map(({ kind, name, value }) => ({ kind, name, value }));
    return withNeeds(bare, { ...usage, daemonSets, pods: [], volumes: [] }).filter(({ neededBy }) => neededBy);
}

function listTenants({ node, others, pods, daemonSets, volumes }: NodeUsage): Tenant[] {
    const agents = daemonSets.map(({ name, nodeSelectorTerms: terms, tolerations, hostPaths }) => ({
        title: `DaemonSet ${name}`,
        terms,
        tolerations,
        hostPaths,
    }));
    const movingPods = pods.filter((pod) => !pod.mirror && outlivesNode(pod));
    // A local volume is lost or moved whatever labels the successor has.
    const networkVolumes = volumes.filter((volume) => volume.claim !== undefined && !isLocalTo(node, volume, others));
    return [
        ...agents.filter((agent) => fits(agent, node)),
        ...movingPods.map((pod) => ({
            title: `pod ${qualifiedName(pod)}`,
            terms: pod.placement.nodeTerms,
            tolerations: pod.tolerations,
        })),
        ...networkVolumes.map(({ name, nodeSelectorTerms: terms }) => ({ title: `PersistentVolume ${name}`, terms })),
    ];
}

/** A DaemonSet's pod ends with its Node. If the DaemonSet fits the successor, the health checks cover its pod there. */
function outlivesNode(pod: WorkloadPod): boolean {
    return pod.ownerKind !== "DaemonSet" && !hasFinished(pod);
}

function fits({ terms, tolerations }: Pick<Tenant, "terms" | "tolerations">, node: NodeObject): boolean {
    const lasting = { ...node, taints: lastingTaints(node) };
    return matchesTerms(node, terms) && areTaintsTolerated(lasting, tolerations && { tolerations });
}

/** The tenant matches the Node through a term that requires the label. */
function selects(node: NodeObject, key: string): (tenant: Tenant) => boolean {
    const requires = (term: readonly SelectorRequirement[]): boolean =>
        term.some((one) => one.key === key && !["NotIn", "DoesNotExist"].includes(one.operator));
    return ({ terms }) => matchesTerms(node, terms.filter(requires));
}

function avoidsControllers({ tolerations }: Tenant): boolean {
    return !areTaintsTolerated({ taints: [CONTROL_PLANE_TAINT] }, tolerations && { tolerations });
}

function findRuntimeNeed(
    { features }: LocalSetting,
    { pods, runtimeHandlers, hasSelinux }: NodeUsage,
    present: readonly LocalSetting[],
): string | undefined {
    if (features === undefined) return undefined;
    const supplied = present.flatMap((setting) => setting.features ?? []);
    if (hasSelinux && features.enablesSelinux && !supplied.some(({ enablesSelinux }) => enablesSelinux))
        return "it confines the pods with SELinux";
    // containerd's default configuration has the handler `runc`.
    const suppliedHandlers = ["runc", ...supplied.flatMap(({ handlers }) => handlers)];
    const lost = features.handlers.filter((handler) => !suppliedHandlers.includes(handler));
    const user = pods.find(
        (pod) => outlivesNode(pod) && lost.includes(runtimeHandlers.get(pod.runtimeClass ?? "") ?? ""),
    );
    return user && `pod ${qualifiedName(user)} uses its RuntimeClass ${user.runtimeClass ?? ""}`;
}
