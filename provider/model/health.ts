/**
 * The names of a node's health checks (safety.md 36). They are stored on hosts and in annotations. The "probe pod" is a
 * short-lived pod that pulumi-mke starts on the Node to test it.
 */
import { shellWord } from "../basics/shell";
import { bagOf, isBag } from "./bag";

export const CHECK = {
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
 * Prefix of the checks that a system pod on the Node is Ready. It is followed by the name of a DaemonSet or of the
 * node-local load balancer.
 */
export const POD_CHECK = "pod:";
/** Prefix of the checks that the host reaches an address in another Node's pod network. `address@node` follows it. */
export const OUTBOUND_CHECK = "outbound-traffic:";

export interface CheckOutcome {
    /** `pending`: the check cannot run yet. For example, a DaemonSet's pod waits for the drain's taint to be lifted. */
    readonly status: "ok" | "failing" | "pending";
    /** Why the status is not `ok`. Not redacted, and never stored. */
    readonly what?: string;
}

/** Outcomes by check name. A check that does not apply is absent, such as that of a deleted DaemonSet. */
export type NodeHealth = Readonly<Record<string, CheckOutcome>>;

export const PASSED: CheckOutcome = { status: "ok" };

export function passedIf(hasPassed: boolean, otherwise: string): CheckOutcome {
    return hasPassed ? PASSED : { status: "failing", what: otherwise };
}

export function allPassed(checks: readonly string[]): NodeHealth {
    return Object.fromEntries(checks.map((check) => [check, PASSED]));
}

export function filterHealth(health: NodeHealth, keeps: (check: string, outcome: CheckOutcome) => boolean): NodeHealth {
    return Object.fromEntries(Object.entries(health).filter(([check, outcome]) => keeps(check, outcome)));
}

export function withoutReasons(health: NodeHealth): NodeHealth {
    return Object.fromEntries(Object.entries(health).map(([check, { status }]) => [check, { status }]));
}

export function isNodeHealth(value: unknown): value is NodeHealth {
    return isBag(value) && Object.values(value).every((outcome) => typeof bagOf(outcome)["status"] === "string");
}

/** An environment variable with the hosts or Node names whose failed checks only cause a warning. */
export const ACCEPT_DEGRADED = "PULUMI_MKE_ACCEPT_DEGRADED";

export function acceptCommand(names: readonly string[]): string {
    return `\`${ACCEPT_DEGRADED}=${shellWord([...new Set(names)].join(","))} pulumi up\``;
}

export function overrideAdvice(nodeName: string): string {
    return `To accept the node as it is, run ${acceptCommand([nodeName])}.`;
}
