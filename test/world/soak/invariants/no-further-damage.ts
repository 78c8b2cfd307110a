/** The invariant that a run erases or restarts no further healthy node once it has gone wrong. */
import { ownerOfHolder } from "../../../../provider/lock/leases";
import { isErasure, serviceActionOf } from "../../engine/events";
import { isCordoned, markerText } from "../../engine/queries";
import { RESOURCES, type SimEvent } from "../../sim";
import type { Checker, Invariant } from "../checker";
import type { HostEntry } from "../edits/program";

/**
 * The control plane's lock, and the Leases that limit concurrent drains and a pool's unavailable nodes. An operation
 * that holds one of them has begun, and may finish.
 */
const OPERATION_LEASE = /^pulumi-mke-(control-plane|drain-|away-)/;

export class NoFurtherDamage implements Invariant {
    /** The nodes that must stay untouched. It is undefined until the run goes wrong. */
    offLimitsNodes: readonly HostEntry[] | undefined;
    private readonly stopped = new Set<string>();

    /** `entries` are the nodes before the run, and `resourceName` returns their names in the stack. */
    constructor(
        private readonly checker: Checker,
        private readonly entries: readonly HostEntry[],
        private readonly resourceName: (entry: HostEntry) => string,
        private readonly options: { readonly allowsRestarts: boolean },
    ) {}

    onEvent(event: SimEvent): void {
        const { host = "" } = event;
        const isErased = isErasure(event);
        const isStopped = ["restart", "stop", "end"].includes(serviceActionOf(event));
        const isOffLimits = this.offLimitsNodes?.some(({ machine }) => machine === host) === true;
        if (isOffLimits && (isErased || (isStopped && !this.options.allowsRestarts)))
            this.checker.report(`healthy ${host} was ${isErased ? "erased" : "stopped"} after the run had gone wrong`);
        if (isStopped) this.stopped.add(host);
    }

    /** Call this when the run goes wrong. Every node whose operation has not begun must then stay untouched. */
    markPendingNodesOffLimits(): void {
        this.offLimitsNodes ??= this.entries.filter((entry) => !this.hasBegun(entry));
    }

    private hasBegun(entry: HostEntry): boolean {
        const { store } = this.checker.sim.cluster;
        const host = this.checker.sim.getHost(entry.machine);
        const leases = store.list(RESOURCES.leases).filter(({ metadata }) => OPERATION_LEASE.test(metadata.name));
        const owners = leases.map(({ spec }) => ownerOfHolder(String(spec?.["holderIdentity"])));
        const holdsLease = owners.some((owner) => owner.endsWith(`::${this.resourceName(entry)}`));
        // A restart does not cordon the Node. Its first change is to record the node's health (the baseline) in the
        // provider's state file on the host (the marker).
        const hasBaseline = /"baseline":\s*\{/.test(markerText(host));
        const node = store.get(RESOURCES.nodes, host.kubeletName ?? "");
        return this.stopped.has(entry.machine) || holdsLease || hasBaseline || isCordoned(node);
    }
}
