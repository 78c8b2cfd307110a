import type { HostMarker, OperationRecord } from "../host";
import type { SecretSample } from "../recovery/restore";
import type { KeyChange } from "./key-change";

/** Readable only by root. It is separate from the marker, which every probe transfers, and which has no variables. */
export const RESTORE_POINT_PATH = "/etc/pulumi-mke/restore-point.json";

/** All that is needed to undo a controller's change over SSH. It stays on the host until the change is verified (safety.md 39). */
export interface RestorePoint {
    readonly host: string;
    /** The changed settings and files, each with the origin of its new value. */
    readonly changes: readonly { readonly name: string; readonly isRepair: boolean }[];
    /** Identifies the inputs that the change applies. */
    readonly inputsHash: string;
    /** k0s.yaml, the service and its environment. Absent if the change restarts nothing. */
    readonly settings?: readonly { readonly path: string; readonly content: string | undefined }[];
    /** During an upgrade: the `settings` to restore instead while the host has the binary of this version. */
    readonly previous?: { readonly version: string } & Required<Pick<RestorePoint, "settings">>;
    readonly files: readonly SavedFile[];
    /** What the change writes to those paths: one entry for each attempt. Absent in a file of version 0.13.0. */
    readonly written?: readonly FileChecksum[];
    readonly marker: Pick<HostMarker, "applied" | "flags" | "environment">;
    /** The addresses of the other etcd members. */
    readonly peers: readonly string[];
    /** The test write failed like this before the change, for example because of an admission policy, or was slow. */
    readonly tolerated?: WriteFailureKind;
    /** Secrets that the controller could read before the change. Absent without encryption. */
    readonly secrets?: readonly SecretSample[];
    readonly keyChange?: KeyChange;
    readonly hadSpaceAlarm: boolean;
    readonly databaseBytes: number;
    /** The controllers on which the same run has already changed one of these settings. */
    readonly earlierChanges?: readonly FinishedChange[];
}

/** A controller discards its restore point once it has passed its checks, so the next controllers keep a copy. */
export interface FinishedChange {
    readonly point: RestorePoint;
    /** The marker's entry after the change. Another value shows that the controller has changed again. */
    readonly applied: HostMarker["applied"];
    /** For the marker, so that the next update knows of the rollback. */
    readonly record: OperationRecord;
}

/** The earlier state of an entry of `files`. */
export interface SavedFile {
    readonly path: string;
    readonly base64: string;
    readonly mode: number;
    readonly user: string;
    readonly group: string;
    readonly markerEntry: string;
}

/** `down`: the server does not respond, or is too busy. `api-unreadable`: it cannot read one of the point's `secrets`. */
export type WriteFailureKind = "etcd-down" | "etcd-rejects" | "api-down" | "api-rejects" | "api-unreadable";

export interface FileChecksum {
    readonly path: string;
    /** Absent if the file does not exist. */
    readonly sha256?: string | undefined;
}
