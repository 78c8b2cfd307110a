/** The PersistentVolumes that each kind of provisioner creates. */
import type { KubeObject } from "../model/store";
import { type AppOptions, HOSTNAME, ZONE } from "./manifests";

export const TOPOLVM_FINALIZER = "topolvm.io/node";

/** The properties of the volumes that one provisioner creates. */
export interface VolumeKind {
    /** The Node label that the volume's affinity requires. */
    readonly key?: string;
    /** The name of the CSI driver. Without a driver, the volume has the type `local`. */
    readonly driver?: string;
    /** Whether the data is on the disk of a single Node. */
    readonly isLocal: boolean;
    /** Returns the value to which the driver sets the label `key` on a Node. */
    readonly labelOf?: (nodeName: string) => string;
}

const KINDS: Readonly<Record<NonNullable<AppOptions["volume"]>, VolumeKind | undefined>> = {
    local: { key: HOSTNAME, isLocal: true },
    localByName: { key: HOSTNAME, isLocal: true },
    localCsi: {
        key: "openebs.io/nodeid",
        driver: "zfs.csi.openebs.io",
        isLocal: true,
        labelOf: (name) => `disks-${name}`,
    },
    topolvm: { key: "topology.topolvm.io/node", driver: "topolvm.io", isLocal: true, labelOf: (name) => name },
    ephemeral: { key: HOSTNAME, isLocal: true },
    zonal: { key: ZONE, driver: "ebs.csi.aws.com", isLocal: false },
    network: { driver: "nfs.csi.k8s.io", isLocal: false },
    hostPath: undefined,
};

/** Returns undefined if the application has no claims. */
export function volumeKindOf({ volume }: AppOptions): VolumeKind | undefined {
    return volume && KINDS[volume];
}

/** Builds the spec of a claim's PersistentVolume. `affinity` has at most one label. */
export function volumeSpec(
    options: AppOptions,
    { metadata: { name, namespace, uid } }: KubeObject,
    affinity: Readonly<Record<string, string>>,
): Record<string, unknown> {
    const driver = volumeKindOf(options)?.driver;
    const nodeSelectorTerms = Object.entries(affinity).map(([key, value]) =>
        options.volume === "localByName"
            ? { matchFields: [{ key: "metadata.name", operator: "In", values: [value] }] }
            : { matchExpressions: [{ key, operator: "In", values: [value] }] },
    );
    return {
        accessModes: ["ReadWriteOnce"],
        claimRef: { kind: "PersistentVolumeClaim", name, namespace, uid },
        persistentVolumeReclaimPolicy: options.reclaimPolicy ?? "Delete",
        ...(driver === undefined ? { local: { path: `/mnt/${name}` } } : { csi: { driver, volumeHandle: name } }),
        ...(nodeSelectorTerms.length > 0 && { nodeAffinity: { required: { nodeSelectorTerms } } }),
    };
}
