import { adviceToPaste, formatMessage } from "../../basics/message";
import { sha256Hex } from "../../basics/hash";
import { formatList } from "../../basics/text";
import type { NodeObject } from "../../model/cluster";
import type { VolumeAttachment } from "../../model/drains/attachments";
import { type ObservedWorkload, type PersistentVolume, qualifiedName } from "../../model/drains/workloads";
import { claimsOf } from "./volumes";

/** The parts of a driver's name that do not tell it from another. */
const COMMON_WORDS = ["csi", "com", "io", "k8s", "net", "org", "driver", "storage"];

export interface AttachedVolume {
    /** The PersistentVolume if it is known, otherwise the name in the Node's status. */
    readonly name: string;
    /** Its VolumeAttachment; only CSI volumes have one. */
    readonly attachment?: VolumeAttachment;
}

/**
 * Merges the two records of a Node's volumes. Both are needed: a volume leaves the Node's status before its detach
 * starts, and its VolumeAttachment is deleted only when the detach has finished. An attachment whose PersistentVolume
 * no longer exists is omitted: no pod can use it, and no driver can detach it.
 */
export function attachedVolumes(
    { name: nodeName, volumesAttached = [] }: Pick<NodeObject, "name" | "volumesAttached">,
    attachments: readonly VolumeAttachment[],
    volumes: readonly PersistentVolume[],
): AttachedVolume[] {
    const hasAttachment = (volume: string): boolean => {
        const expected = attachmentName(volume, nodeName);
        return attachments.some(({ name }) => name === expected);
    };
    return [
        ...attachments
            .filter(
                ({ persistentVolume }) => !persistentVolume || volumes.some(({ name }) => name === persistentVolume),
            )
            .map((attachment) => ({ name: attachment.persistentVolume ?? attachment.name, attachment })),
        ...volumesAttached.filter((volume) => !hasAttachment(volume)).map((name) => ({ name })),
    ];
}

/** The attachments with an error that hold up this Node's drain, or a pod of its workloads that is not Ready. */
export function selectFailedAttachments(
    attachments: readonly VolumeAttachment[],
    volumes: readonly PersistentVolume[],
    { nodeName, workloads }: { readonly nodeName: string; readonly workloads: readonly ObservedWorkload[] },
): VolumeAttachment[] {
    const claims = workloads.flatMap(({ pods }) => pods.filter(({ state }) => state === "starting").flatMap(claimsOf));
    return attachments.filter((attachment) => {
        const volume = attachment.error && volumes.find(({ name }) => name === attachment.persistentVolume);
        return volume && (attachment.nodeName === nodeName || claims.includes(volume.claim ?? ""));
    });
}

/** No object links a driver to its controller, so names decide: `ebs-csi-controller` serves `ebs.csi.aws.com`. */
export function isControllerOf(workload: ObservedWorkload, { driver }: VolumeAttachment): boolean {
    // A storage server may have a similar name.
    if (workload.pods.some(({ claims }) => claims.length > 0)) return false;
    const name = qualifiedName(workload);
    const isCsi = [name, ...Object.values(workload.podLabels ?? {})].some((text) => text.includes("csi"));
    return isCsi && driver.split(/[.-]/).some((word) => !COMMON_WORDS.includes(word) && name.includes(word));
}

/** Not redacted. */
export function describeAttachmentError({ persistentVolume, name, nodeName, error = "" }: VolumeAttachment): string {
    return `VolumeAttachment of ${persistentVolume ?? name} on ${nodeName} reports: ${error}`;
}

/** The name that Kubernetes gives the VolumeAttachment of `kubernetes.io/csi/DRIVER^HANDLE`. */
function attachmentName(volume: string, nodeName: string): string | undefined {
    const [, driver, handle] = /^kubernetes\.io\/csi\/([^^]+)\^(.+)$/.exec(volume) ?? [];
    if (driver === undefined || handle === undefined) return undefined;
    return `csi-${sha256Hex(`${handle}${driver}${nodeName}`)}`;
}

/**
 * Warns about volumes that are still attached to a Node that is being deleted. It cannot recommend the out-of-service
 * taint, which requires the Node to exist.
 */
export function describeStillAttached(nodeName: string, volumes: readonly AttachedVolume[]): string {
    const attachments = volumes.flatMap(({ attachment }) => attachment?.name ?? []);
    const condition = "Once the machine is known to be powered off or reset";
    return formatMessage({
        what: `volumes are still attached to Node ${nodeName}`,
        evidence: [
            formatList(volumes.map(({ name }) => name)),
            "pulumi-mke does not force a detach, because the machine may still be writing.",
        ],
        advice: [
            attachments.length > 0
                ? adviceToPaste(`${condition}, run:`, `kubectl delete volumeattachment ${attachments.join(" ")}`)
                : undefined,
            attachments.length < volumes.length
                ? `${condition}, detach volumes without a VolumeAttachment in the storage system.`
                : undefined,
        ],
    });
}
