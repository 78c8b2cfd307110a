/**
 * Keeps a node's removal from losing the only copy of an application's data (safety.md 38). A volume is "stranded" if
 * no remaining Node can use it, such as a local volume, or a zonal disk whose zone has no other Node.
 */
import type { Kube } from "../../adapters/kube";
import { RefusedError, unchanged } from "../../basics/errors";
import { shortList } from "../../basics/text";
import { protectsWorkloads } from "../../decide/workloads/outcomes";
import { hasCompletePeers } from "../../decide/workloads/recovery";
import { leavingNames } from "../../decide/workloads/successors";
import {
    claimsOf,
    describeStranded,
    isLocalTo,
    isPinnedTo,
    type StrandedVolume,
    strandedVolumes,
    type VolumeFacts,
} from "../../decide/workloads/volumes";
import { nodeNamed } from "../../model/named";
import { type PersistentVolume, qualifiedName, workloadName, type WorkloadPod } from "../../model/workloads";
import type { HostOperation, Operation } from "../operation";
import { stage } from "../stage";
import { isWaived, overrideCommand } from "./overrides";
import { WorkloadReader } from "./reader";

const STAGE = "checking persistent volumes";

/** The volumes that these pods use. */
export async function volumesOf(kube: Kube, pods: readonly WorkloadPod[]): Promise<PersistentVolume[]> {
    const reads = pods.flatMap(({ namespace, claims }) =>
        claims.map(async (claim) => {
            const name = await kube.storage.volumeOfClaim(namespace, claim);
            const volume = name === undefined ? undefined : await kube.storage.volume(name);
            return volume === undefined ? [] : [{ ...volume, claim: qualifiedName({ namespace, name: claim }) }];
        }),
    );
    return (await Promise.all(reads)).flat();
}

/** True if the pod keeps data on its node, in a `hostPath` or local volume, as Longhorn's and Rook's pods do. */
export async function hasLocalData(kube: Kube, pod: WorkloadPod): Promise<boolean> {
    return pod.writesHostPath || (await volumesOf(kube, [pod])).some((volume) => isLocalTo(pod.nodeName ?? "", volume));
}

export interface Stranded extends StrandedVolume {
    readonly what: string;
}

export interface Stranding {
    readonly stranded: readonly Stranded[];
    /** The names of other Nodes that are being removed and whose volumes would be stranded too. */
    readonly alsoOn: readonly string[];
}

/** Finds the volumes that removing this Node would strand. `leaving`: the other Nodes that are being removed. */
export async function findStranded(kube: Kube, nodeName: string, leaving: readonly string[] = []): Promise<Stranding> {
    const pinned = (await kube.storage.volumes()).filter(
        ({ isHostPath, nodeTerms }) => isHostPath || nodeTerms.length > 0,
    );
    const nodes = pinned.length === 0 ? [] : await kube.nodes();
    const node = nodeNamed(nodes, nodeName);
    if (node === undefined) return { stranded: [], alsoOn: [] };
    const pods = await kube.workloads.podsOn(nodeName);
    const volumes = [...new Map([...pinned, ...(await volumesOf(kube, pods))].map((one) => [one.name, one])).values()];
    const others = nodes.filter((one) => one !== node);
    const facts: VolumeFacts = { node, pods, volumes, remaining: others.filter(({ name }) => !leaving.includes(name)) };
    const reader = new WorkloadReader(kube.workloads);
    const stranded = strandedVolumes(facts).map(async (volume) => {
        const workload = volume.pod && (await reader.workloadOf(volume.pod));
        return { ...volume, what: describeStranded(volume, nodeName, workload && workloadName(workload)) };
    });
    const orphans = volumes.filter(
        (one) => one.claim !== undefined && !facts.remaining.some((other) => isPinnedTo(other, one)),
    );
    const alsoOn = others.filter((other) => orphans.some((volume) => isPinnedTo(other, volume)));
    return { stranded: await Promise.all(stranded), alsoOn: alsoOn.map(({ name }) => name) };
}

/** Refuses a replacement that would strand a volume. Any other removal names the volume in a warning. */
export const checkVolumes = stage(
    STAGE,
    ({ timeouts }) => timeouts.api,
    async (operation: Operation & Pick<HostOperation, "isDryRun">) => {
        const { cluster, handover, inputs, log, nodeName, progress } = operation;
        const found = await findStranded(
            cluster.kube,
            nodeName,
            leavingNames(operation.clusterFacts, inputs.owner, operation.departures()),
        );
        // If the replacement joins only after this removal, its zone is unknown, so only local volumes count.
        const stranded = found.stranded.filter(({ isLocal }) => isLocal || handover?.kind !== "delete-first");
        // `handover` says which nodes take over the workloads. In a "shrink", nothing replaces the node.
        const isGuarded = protectsWorkloads(handover) && handover.kind !== "shrink" && inputs.drain.enabled;
        if (isGuarded && !isWaived(operation)) await requirePermission(operation, { ...found, stranded });
        for (const { what } of stranded)
            log.warn(operation.isDryRun === true ? wouldStrand(what) : `the removal strands data: ${what}`);
        progress.lostClaims = stranded.map(({ claim }) => claim);
    },
    { retriesApi: true },
);

/** The warning for a dry run. It is conditional because a Node that has yet to join may be able to use the volume. */
export function wouldStrand(what: string): string {
    return `a removal would strand data: ${what}; by default, a replacement is refused unless a new Node can use it`;
}

async function requirePermission(operation: Operation, { stranded, alsoOn }: Stranding): Promise<void> {
    const { cluster, handover, inputs, nodeName } = operation;
    const refuse = (what: readonly string[], advice: string): never => {
        const others = alsoOn.length === 0 ? "" : ` and of ${shortList(alsoOn)}`;
        const override = `To give up the volumes of ${nodeName}${others}, run ${overrideCommand(operation, [nodeName, ...alsoOn])}.`;
        throw new RefusedError({
            ...{ stage: STAGE, host: inputs.host, topic: "workloads" },
            what: `it stays in the cluster, because ${shortList(what, undefined, "; ")}`,
            advice: [unchanged(operation.wasAlreadyChanged), advice, override],
        });
    };
    const forbidden = stranded.filter(({ isLocal }) => !isLocal || inputs.drain.deleteLocalData !== true);
    const unreplicated = await withoutPeers(cluster.kube, stranded);
    if (forbidden.length > 0)
        refuse(
            forbidden.map(({ what }) => what),
            howToKeep(forbidden, handover?.isConfigurable === true && unreplicated.length === 0),
        );
    if (unreplicated.length === 0) return;
    refuse(
        unreplicated.map(({ what }) => `${what}, and its peers are missing or not Ready`),
        "`drain.deleteLocalData` requires replicas on other nodes. If one has lost its Node, delete its claim and its pod, and run " +
            "`pulumi up` again once it has resynchronised.",
    );
}

/**
 * `drain.deleteLocalData` is advised only if it would permit the removal, which it does not for a zonal volume or a
 * single replica.
 */
function howToKeep(volumes: readonly Stranded[], canResynchronise: boolean): string {
    if (volumes.every(({ isLocal }) => !isLocal))
        return "Add a node that the volume can attach to, or revert the change.";
    if (volumes.some(({ isLocal }) => !isLocal))
        return "Move the local data, delete its claim and add a node that the other volumes can attach to, or revert the change.";
    const resynchronise = " If the application resynchronises from its peers, set `drain.deleteLocalData: true`.";
    return `Move the data and delete the claim, or revert the change.${canResynchronise ? resynchronise : ""}`;
}

/**
 * The volumes whose data no other replica could restore. A volume's pod is searched for in its namespace if an
 * interrupted drain has already evicted it.
 */
async function withoutPeers({ workloads }: Kube, stranded: readonly Stranded[]): Promise<Stranded[]> {
    const [reader, lost] = [new WorkloadReader(workloads), stranded.map(({ claim }) => claim)];
    const checks = stranded.map(async (volume) => {
        const [namespace = ""] = volume.claim.split("/");
        const pods = volume.pod ? [volume.pod] : await workloads.podsIn(namespace, []);
        const users = await reader.count(pods.filter((pod) => claimsOf(pod).includes(volume.claim)));
        return users.some((workload) => hasCompletePeers(workload, lost)) ? [] : [volume];
    });
    return (await Promise.all(checks)).flat();
}
