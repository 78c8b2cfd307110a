/** A listening TCP socket. Its inode distinguishes it from an earlier socket on the same port. */
export interface Listener {
    readonly port: number;
    readonly inode: string;
}

export interface KubeletSighting {
    readonly listens: boolean;
    /** Of its Lease, by the host's clock. undefined if there is no Lease. */
    readonly renewTime: string | undefined;
}

/** What has been observed since k0s was last started on an existing node. */
export interface KubeletStart {
    /** A reading from a moment when no kubelet was running, if there was one. */
    readonly before?: { readonly renewTime: string | undefined; readonly listeners: readonly Listener[] } | undefined;
    /** Since k0s has responded, which it does only after the old kubelet has ended. */
    readonly sightings: readonly KubeletSighting[];
}
