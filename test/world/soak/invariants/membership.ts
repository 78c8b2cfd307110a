/**
 * After an `up` that exits 0, every node that the stack joined is in its state or was released, and etcd would keep its
 * quorum without the machines that the program has dropped. Pulumi terminates those machines at the end of such a run.
 */
import { isScript } from "../../engine/events";
import { hasLiveMember, memberAt, nodeOf } from "../../engine/queries";
import type { Stack } from "../../engine/stack";
import type { SimEvent, SimHost, Simulation } from "../../sim";
import { majority } from "../../sim/model/etcd";
import type { Checker, Invariant } from "../checker";

const isInstallation = isScript("install-service");

/** Requires that no other stack joins nodes to the cluster. */
export class Membership implements Invariant {
    /** The machines on which the stack has installed k0s, or that it has stored, and has not released since. */
    private readonly managed = new Set<SimHost>();
    private storedByLatestCommand: readonly SimHost[] = [];

    constructor(
        private readonly sim: Simulation,
        private readonly stack: Stack,
        private readonly checker: Pick<Checker, "report">,
    ) {}

    onEvent(event: SimEvent): void {
        if (isInstallation(event)) this.managed.add(this.sim.getHost(event.host ?? ""));
    }

    /** A node that leaves the state between two commands is released, as by `pulumi state delete`. */
    beforeCommand(): void {
        for (const host of this.storedByLatestCommand) this.managed.delete(host);
        for (const host of this.stored()) this.managed.add(host);
    }

    afterCommand(): void {
        const { sim } = this;
        const stored = this.stored();
        this.storedByLatestCommand = stored;
        // A `destroy` leaves no cluster to inspect.
        if (!this.stack.isUpToDate || stored.length === 0) return;
        const dropped = [...this.managed].filter((host) => !stored.includes(host));
        for (const host of dropped.filter((machine) => memberAt(machine, sim) ?? nodeOf(machine, sim)))
            this.checker.report(`up exited 0, but ${host.name} is in the cluster and not in the state`);
        const { etcd } = sim.cluster;
        const lost = dropped.filter((host) => hasLiveMember(host, sim) && memberAt(host, sim)?.learner === false);
        const survivors = etcd.voters.filter(({ id }) => etcd.isAlive(id)).length - lost.length;
        if (lost.length > 0 && survivors < majority(etcd.voters.length))
            this.checker.report(
                `up exited 0, but etcd needs ${lost.map(({ name }) => name).join(", ")} for its quorum`,
            );
    }

    private stored(): SimHost[] {
        const { state, replaced } = this.stack;
        const { dnsRecords } = this.sim.world.network;
        const addresses = [...state.values(), ...replaced.keys()]
            .map(({ inputs }) => String(inputs["host"]))
            .flatMap((host) => dnsRecords.get(host) ?? host);
        return this.sim.hosts.filter(({ address }) => addresses.includes(address));
    }
}
