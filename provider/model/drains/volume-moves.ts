/** The move of local volumes to another Node (`volumes: "move"` in `drain.rules`). */
import type { RawObject } from "../raw-object";
import type { ObjectName, ReplicaClaim, WorkloadPod } from "./workloads";

/** On a PersistentVolume; see `PersistentVolume.movedFrom`. */
export const MOVED_FROM_ANNOTATION = "pulumi-mke/moved-from";
/** On a PersistentVolume with the reclaim policy `Retain`: the UID of the claim that a rule deletes. */
export const GIVEN_UP_ANNOTATION = "pulumi-mke/given-up";

export const PROVISIONED_BY_ANNOTATION = "pv.kubernetes.io/provisioned-by";
/** sig-storage-local-static-provisioner appends its Node's name, and by default the Node's UID. */
export const STATIC_PROVISIONER_PREFIX = "local-volume-provisioner-";

/** As `stat -f` names them. FUSE is missing, because it can be either. */
export const NETWORK_FILE_SYSTEMS = ["nfs", "cifs", "smb", "smb2", "ceph", "lustre", "gpfs", "fhgfs", "panfs"];

export interface VolumeDirectory {
    readonly path: string;
    readonly claimUid: string;
}

/** `copy`: a partial or stale copy of the same volume. `mounts`: file systems are mounted below the directory. */
export const DIRECTORY_CONTENTS = ["missing", "empty", "copy", "data", "mounts", "not-a-directory"] as const;

/** `used` is the directory's; the others are its file system's. */
export interface Usage {
    readonly used: number;
    readonly free: number;
    readonly total: number;
}

/** The kubelet evicts pods if less than `amount` is free. */
export interface EvictionThreshold {
    /** For example `nodefs.available<10%`. */
    readonly text: string;
    readonly unit: "bytes" | "inodes";
    readonly amount: number;
    /** `amount` is a fraction of the total. */
    readonly isShare: boolean;
}

/** For a missing directory, the file system is that of its nearest existing parent. */
export interface DirectoryFacts {
    readonly content: (typeof DIRECTORY_CONTENTS)[number];
    readonly bytes: Usage;
    readonly inodes: Usage;
    readonly fileSystem: string;
    readonly device: string;
    readonly mountPoint: string;
    readonly isMountPoint: boolean;
    readonly isReadOnly: boolean;
    /** A mount point in /etc/fstab that would cover the directory, and is not mounted. */
    readonly missingMount: string | undefined;
    /** Those that apply to this file system. */
    readonly thresholds: readonly EvictionThreshold[];
    /** A program that a move requires, and the host lacks. */
    readonly missingTool: string | undefined;
}

export interface MovingVolume extends VolumeDirectory {
    readonly name: string;
    readonly claim: ObjectName;
    readonly bytes: number;
}

/** Volumes that must stay on one Node, because pods use them together. */
export interface PlannedMove {
    readonly source: string;
    readonly target: string;
    readonly volumes: readonly MovingVolume[];
    readonly claims: readonly ReplicaClaim[];
    /** The pods that used the volumes when the move was planned. */
    readonly users: readonly WorkloadPod[];
}

export interface FinishedMove extends PlannedMove {
    /** When its pods were evicted, by the API server's clock. Undefined if none of them was Ready. */
    readonly evictedAt: number | undefined;
}

export type MoveSide = "source" | "target";

/** A PersistentVolume's manifest for each of the two Nodes. */
export type SavedVolume = MovingVolume & Readonly<Record<MoveSide, RawObject>>;

/** Stored in the cluster from before the first copy until the move is finished or undone. */
export interface MoveRecord extends Pick<PlannedMove, "source" | "target"> {
    /**
     * - `copying`: the PersistentVolumes are unchanged.
     * - `switching`: the copy is verified. It can have been used only if a PersistentVolume points at it.
     * - `returning`: the copy may have been used, and the PersistentVolumes are being deleted to check that.
     * - `moved`: the source is stale.
     */
    readonly phase: "copying" | "switching" | "returning" | "moved";
    readonly volumes: readonly SavedVolume[];
}
