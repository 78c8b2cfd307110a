import { setTimeout as sleep } from "node:timers/promises";
import { RefusedError, unchanged } from "../basics/errors";
import type { Log } from "../basics/log";
import { Queues } from "../basics/queue";
import type { NodeInputs } from "../model/inputs";
import type { FailureLog } from "./failures";
import { keyOf, type Named } from "./program";

/** A resource whose node is being replaced, with its new inputs. */
export interface Replaced extends Pick<NodeInputs, "owner" | "host" | "role" | "pool"> {
    /** The cluster of the resource's previous node; undefined if it had none. */
    readonly clusterId: string | undefined;
}

export interface Turn extends Replaced {
    /** How many nodes of its control plane or pool may be out of the cluster at once. Undefined means unlimited. */
    readonly limit: number | undefined;
    /**
     * The node has no workloads left to evict. Nodes with a `limit` wait until it is replaced, so that it can receive
     * their pods.
     */
    readonly goesFirst?: boolean;
    readonly log: Log;
}

/** Milliseconds. */
export interface TurnTiming {
    /** How long to wait for another node's preflight check to start. Pulumi diffs the nodes of a pool back to back. */
    readonly quiet: number;
    /**
     * How long to wait for the create after a delete. Pulumi starts it immediately, unless the run was cancelled in
     * between.
     */
    readonly start: number;
}

/**
 * Queues `deleteBeforeReplace` replacements, which Pulumi would run all at once (safety.md 32). A node's "turn" lasts
 * from its removal until its successor, the new node of the same resource, has joined. Each group (a control plane or a
 * worker pool) has its own queue.
 *
 * The queue stops after a failure. Pulumi starts no further step then, so a removed node would not be created again.
 */
export class ReplacementTurns {
    private readonly queues = new Queues();
    /** For each resource, the preflight check of whether its successor can join. */
    private readonly checks = new Map<string, Promise<Turn>>();
    /** By resource: the callback through which `join` passes the successor's create to the waiting turn. */
    private readonly awaited = new Map<string, (create: Promise<unknown>) => void>();
    private readonly removed = new Set<string>();
    /**
     * For each group, the operations that must end before its queue admits a node: joins that an earlier run left
     * unfinished, and turns with `goesFirst`.
     */
    private readonly first = new Map<string, Promise<void>[]>();
    /** By group: a host that has not joined after its predecessor was removed. */
    private readonly missing = new Map<string, string>();

    constructor(
        private readonly failures: FailureLog,
        private readonly timing: TurnTiming = { quiet: 1000, start: 30_000 },
    ) {}

    checkOnce(node: Named, check: () => Promise<Turn>): Promise<Turn> {
        const result = this.checks.get(keyOf(node)) ?? check();
        this.checks.set(keyOf(node), result);
        return result;
    }

    /** Resolves when the queue would admit the node. Rejects if a failure has stopped the queue. */
    awaitRoom(turn: Turn): Promise<void> {
        return this.inTurn(turn, () => Promise.resolve());
    }

    /** Resolves when `removal` has completed. The turn lasts until the successor's create ends. */
    remove(turn: Turn, removal: () => Promise<void>): Promise<void> {
        return new Promise((removed, failed: (error: unknown) => void) => {
            const replace = async (): Promise<void> => {
                await removal().catch((error: unknown) => {
                    this.failures.add(turn, turn.clusterId);
                    throw error;
                });
                this.removed.add(keyOf(turn));
                const successor = this.successorOf(turn);
                removed();
                await this.outcomeOf(turn, successor);
            };
            const ended = this.inTurn(turn, replace).catch(failed);
            if (turn.goesFirst === true) this.putFirst(turn, ended);
        });
    }

    /** True if this run has removed the resource's previous node. */
    hasRemoved(node: Named): boolean {
        return this.removed.has(keyOf(node));
    }

    /**
     * Runs a create, or the update of a node that has not joined. If the resource's turn is waiting for this join, the
     * turn ends with it. Otherwise, if the resource had a node before, its group's queue waits for this join.
     */
    join<T>(node: Replaced, action: () => Promise<T>): Promise<T> {
        const awaited = this.awaited.get(keyOf(node));
        this.awaited.delete(keyOf(node));
        const outcome = action();
        awaited?.(outcome);
        if (awaited === undefined && node.clusterId !== undefined) this.putFirst(node, this.outcomeOf(node, outcome));
        return outcome;
    }

    private putFirst(node: Replaced, ended: Promise<void>): void {
        const group = groupOf(node);
        this.first.set(group, [...(this.first.get(group) ?? []), ended]);
    }

    private async inTurn(turn: Turn, action: () => Promise<void>): Promise<void> {
        const { limit, log } = turn;
        const group = groupOf(turn);
        const failuresBefore = this.failures.all.length;
        const admitted = async (): Promise<void> => {
            if (!(await this.allChecksPass())) throw stopped(turn, "the successor of another node could not join");
            if (limit === undefined) return action();
            await Promise.all(this.first.get(group) ?? []);
            const missing = this.missing.get(group);
            if (missing !== undefined) throw stopped(turn, `${missing} has not joined`);
            if (this.failures.all.length > failuresBefore)
                throw stopped(turn, "another operation of this run has failed");
            return action();
        };
        const waiting = (): void => log.line("waiting for other nodes to be replaced");
        return limit === undefined ? admitted() : this.queues.run(group, limit, waiting, admitted);
    }

    private async allChecksPass(): Promise<boolean> {
        for (let seen = -1; seen !== this.checks.size;) {
            seen = this.checks.size;
            const results = await Promise.allSettled(this.checks.values());
            if (results.some(({ status }) => status === "rejected")) return false;
            await sleep(this.timing.quiet);
        }
        return true;
    }

    private successorOf(node: Replaced): Promise<unknown> {
        return new Promise((started, abandoned) => {
            // Has no effect once the create has started.
            setTimeout(abandoned, this.timing.start).unref();
            this.awaited.set(keyOf(node), started);
        });
    }

    private async outcomeOf(node: Replaced, join: Promise<unknown>): Promise<void> {
        await join.catch(() => this.missing.set(groupOf(node), node.host));
    }
}

function groupOf({ clusterId, role, pool }: Replaced): string {
    return JSON.stringify([clusterId, role === "worker" ? (pool?.name ?? "") : null]);
}

function stopped({ host }: Replaced, why: string): RefusedError {
    return new RefusedError({
        stage: "planning the replacement",
        host,
        what: `the rollout has stopped, because ${why}`,
        advice: [unchanged(false), "Fix that failure, then run `pulumi up` to continue."],
        topic: "replacement-refused",
    });
}
