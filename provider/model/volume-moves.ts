/** The move of local volumes to another Node (`volumes: "move"` in `drain.rules`). */
import type { RawObject } from "./raw-object";
import type { ObjectName, ReplicaClaim } from "./workloads";

/** On a PersistentVolume; see `PersistentVolume.movedFrom`. */
export const MOVED_FROM_ANNOTATION = "pulumi-mke/moved-from";

export interface VolumeDirectory {
    readonly path: string;
    readonly claimUid: string;
}

/** `copy`: a partial or stale copy of the same volume. `mounts`: file systems are mounted below the directory. */
export const DIRECTORY_CONTENTS = ["missing", "empty", "copy", "data", "mounts", "not-a-directory"] as const;

/** For a missing directory, the file system is that of its nearest existing parent. */
export interface DirectoryFacts {
    readonly content: (typeof DIRECTORY_CONTENTS)[number];
    readonly usedBytes: number;
    readonly fileSystem: string;
    readonly device: string;
    readonly freeBytes: number;
    readonly totalBytes: number;
    /** The file system also holds /var/lib. */
    readonly isSystemDisk: boolean;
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
