/** Monitors etcd membership and API availability while an operation runs. */
import assert from "node:assert/strict";
import { ApiWriter, type WriteStats } from "./api-writer";
import { type BackgroundTask, repeatInBackground } from "./background";
import { type EtcdMemberInfo, formatMembers, queryEtcd } from "./inspect";
import type { Machine } from "./machines";

/** Milliseconds between queries, which go to the machines in turn. */
const POLL_INTERVAL_MS = 400;
/** The longest acceptable API outage. It includes a margin for machines that share few cores. */
const MAX_WRITE_GAP_SECONDS = 5;

export interface Observations {
    /** The initial number of voters, followed by the number after each change. */
    readonly voters: readonly number[];
    /** The IDs of all etcd clusters that any of the machines reported. */
    readonly clusterIds: readonly string[];
    readonly writeStats: WriteStats;
}

/**
 * Runs the action while polling etcd on the machines and writing to their API servers, with the credentials of the
 * controller `admin`. Prints the member table whenever it changes, and finally the longest gap between writes. The
 * action may add machines to the array and remove them.
 */
export async function monitorCluster(
    admin: Machine,
    machines: readonly Machine[],
    action: () => Promise<unknown>,
): Promise<Observations> {
    const writer = await ApiWriter.start(admin, () => machines);
    const monitor = new EtcdMonitor(machines);
    try {
        await action();
    } finally {
        await monitor.stop();
        await writer.stop();
        const { longestGap, writes, failures } = writer.stats;
        console.log(
            `  longest gap between two writes: ${longestGap.toFixed(2)} s (${writes} writes, ${failures} failed)`,
        );
    }
    return { voters: monitor.voters, clusterIds: [...monitor.clusterIds].sort(), writeStats: writer.stats };
}

/** Asserts that the number of voters went through exactly this sequence, and that no second etcd cluster appeared. */
export function assertVotersInOneCluster({ voters, clusterIds }: Observations, expected: readonly number[]): void {
    assert.deepEqual(voters, expected);
    assert.equal(clusterIds.length, 1);
}

export function assertApiStayedAvailable({ writeStats: { longestGap } }: Observations): void {
    assert.ok(longestGap < MAX_WRITE_GAP_SECONDS, `no write succeeded for ${longestGap} s`);
}

class EtcdMonitor {
    readonly voters: number[] = [];
    readonly clusterIds = new Set<string>();
    private readonly startedAt = performance.now();
    private readonly pendingQueries = new Map<string, Promise<void>>();
    private lastTable = "";
    /** When the last accepted response arrived. The response to a query that started earlier may be stale. */
    private acceptedAt = 0;
    private readonly poller: BackgroundTask;

    constructor(machines: readonly Machine[]) {
        let turn = 0;
        // Queries are not awaited, so an unresponsive machine does not delay the others.
        this.poller = repeatInBackground(POLL_INTERVAL_MS, () => {
            const machine = machines[turn++ % machines.length];
            if (machine !== undefined && !this.pendingQueries.has(machine.name)) this.query(machine);
        });
    }

    async stop(): Promise<void> {
        await this.poller.stop();
        await Promise.all(this.pendingQueries.values());
    }

    private query(machine: Machine): void {
        const sentAt = performance.now();
        const response = queryEtcd(machine).then(
            ({ clusterId, members }) => {
                this.clusterIds.add(clusterId);
                if (sentAt >= this.acceptedAt) this.record(members);
            },
            // A machine that is not a running member cannot respond.
            () => {},
        );
        this.pendingQueries.set(
            machine.name,
            response.finally(() => this.pendingQueries.delete(machine.name)),
        );
    }

    private record(members: readonly EtcdMemberInfo[]): void {
        this.acceptedAt = performance.now();
        const table = formatMembers([...members].sort((a, b) => a.peer.localeCompare(b.peer)));
        if (table === this.lastTable) return;
        this.lastTable = table;
        console.log(`  members after ${((this.acceptedAt - this.startedAt) / 1000).toFixed(1)} s:\n${table}`);
        const voters = members.filter(({ learner }) => !learner).length;
        if (voters !== this.voters.at(-1)) this.voters.push(voters);
    }
}
