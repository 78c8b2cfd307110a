import { Deadline } from "../basics/deadline";
import { DEFAULT_CONNECT_SECONDS, type NodeInputs } from "../model/inputs";

/** The limits for one remote command, and for a set of read-only checks. See `scaledDeadline`. */
export const COMMAND_SECONDS = 60;
export const CHECK_SECONDS = 60;

/** The normal duration of the Kubernetes Lease that pulumi-mke holds as a lock while it changes the cluster. */
export const SHORT_LEASE_SECONDS = 60;
/**
 * The Lease cannot be renewed while the Kubernetes API is down. The Lease is therefore extended to this duration before
 * a step that may interrupt the API, such as an etcd membership change (docs/safety.md, rule 14).
 */
export const LONG_LEASE_SECONDS = 15 * 60;

/**
 * After a node change, pulumi-mke waits for the operator of MKE (Mirantis Kubernetes Engine) to roll out its add-ons.
 * If the MkeConfig object has no `observedGeneration`, stable add-ons may only mean that the operator has not reacted
 * yet. The add-ons must then stay stable for this long.
 */
export const ADDONS_STABLE_MS = 10_000;

export function commandDeadline(): Deadline {
    return Deadline.afterSeconds(COMMAND_SECONDS);
}

/**
 * The deadline of a step that has no timeout of its own. It grows in proportion to `timeouts.connect`, so that one input
 * gives a slow host more time. It never shrinks.
 */
export function scaledDeadline(seconds: number, { timeouts }: Pick<NodeInputs, "timeouts">): Deadline {
    const factor = timeouts.connect / DEFAULT_CONNECT_SECONDS;
    return factor < 1 ? Deadline.afterSeconds(seconds) : Deadline.afterSeconds(seconds * factor, "timeouts.connect");
}
