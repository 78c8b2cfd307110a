/**
 * Keeps a node's removal from losing the only copy of an application's data (safety.md 38). A volume is "stranded" if
 * no remaining Node can use it, such as a local volume, or a zonal disk whose zone has no other Node.
 */
import type { Kube } from "../../adapters/kube";
import { RefusedError, nothingChangedNote } from "../../basics/errors";
import { shortList } from "../../basics/text";
import { protectsWorkloads } from "../../decide/workloads/recovery-rules";
import { areOtherReplicasReady } from "../../decide/workloads/recovery";
import { leavingNodeNames } from "../../decide/workloads/successors";
import {
    claimsOf,
    describeStrandedVolume,
    isLocalTo,
    matchesVolumeAffinity,
    type StrandedVolume,
    strandedVolumes,
    type VolumeFacts,
} from "../../decide/workloads/volumes";
import { findNodeByName } from "../../model/node-lookup";
import { type PersistentVolume, qualifiedName, workloadName, type WorkloadPod } from "../../model/workloads";
import type { HostOperation, Operation } from "../operation";
import { stage } from "../stage";
import { isRecoveryWaived, overrideCommand } from "./overrides";
import { WorkloadReader } from "./reader";

const STAGE = "checking persistent volumes";

/** The volumes that these pods use. */
export async function readPodVolumes(kube: Kube, pods: readonly WorkloadPod[]): Promise<PersistentVolume[]> {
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
    return (
        pod.writesHostPath ||
        (await readPodVolumes(kube, [pod])).some((volume) => isLocalTo(pod.nodeName ?? "", volume))
    );
}

export interface DescribedStrandedVolume extends StrandedVolume {
    readonly description: string;
}

export interface StrandedVolumeReport {
    readonly stranded: readonly DescribedStrandedVolume[];
    /** The names of other Nodes that are being removed and whose volumes would be stranded too. */
    readonly otherAffectedNodes: readonly string[];
}

/** Finds the volumes that removing this Node would strand, given that `leavingNodeNames` are being removed too. */
export async function findStrandedVolumes(
    kube: Kube,
    nodeName: string,
    leavingNodeNames: readonly string[] = [],
): Promise<StrandedVolumeReport> {
    const pinnedVolumes = (await kube.storage.volumes()).filter(
        ({ isHostPath, nodeSelectorTerms }) => isHostPath || nodeSelectorTerms.length > 0,
    );
    const nodes = pinnedVolumes.length === 0 ? [] : await kube.nodes();
    const node = findNodeByName(nodes, nodeName);
    if (node === undefined) return { stranded: [], otherAffectedNodes: [] };
    const pods = await kube.workloads.podsOn(nodeName);
    const podVolumes = await readPodVolumes(kube, pods);
    const volumesByName = new Map([...pinnedVolumes, ...podVolumes].map((volume) => [volume.name, volume]));
    const volumes = [...volumesByName.values()];
    const otherNodes = nodes.filter((candidate) => candidate !== node);
    const facts: VolumeFacts = {
        node,
        pods,
        volumes,
        remaining: otherNodes.filter(({ name }) => !leavingNodeNames.includes(name)),
    };
    const reader = new WorkloadReader(kube.workloads);
    const stranded = strandedVolumes(facts).map(async (volume) => {
        const workload = volume.pod && (await reader.workloadOf(volume.pod));
        return { ...volume, description: describeStrandedVolume(volume, nodeName, workload && workloadName(workload)) };
    });
    // Also find the claimed volumes that only the other leaving Nodes can use, so that one error can name all Nodes.
    const allStrandedVolumes = volumes.filter(
        (candidate) =>
            candidate.claim !== undefined &&
            !facts.remaining.some((otherNode) => matchesVolumeAffinity(otherNode, candidate)),
    );
    const otherAffectedNodes = otherNodes.filter((otherNode) =>
        allStrandedVolumes.some((volume) => matchesVolumeAffinity(otherNode, volume)),
    );
    return { stranded: await Promise.all(stranded), otherAffectedNodes: otherAffectedNodes.map(({ name }) => name) };
}

/** Refuses to replace a healthy node if that would strand a volume. Any other removal only warns about the volume. */
export const checkVolumes = stage(
    STAGE,
    ({ timeouts }) => timeouts.api,
    async (operation: Operation & Pick<HostOperation, "isDryRun">) => {
        const { cluster, handover, inputs, log, nodeName, progress } = operation;
        const report = await findStrandedVolumes(
            cluster.kube,
            nodeName,
            leavingNodeNames(operation.clusterFacts, inputs.owner, operation.departures()),
        );
        // `handover` says which nodes take over the workloads. With "delete-first", the new node joins only after this
        // removal. The new node may be in the right zone for a zonal disk, so only local volumes count as stranded.
        const stranded = report.stranded.filter(({ isLocal }) => isLocal || handover?.kind !== "delete-first");
        // `protectsWorkloads` is false for a broken node and in `pulumi destroy`. A "shrink" is a scale-down, in which
        // nothing replaces the node.
        const mustProtectData = protectsWorkloads(handover) && handover.kind !== "shrink" && inputs.drain.enabled;
        // The user waives the protection with `PULUMI_MKE_ACCEPT_DEGRADED` or an explicit `drain.onFailure:
        // "continue"`.
        if (mustProtectData && !isRecoveryWaived(operation))
            await requireVolumeLossAllowed(operation, { ...report, stranded });
        for (const { description } of stranded)
            log.warn(
                operation.isDryRun === true
                    ? dryRunStrandingWarning(description)
                    : `the removal strands data: ${description}`,
            );
        // Saved for the later check that the evicted workloads have recovered.
        progress.lostClaims = stranded.map(({ claim }) => claim);
    },
    { retriesApi: true },
);

/** The warning for a dry run. It says "unless" because a Node that has yet to join may be able to use the volume. */
export function dryRunStrandingWarning(description: string): string {
    return `a removal would strand data: ${description}; by default, a replacement is refused unless a new Node can use it`;
}

/**
 * Throws unless every stranded volume may be lost. A volume may be lost if it is local, `drain.deleteLocalData` is set,
 * and the workload's other replicas are Ready.
 */
async function requireVolumeLossAllowed(
    operation: Operation,
    { stranded, otherAffectedNodes }: StrandedVolumeReport,
): Promise<void> {
    const { cluster, handover, inputs, nodeName } = operation;
    const refusalError = (reasons: readonly string[], advice: string): RefusedError => {
        const otherNodesText = otherAffectedNodes.length === 0 ? "" : ` and of ${shortList(otherAffectedNodes)}`;
        const override = `To give up the volumes of ${nodeName}${otherNodesText}, run ${overrideCommand(operation, [nodeName, ...otherAffectedNodes])}.`;
        return new RefusedError({
            stage: STAGE,
            host: inputs.host,
            topic: "workloads",
            what: `it stays in the cluster, because ${shortList(reasons, undefined, "; ")}`,
            advice: [nothingChangedNote(operation.wasAlreadyChanged), advice, override],
        });
    };
    const protectedVolumes = stranded.filter(({ isLocal }) => !isLocal || inputs.drain.deleteLocalData !== true);
    const unreplicated = await findUnreplicatedVolumes(cluster.kube, stranded);
    if (protectedVolumes.length > 0) {
        // The user can set `drain.deleteLocalData` only if the program still declares the node or its component.
        const canResynchronise = handover?.isStillDeclared === true && unreplicated.length === 0;
        throw refusalError(
            protectedVolumes.map(({ description }) => description),
            dataPreservationAdvice(protectedVolumes, canResynchronise),
        );
    }
    if (unreplicated.length === 0) return;
    throw refusalError(
        unreplicated.map(({ description }) => `${description}, and its peers are missing or not Ready`),
        "`drain.deleteLocalData` requires replicas on other nodes. If one has lost its Node, delete its claim and its pod, and run " +
            "`pulumi up` again once it has resynchronised.",
    );
}

/**
 * Suggests `drain.deleteLocalData` only if that setting would permit the removal. The setting does not help with a
 * zonal volume or a single replica.
 */
function dataPreservationAdvice(volumes: readonly DescribedStrandedVolume[], canResynchronise: boolean): string {
    if (volumes.every(({ isLocal }) => !isLocal))
        return "Add a node that the volume can attach to, or revert the change.";
    if (volumes.some(({ isLocal }) => !isLocal))
        return "Move the local data, delete its claim and add a node that the other volumes can attach to, or revert the change.";
    const resynchroniseHint = " If the application resynchronises from its peers, set `drain.deleteLocalData: true`.";
    return `Move the data and delete the claim, or revert the change.${canResynchronise ? resynchroniseHint : ""}`;
}

/** The volumes whose data no other replica could restore. */
async function findUnreplicatedVolumes(
    { workloads }: Kube,
    stranded: readonly DescribedStrandedVolume[],
): Promise<DescribedStrandedVolume[]> {
    const reader = new WorkloadReader(workloads);
    const lostClaims = stranded.map(({ claim }) => claim);
    const checks = stranded.map(async (volume) => {
        const [namespace = ""] = volume.claim.split("/");
        // An interrupted drain may already have evicted the volume's pod. In that case, search the claim's namespace.
        const pods = volume.pod ? [volume.pod] : await workloads.podsInNamespace(namespace, []);
        const consumers = await reader.observeWorkloadsOf(pods.filter((pod) => claimsOf(pod).includes(volume.claim)));
        return consumers.some((workload) => areOtherReplicasReady(workload, lostClaims)) ? [] : [volume];
    });
    return (await Promise.all(checks)).flat();
}
