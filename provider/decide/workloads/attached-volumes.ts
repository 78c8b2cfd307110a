import { adviceToPaste, formatMessage } from "../../basics/message";
import { sha256Hex } from "../../basics/hash";
import type { NodeObject } from "../../model/cluster";

export interface AttachedVolume {
    /** The PersistentVolume if it is known, otherwise the name in the Node's status. */
    readonly name: string;
    /** Its VolumeAttachment; only CSI volumes have one. */
    readonly attachment?: string;
}

/**
 * Merges the two records of a Node's volumes. Both are needed: a volume leaves the Node's status before its detach
 * starts, and its VolumeAttachment is deleted only when the detach has finished.
 */
export function attachedVolumes(
    { name: nodeName, volumesAttached = [] }: Pick<NodeObject, "name" | "volumesAttached">,
    attachments: readonly { readonly name: string; readonly persistentVolume: string | undefined }[],
): AttachedVolume[] {
    const hasAttachment = (volume: string): boolean => {
        const expected = attachmentName(volume, nodeName);
        return attachments.some(({ name }) => name === expected);
    };
    return [
        ...attachments.map(({ name, persistentVolume }) => ({ name: persistentVolume ?? name, attachment: name })),
        ...volumesAttached.filter((volume) => !hasAttachment(volume)).map((name) => ({ name })),
    ];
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
    const attachments = volumes.flatMap(({ attachment }) => attachment ?? []);
    const condition = "Once the machine is known to be powered off or reset";
    return formatMessage({
        what: `volumes are still attached to Node ${nodeName}`,
        evidence: [
            volumes.map(({ name }) => name).join(", "),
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
