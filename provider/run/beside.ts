import { setTimeout as sleep } from "node:timers/promises";
import { normalAddress } from "../model/addresses";
import { pollInterval } from "../basics/deadline";
import { requireEngine } from "../basics/engine";
import { ConnectionError } from "../basics/errors";
import type { NodeKind } from "../model/inputs";
import type { Log } from "../basics/log";
import { seldom } from "../basics/progress";
import { shortList } from "../basics/text";

/** A removal of this process that has not ended. */
export interface Removal {
    readonly kind: NodeKind;
    readonly clusterId: string | undefined;
    readonly nodeName: string;
    readonly host: string;
    /** It changes something by now, and waits for no other operation before its end. */
    readonly hasBegun: boolean;
    /** Hexadecimal. */
    readonly memberId?: string | undefined;
    /** Unhealthy members that block this removal of a healthy one, as last seen. */
    blockedBy?: readonly string[];
}

/** A worker's add or update that has not ended. */
export interface Work {
    /** For the log. */
    readonly name: string;
    readonly clusterId: string;
    /** Host of the controller that it works through, and that its worker may depend on from then on. */
    readonly through: string;
}

const POLLING = { interval: 50, maxInterval: 500 };

/** What this process removes and joins, and how one such operation knows of the others. */
export class Beside {
    private readonly removals = new Set<Removal>();
    private readonly works = new Set<Work>();
    /** How many removals of this host as a controller have ended well; programs spell one host in several ways. */
    private readonly removed = new Map<string, number>();

    /** Runs a removal, known to the others of this process until it has ended. */
    async whileRemoving(itself: Removal, action: () => Promise<void>): Promise<void> {
        const { kind, host } = itself;
        this.removals.add(itself);
        try {
            await action();
            if (kind === "controller") this.removed.set(normalAddress(host), this.timesRemoved(host) + 1);
        } finally {
            this.removals.delete(itself);
        }
    }

    /**
     * What has to end before a controller may go, by name: whatever happens to workers of its cluster. Those that go or come may
     * use its API, and one that comes through another controller has no mark of that yet. None of them ever waits for a
     * controller's removal while it is listed here, so that no two wait for each other.
     */
    endBefore(itself: Removal): string[] {
        const isWorkerOf = ({ kind, clusterId }: Removal): boolean =>
            kind === "worker" && clusterId === itself.clusterId;
        const workers = [...this.removals].filter(isWorkerOf);
        return [...workers.map(({ nodeName }) => nodeName), ...this.worksBeside(itself)];
    }

    /** Removals of the unhealthy members that block this one, by name. Those that are blocked themselves do not count, so no two wait for each other. */
    unblocking({ clusterId, blockedBy = [] }: Removal): string[] {
        return [...this.removals]
            .filter((other) => other.clusterId === clusterId && (other.blockedBy ?? []).length === 0)
            .filter(({ memberId }) => memberId !== undefined && blockedBy.includes(memberId))
            .map(({ nodeName }) => nodeName);
    }

    /** What has to end before the last controller may go, and its cluster with it, by name. */
    endBeforeLast(itself: Removal): string[] {
        const beside = [...this.removals].filter((other) => other !== itself && other.clusterId === itself.clusterId);
        return [...beside.map(({ nodeName }) => nodeName), ...this.worksBeside(itself)];
    }

    /** True for the host of a controller whose removal is under way: others are asked for help first. */
    isLeaving(host: string): boolean {
        return [...this.removals].some((removal) => removal.kind === "controller" && isSameHost(removal.host, host));
    }

    /** Hosts of those of these controllers whose removals have begun, in which they are neither controllers nor blank for a while. */
    begunOf(hosts: readonly string[]): string[] {
        const begun = [...this.removals].filter(({ kind, hasBegun }) => kind === "controller" && hasBegun);
        return begun.map(({ host }) => host).filter((host) => hosts.some((one) => isSameHost(one, host)));
    }

    /** Waits for the end of that controller's removal, and answers what came of it, for who would have worked through it. */
    async untilLeft(host: string, log: Log): Promise<ConnectionError> {
        const isRemoved = this.watch(host);
        await untilEnded(() => (this.isLeaving(host) ? [host] : []), log);
        return helperRemoved(host, isRemoved() ? "has removed" : "tried to remove");
    }

    /**
     * Runs a worker's add or update, which removals of controllers wait for. Not through one that is leaving: it would be the other
     * way round.
     */
    async whileWorking<T>(work: Work, action: () => Promise<T>): Promise<T> {
        this.works.add(work);
        try {
            return await action();
        } finally {
            this.works.delete(work);
        }
    }

    /** For later: true once that controller has been removed in this process, counted from now. */
    watch(host: string): () => boolean {
        const before = this.timesRemoved(host);
        return () => this.timesRemoved(host) !== before;
    }

    private worksBeside({ clusterId, host }: Removal): string[] {
        const beside = [...this.works].filter((work) => work.clusterId === clusterId || isSameHost(work.through, host));
        return beside.map(({ name }) => name);
    }

    private timesRemoved(host: string): number {
        return this.removed.get(normalAddress(host)) ?? 0;
    }
}

/** For later: true where none of these was under way now, and none is then. */
export function quietSince(others: () => readonly string[]): () => boolean {
    const wasQuiet = others().length === 0;
    return () => wasQuiet && others().length === 0;
}

/** Waits until none of these is under way. Never to be called with a lock held. */
export async function untilEnded(others: () => readonly string[], log: Log): Promise<undefined> {
    const isTime = seldom();
    const started = performance.now();
    for (let names = others(); names.length > 0; names = others()) {
        if (isTime()) log.line(`waiting for this run's operations on ${shortList(names)}`);
        await sleep(pollInterval({ waited: performance.now() - started, lastPoll: 0 }, POLLING));
        await requireEngine("waiting for other operations");
    }
}

function isSameHost(one: string, other: string): boolean {
    return normalAddress(one) === normalAddress(other);
}

/** For who works through a controller that this very process removed, or tried to. */
export function helperRemoved(host: string, did = "has removed"): ConnectionError {
    return new ConnectionError({
        stage: "using a helper controller",
        host,
        what: `this run ${did} it`,
        advice: "Name another controller of this cluster in `cluster.controllers`.",
    });
}
