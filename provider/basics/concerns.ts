import { omitUndefined } from "./omit-undefined";
import type { Topic } from "./topics";

/**
 * What a refusal or a failure is about, whatever its kind, and the runbook section that it links to by default. Add one
 * only if a caller must tell it from the others.
 */
const DEFAULT_TOPICS = {
    // The node's host or inputs, which no change to another node can put right.
    /** The host lacks a system requirement, such as free disk space. */
    requirements: undefined,
    /** The host has another cluster's data, or files that are in the way. */
    "unfit-host": undefined,
    "other-owner": "other-owner",
    "wrong-role": "wrong-role",
    "name-taken": "name-taken",
    "k0s-settings": "k0s-settings",
    /** The node is unfit for the new version. */
    "upgrade-refused": "upgrade-refused",

    // Other nodes or clients, whose state may change.
    quorum: "quorum",
    /** An etcd member has no controller. */
    "ghost-member": "ghost-member",
    /** A node other than the one that the operation changes is unhealthy. */
    "unhealthy-bystander": "unhealthy-bystander",
    "stranded-workers": "stranded-workers",
    /** Another tool is changing the cluster, or has left it half changed (safety.md 22). */
    "concurrent-change": undefined,
    /** The host is unreachable or has another key, but the node is not proven dead. */
    "living-node": "living-node",
    /** The only controller is down, and cannot be started safely. */
    "lone-controller": "lone-controller",

    // What runs on the node.
    workloads: "workloads",
    "system-pods": "system-pods",
    "undeclared-settings": "undeclared-settings",

    // The program.
    "still-declared": "still-declared",
    /** `cluster` names a cluster to which the node does not belong. */
    "other-cluster": "other-cluster",
} as const satisfies Record<string, Topic | undefined>;

export type Concern = keyof typeof DEFAULT_TOPICS;

export interface Classification {
    readonly concern?: Concern | undefined;
    /** The runbook section to link to, if not the concern's own. It is only printed: no decision may read it. */
    readonly topic?: Topic | undefined;
}

/** Copies a classification, or makes one from a concern, and fills in its topic. */
export function classify(from: Concern | Classification = {}): { readonly concern?: Concern; readonly topic?: Topic } {
    const { concern, topic }: Classification = typeof from === "string" ? { concern: from } : from;
    return omitUndefined({ concern, topic: topic ?? (concern && DEFAULT_TOPICS[concern]) });
}

export function isAbout({ concern }: Classification, ...concerns: readonly Concern[]): boolean {
    return concern !== undefined && concerns.includes(concern);
}
