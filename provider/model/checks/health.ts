/**
 * The names of a node's health checks (safety.md 36). They are stored on hosts and in annotations. The "probe pod" is a
 * short-lived pod that pulumi-mke starts on the Node to test it.
 */
import { objectOrEmpty, isObject } from "../raw-object";

export const HEALTH_CHECK = {
    ready: "ready",
    /** Neither Kubernetes nor a cloud provider keeps new pods off the Node. */
    schedulable: "schedulable",
    /** The kubelet admits the probe pod. */
    admission: "admission",
    /** The probe pod gets an address. */
    address: "address",
    /** The host reaches the probe pod, as the kubelet's readiness probes must. */
    local: "local-traffic",
    /** Another node reaches the probe pod. */
    inbound: "inbound-traffic",
    /** A controller reaches the kubelet's port. */
    kubelet: "kubelet",
    /** The external load balancer spreads connections over several controllers, including this one. */
    balanced: "load-balancer",
    /** The external address reaches an API server. */
    external: "external-address",
} as const;

/**
 * The check `pod:<name>` passes if that system pod on the Node is Ready. `<name>` is the name of a DaemonSet or of the
 * node-local load balancer.
 */
export const POD_CHECK_PREFIX = "pod:";
/** The check `outbound-traffic:<address>@<node>` passes if the host reaches that address in that Node's pod network. */
export const OUTBOUND_CHECK_PREFIX = "outbound-traffic:";

export interface CheckOutcome {
    /** `pending`: the check cannot run yet. For example, a DaemonSet's pod waits for the drain's taint to be lifted. */
    readonly status: "ok" | "failing" | "pending";
    /** Why the status is not `ok`. Not redacted, and never stored. */
    readonly what?: string;
}

/** Outcomes by check name. A check that does not apply is absent, such as that of a deleted DaemonSet. */
export type NodeHealth = Readonly<Record<string, CheckOutcome>>;

export const PASSED: CheckOutcome = { status: "ok" };

export function toCheckOutcome(hasPassed: boolean, failureReason: string): CheckOutcome {
    return hasPassed ? PASSED : { status: "failing", what: failureReason };
}

export function markAllPassed(checks: readonly string[]): NodeHealth {
    return Object.fromEntries(checks.map((check) => [check, PASSED]));
}

export function filterHealth(
    health: NodeHealth,
    predicate: (check: string, outcome: CheckOutcome) => boolean,
): NodeHealth {
    return Object.fromEntries(Object.entries(health).filter(([check, outcome]) => predicate(check, outcome)));
}

export function withoutReasons(health: NodeHealth): NodeHealth {
    return Object.fromEntries(Object.entries(health).map(([check, { status }]) => [check, { status }]));
}

export function isNodeHealth(value: unknown): value is NodeHealth {
    return (
        isObject(value) && Object.values(value).every((outcome) => typeof objectOrEmpty(outcome)["status"] === "string")
    );
}

/** An environment variable with the hosts or Node names whose checks are waived. waivers.ts lists what that gives up. */
export const ACCEPT_DEGRADED_ENV = "PULUMI_MKE_ACCEPT_DEGRADED";
