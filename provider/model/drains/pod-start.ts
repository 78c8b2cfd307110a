/** What a kubelet needs in order to start a pod, and what it reports meanwhile. */
import type { Toleration } from "../checks/system-pods";
import type { ObjectName } from "./workloads";

/** The only label of a "pull pod", which makes a kubelet pull images and never runs them. Its value names the drain. */
export const PULL_LABEL = "pulumi-mke/pull";

export interface PodImage {
    readonly name: string;
    /** `Always`, `IfNotPresent` or `Never`. */
    readonly policy: string;
}

/** A pod's images, and the fields that decide with which credentials and runtime the kubelet pulls them. */
export interface PullSpec {
    readonly images: readonly PodImage[];
    readonly secrets: readonly string[];
    readonly serviceAccount: string | undefined;
    readonly runtimeClass: string | undefined;
    readonly tolerations: readonly Toleration[];
}

export interface PullPod extends ObjectName, PullSpec {
    readonly nodeName: string;
    /** The value of `PULL_LABEL`. */
    readonly drainId: string;
    /** After this time, the kubelet fails a pod that a killed run has left, which ends its pulls. */
    readonly lifetimeSeconds: number;
}

export interface WaitingContainer {
    readonly image: string;
    readonly reason: string;
    /** Not redacted. */
    readonly message: string;
}

export interface PodEvent {
    readonly reason: string;
    /** Not redacted. */
    readonly message: string;
    /** Identifies the container, if the event concerns one. */
    readonly fieldPath: string;
    readonly count: number;
    /** In milliseconds since 1970, by the reporter's clock; 0 if unknown. */
    readonly lastSeenAt: number;
}
