/** Readable only by root, because a drop-in may contain a registry's password. */
export const SAVED_DROP_INS_PATH = "/etc/pulumi-mke/drop-ins.json";

/** A containerd drop-in as it was when the CRI plugin last worked. The host keeps it until the new one has been checked. */
export interface SavedDropIn {
    readonly path: string;
    /** Absent if the file did not exist. */
    readonly base64?: string | undefined;
    readonly mode: number;
    readonly user: string;
    readonly group: string;
    readonly isManaged: boolean;
    readonly markerEntry?: string | undefined;
}
