/** The data that upgrade-recorder.ts collects and upgrade-floor.ts evaluates. Times are milliseconds since 1970. */

export interface UpgradeRecording {
    readonly start: number;
    readonly end: number;
    readonly hosts: readonly HostRecording[];
    /** The events of all Pods, Nodes and Node Leases, in the order of their arrival. */
    readonly events: readonly WatchEvent[];
}

export interface HostRecording {
    /** The name of the host and of its Node. */
    readonly name: string;
    /** The journal of the k0s service since `start`, as `journalctl -o short-unix` prints it. */
    readonly journal: string;
}

export interface WatchEvent {
    /** When the event arrived. Most timestamps in Kubernetes objects have a resolution of only one second. */
    readonly time: number;
    readonly type: "ADDED" | "MODIFIED" | "DELETED";
    readonly object: WatchedObject;
}

/** The fields of a Pod, a Node or a Lease that are evaluated. */
export interface WatchedObject {
    readonly kind: "Pod" | "Node" | "Lease";
    readonly metadata: {
        readonly name: string;
        readonly uid: string;
        readonly resourceVersion: string;
        readonly ownerReferences?: readonly { readonly uid: string }[];
    };
    readonly spec: { readonly nodeName?: string; readonly renewTime?: string };
    readonly status?: {
        readonly conditions?: readonly { readonly type: string; readonly status: string; readonly reason?: string }[];
    };
}
