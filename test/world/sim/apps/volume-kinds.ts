/** The PersistentVolumes that each kind of provisioner creates. */
import type { KubeObject } from "../model/store";
import { directoryOf } from "./contents";
import { type AppOptions, HOSTNAME, type Labels, ZONE } from "./manifests";

export const STORAGE_CLASS = "simulated";
export const TOPOLVM_FINALIZER = "topolvm.io/node";

/** The properties of the volumes that one provisioner creates. */
export interface VolumeKind {
    /** The Node label that the volume's affinity requires. */
    readonly topologyKey?: string;
    /** The name of the CSI driver. Without a driver, the volume has the type `local`. */
    readonly driver?: string;
    /** Whether the data is on the disk of a single Node. */
    readonly isLocal: boolean;
    /** Returns the value to which the driver sets the label `topologyKey` on a Node. */
    readonly labelValueFor?: (nodeName: string) => string;
}

const KINDS: Readonly<Record<NonNullable<AppOptions["volume"]>, VolumeKind | undefined>> = {
    local: { topologyKey: HOSTNAME, isLocal: true },
    localByName: { topologyKey: HOSTNAME, isLocal: true },
    localCsi: {
        topologyKey: "openebs.io/nodeid",
        driver: "zfs.csi.openebs.io",
        isLocal: true,
        labelValueFor: (name) => `disks-${name}`,
    },
    topolvm: {
        topologyKey: "topology.topolvm.io/node",
        driver: "topolvm.io",
        isLocal: true,
        labelValueFor: (name) => name,
    },
    ephemeral: { topologyKey: HOSTNAME, isLocal: true },
    zonal: { topologyKey: ZONE, driver: "ebs.csi.aws.com", isLocal: false },
    network: { driver: "nfs.csi.k8s.io", isLocal: false },
    hostPath: undefined,
};

/** Returns undefined if the application has no claims. */
export function volumeKindOf({ volume }: AppOptions): VolumeKind | undefined {
    return volume && KINDS[volume];
}

/** Builds the spec of a claim's PersistentVolume. `affinity` has at most one label. */
export function volumeSpec(options: AppOptions, claim: KubeObject, affinity: Labels): Record<string, unknown> {
    const { name, namespace, uid } = claim.metadata;
    const driver = volumeKindOf(options)?.driver;
    const nodeSelectorTerms = Object.entries(affinity).map(([key, value]) =>
        options.volume === "localByName"
            ? { matchFields: [{ key: "metadata.name", operator: "In", values: [value] }] }
            : { matchExpressions: [{ key, operator: "In", values: [value] }] },
    );
    const source =
        driver === undefined ? { local: { path: directoryOf(name) } } : { csi: { driver, volumeHandle: name } };
    return {
        accessModes: ["ReadWriteOnce"],
        storageClassName: STORAGE_CLASS,
        claimRef: { kind: "PersistentVolumeClaim", name, namespace, uid },
        persistentVolumeReclaimPolicy: options.reclaimPolicy ?? "Delete",
        ...source,
        ...(nodeSelectorTerms.length > 0 && { nodeAffinity: { required: { nodeSelectorTerms } } }),
    };
}
