/** A listening TCP socket on the host. The inode distinguishes this socket from an earlier one on the same port. */
export interface Listener {
    readonly port: number;
    readonly inode: string;
}

export interface KubeletObservation {
    /** Whether the host has a listening socket on the kubelet's port. */
    readonly isListening: boolean;
    /** The `renewTime` of the kubelet's Lease, by the host's clock. Undefined if there is no Lease. */
    readonly renewTime: string | undefined;
}

/**
 * Right after k0s restarts, a Node may still show the Ready status that the old kubelet posted. To tell when the new
 * kubelet has taken over, the provider watches the kubelet's port and counts the renewals of its Lease. This type holds
 * what was observed for the latest start of k0s.
 */
export interface KubeletStartEvidence {
    /**
     * The state at a moment when no kubelet was running; undefined if no such moment was observed. Any later
     * `renewTime` must come from the new kubelet. `listeners` serves to tell the old node-local load balancer's sockets
     * from those of its replacement.
     */
    readonly whileStopped?:
        { readonly renewTime: string | undefined; readonly listeners: readonly Listener[] } | undefined;
    /** Observations made after k0s began to respond, by which time the old kubelet has exited. */
    readonly observations: readonly KubeletObservation[];
}
