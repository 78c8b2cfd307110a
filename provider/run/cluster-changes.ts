import type { EtcdReading } from "../model/membership/etcd-reading";

/** Milliseconds for which the members' health is preferred to a newer, equal list that lacks it. */
const HEALTH_LIFETIME = 10_000;

/** What a run has done to one cluster, and last seen of it. It serves only reports; decide nothing from it. */
export class ClusterChanges {
    etcd: EtcdReading | undefined;
    readonly joined = new Set<string>();
    readonly erased = new Set<string>();
    readonly removed = new Set<string>();
    /** The stored nodes that the program has dropped, or that an earlier run has replaced. */
    readonly departing = new Set<string>();
    /** The addresses of the nodes that need no further removal. */
    readonly finished = new Set<string>();
    /** The hosts with a join or a removal that no summary has followed yet. */
    readonly unreported = new Set<string>();

    /** Concurrent reads end in any order, so the one that began last counts. */
    readonly recordReading = (reading: EtcdReading): void => {
        const age = reading.startedAt - (this.etcd?.startedAt ?? -Infinity);
        const lacksHealth = reading.members?.some(({ health }) => health === "unknown") === true;
        const addsNothing = lacksHealth && age < HEALTH_LIFETIME && rolesOf(reading) === rolesOf(this.etcd);
        if (age >= 0 && !addsNothing) this.etcd = reading;
    };

    recordJoin(host: string): void {
        this.joined.add(host);
        this.unreported.add(host);
    }

    /** A removal that fails may have erased its host, and one that succeeds may not. */
    recordRemoval(result: "removed" | "erased", host: string, peerAddress: string): void {
        this[result].add(host);
        this.finished.add(host).add(peerAddress);
    }
}

function rolesOf(reading: EtcdReading | undefined): string | undefined {
    const roles = reading?.members?.map(({ id, learner }) => `${id} ${learner}`);
    return roles?.sort().join();
}
