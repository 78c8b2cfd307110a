/**
 * Errors and advice that previews and operations share. They are here so that a preview need not load the operations.
 */
import { type Advice, adviceText, RefusedError } from "../basics/errors";
import type { Topic } from "../basics/topics";
import type { Role } from "./inputs";

export const DESTROY_CLUSTER_ADVICE =
    "To destroy the cluster and all its data, run `pulumi destroy`, or delete all its declarations from the program.";

/** Follows any advice to change `triggers`. The refresh lets them be stored even if the node's repair is refused. */
export const FIRST_TRIGGERS_ADVICE = "If it has no `triggers`, first add only those, with `pulumi up --refresh`.";

export const STOP_MANAGING_ADVICE =
    "To stop managing the cluster and leave it running, run `pulumi state delete --target-dependents URN` for each node.";

/** The error for an update whose `cluster` input refers to a cluster that the node does not belong to. */
export function otherClusterError(
    {
        host,
        role,
        clusterId = "",
    }: { readonly host: string; readonly role: Role; readonly clusterId?: string | undefined },
    requestedClusterId: string,
): RefusedError {
    const moveAdvice =
        role === "worker"
            ? "change `triggers` in the same edit, which drains and erases the host and then joins it there"
            : "delete it from the program, run `pulumi up`, then declare it in that cluster";
    return new RefusedError({
        stage: "planning the update",
        host,
        what: `\`cluster\` now names the cluster ${requestedClusterId}, but the node belongs to ${clusterId}, and an update cannot move it`,
        advice: adviceText([
            "The node was not changed.",
            "Revert `cluster`.",
            `To move the node, ${moveAdvice}.`,
            role === "worker" ? FIRST_TRIGGERS_ADVICE : undefined,
        ]),
        concern: "other-cluster",
    });
}

/** Advice for a host that moves from one resource to another, which happens if `hosts` is keyed by position. */
export const KEEP_KEYS_ADVICE =
    'Keep each host under its previous key, or set `adopt: "takeOver"` for one `pulumi up` to move the running nodes.';

export const MKE_RESTORE_WARNING = adviceText([
    "This restores etcd, the certificates and k0s, and has never run on a real MKE cluster.",
    "MKE's add-ons and its etcd maintenance service are not checked.",
    "Prefer `mkectl restore` if you have an archive of `mkectl backup`; it accepts no other.",
]);

export function notReplacedError(
    host: string,
    what: string,
    fix: Advice,
    topic: Topic = "replacement-refused",
): RefusedError {
    const advice = ["The node was not changed.", fix];
    return new RefusedError({ stage: "planning the replacement", host, what, advice, topic });
}
