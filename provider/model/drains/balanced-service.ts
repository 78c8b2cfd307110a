import type { ObjectName } from "./workloads";

/** A Service of the type LoadBalancer. */
export interface BalancedService extends ObjectName {
    readonly annotations: Readonly<Record<string, string>>;
    readonly hasNodePort: boolean;
    /** Its status has an address. */
    readonly isProvisioned: boolean;
}
