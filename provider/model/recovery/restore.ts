import type { HostFacts } from "../host";
import type { StoredFile } from "./backups";
import { compareMachineIds } from "../membership/machine-id";

/** The CLI's passphrase comes from the environment, because every local user can read a command line. */
export const PASSPHRASE_ENV_VAR = "PULUMI_MKE_BACKUP_PASSPHRASE";

/**
 * A host's marker normally names the resource that owns it. During a restore it has this placeholder, and no resource
 * may claim the host.
 */
export const RESTORING_OWNER = "pulumi-mke/restore/unfinished/controller";
/** The placeholder owner after the restore has finished. The first resource that lists the host takes it over. */
export const RESTORED_OWNER = "pulumi-mke/restore/finished/controller";

/** On the restored controller's EtcdMember: the addresses of the nodes that were declared gone, separated by commas. */
export const LOST_IN_RESTORE_ANNOTATION = "pulumi-mke/lost-in-restore";

/**
 * Marks the Node of a worker that a restore could not reach. The value is the time of the kubelet's last heartbeat, and
 * the annotation is ignored once there is a newer heartbeat.
 */
export const MISSED_RESTORE_ANNOTATION = "pulumi-mke/missed-restore";

/**
 * Lets restores detect each other. A restore writes the empty file `<cluster ID>/<address>` to this directory on every
 * surviving host, where `<address>` is that of the controller being restored.
 */
export const RESTORE_CLAIMS_DIRECTORY = "/var/lib/pulumi-mke/restores";

/** `pulumi-mke/manifest.json` in an archive. */
export interface BackupManifest {
    readonly version: 1;
    readonly clusterId: string;
    readonly caFingerprint: string;
    readonly k0sVersion: string;
}

/** What an archive reveals about its cluster. */
export interface BackupFacts {
    /** Identifies the snapshot, so that only a restore of the same one is resumed. */
    readonly id: string;
    /** etcd's revision in the snapshot. */
    readonly revision: bigint;
    /** Milliseconds since 1970. */
    readonly takenAt: number;
    readonly clusterId: string;
    readonly caFingerprint: string;
    /** undefined for an archive without a manifest, unless the snapshot shows exactly one version. */
    readonly k0sVersion: string | undefined;
    readonly members: readonly BackedUpMember[];
    readonly nodeNames: readonly string[];
    /** One sample Secret for each encryption key that is in use. */
    readonly secrets: readonly SecretSample[];
    /** Sizes in bytes of the etcd snapshot, the image bundles and (estimated) the compressed archive to upload. */
    readonly sizes: Readonly<Record<"database" | "bundles" | "upload", number>>;
    /** True if the cluster ran MKE. */
    readonly mke: boolean;
    /** The image bundles that the archive lists instead of containing them. */
    readonly omittedBundles: readonly StoredFile[];
}

/** The settings of the restored cluster: those of the backup, overridden by the inputs. */
export interface RestoredSettings {
    /** The restored controller's k0s.yaml, parsed. */
    readonly config: unknown;
    /** How workers reach the API: through an external address, a node-local load balancer, or a controller directly. */
    readonly apiAccess: "external" | "node-local" | "controllers";
    /** Host of `spec.api.externalAddress`. */
    readonly externalHost: string | undefined;
    /** The value of `externalHost` in the backup, which the workers still use. */
    readonly formerExternalHost: string | undefined;
}

export interface SecretSample {
    readonly namespace: string;
    readonly name: string;
    /** `<provider>:<key name>`, or `identity`. */
    readonly key: string;
}

export interface BackedUpMember {
    /** Hexadecimal. */
    readonly id: string;
    readonly name: string;
    readonly address: string;
}

/** True for a controller that `pulumi-mke restore` has set up for this cluster, and that no resource owns yet. */
export function isRestoredController({ marker, machineId }: HostFacts, clusterId: string): boolean {
    return (
        marker?.owner === RESTORED_OWNER &&
        compareMachineIds(marker.machineId, machineId) !== "other" &&
        marker.clusterId === clusterId
    );
}
