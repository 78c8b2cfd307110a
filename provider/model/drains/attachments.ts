export interface VolumeAttachment {
    readonly name: string;
    readonly nodeName: string;
    readonly driver: string;
    /** undefined for a volume that is defined inline in a pod. */
    readonly persistentVolume: string | undefined;
    /** Why the driver's last attempt to detach or attach the volume failed. Not redacted. */
    readonly error?: string | undefined;
}
