/** A listening TCP socket. Its inode distinguishes it from an earlier socket on the same port. */
export interface Listener {
    readonly port: number;
    readonly inode: string;
}

export interface KubeletObservation {
    readonly isListening: boolean;
    /** The `renewTime` of the kubelet's Lease, by the host's clock. Undefined if there is no Lease. */
    readonly renewTime: string | undefined;
}

/** Observations that distinguish a restarted kubelet from its predecessor, collected since k0s was last started. */
export interface KubeletStartEvidence {
    /** The Lease and the listening sockets at a moment when no kubelet was running, if such a moment was observed. */
    readonly whileStopped?:
        { readonly renewTime: string | undefined; readonly listeners: readonly Listener[] } | undefined;
    /** Observations made after k0s began to respond, by which time the old kubelet has exited. */
    readonly observations: readonly KubeletObservation[];
}
