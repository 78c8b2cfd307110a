/**
 * Limits how many `deleteBeforeReplace` replacements run at once (safety.md 32). If controllers c1, c2 and c3 are all
 * replaced, Pulumi deletes them in parallel, before any new node has joined. This module makes c2's delete wait until
 * the new c1 has joined.
 *
 * A node's "successor" is the new node of the same Pulumi resource. A node's "turn" lasts from its removal until its
 * successor has joined. A "group" is a control plane or a worker pool, and each group has its own queue of turns.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { RefusedError } from "../basics/errors";
import type { Log } from "../basics/log";
import { NamedQueues } from "../basics/queue";
import type { NodeInputs } from "../model/inputs";
import type { FailureLog } from "./failures";
import { resourceKeyOf, type NodeResourceId } from "./program";

/** A resource whose node is being replaced, with its new inputs. */
export interface ReplacedResource extends Pick<NodeInputs, "owner" | "host" | "role" | "pool"> {
    /** The cluster of the resource's previous node; undefined if it had none. */
    readonly clusterId: string | undefined;
}

export interface ReplacementTurn extends ReplacedResource {
    /** How many nodes of the group may be out of the cluster at once. If undefined, this node bypasses the queue. */
    readonly limit: number | undefined;
    /**
     * The group's queued nodes wait until this node has been replaced. Set for a node with no workloads to evict, so
     * that its successor can receive the pods of the queued nodes.
     */
    readonly goesFirst?: boolean;
    readonly log: Log;
}

/** Milliseconds. */
export interface TurnTiming {
    /**
     * How long to wait, after the known preflight checks have passed, in case another node's check starts. A short wait
     * is enough, because Pulumi diffs the nodes of a pool back to back.
     */
    readonly checkSettleMs: number;
    /**
     * How long to wait after a delete for the successor's create to start. Pulumi starts the create immediately, unless
     * the run was cancelled in between.
     */
    readonly createTimeoutMs: number;
}

/**
 * The replacement queues of one Pulumi run. A replacement spans three provider calls:
 * 1. `diff` calls `checkOnce` to verify that the successor could join. It may also call `waitForAdmission`.
 * 2. `delete` calls `remove`, which starts the turn. The turn continues after `delete` has returned.
 * 3. `create` calls `join`. The turn ends when the join ends.
 *
 * A failure stops the queues, because Pulumi then starts no further step and would not recreate a removed node.
 */
export class ReplacementTurns {
    private readonly queues = new NamedQueues();
    /** For each resource, the preflight check of whether its successor can join. */
    private readonly checks = new Map<string, Promise<ReplacementTurn>>();
    /** By resource: the callback through which `join` passes the successor's create to the waiting turn. */
    private readonly createListeners = new Map<string, (create: Promise<unknown>) => void>();
    private readonly removedResources = new Set<string>();
    /**
     * By group: the operations that must end before a queued node is removed. These are the turns with `goesFirst`, and
     * the joins that an earlier run left unfinished.
     */
    private readonly priorityOperations = new Map<string, Promise<void>[]>();
    /** By group: the host of a successor whose join failed or never started. An entry stops the group's queue. */
    private readonly unjoinedHosts = new Map<string, string>();

    constructor(
        private readonly failures: FailureLog,
        private readonly timing: TurnTiming = { checkSettleMs: 1000, createTimeoutMs: 30_000 },
    ) {}

    /** Runs the successor's preflight check once per resource, so that `diff` and `delete` share the result. */
    checkOnce(node: NodeResourceId, check: () => Promise<ReplacementTurn>): Promise<ReplacementTurn> {
        return this.checks.getOrInsertComputed(resourceKeyOf(node), check);
    }

    /** Resolves when the queue would admit the node. Rejects if a failure has stopped the queue. */
    waitForAdmission(turn: ReplacementTurn): Promise<void> {
        return this.runInTurn(turn, () => Promise.resolve());
    }

    /** Waits for the node's turn, runs `removal`, and resolves. The turn lasts until the successor's create ends. */
    remove(turn: ReplacementTurn, removal: () => Promise<void>): Promise<void> {
        return new Promise((resolve, reject: (error: unknown) => void) => {
            const replace = async (): Promise<void> => {
                await removal().catch((error: unknown) => {
                    this.failures.add(turn, turn.clusterId);
                    throw error;
                });
                this.removedResources.add(resourceKeyOf(turn));
                const successorCreate = this.waitForSuccessor(turn);
                // Let `delete` return now, because Pulumi starts the create only afterwards. This function keeps
                // running, and so holds the node's place in the queue.
                resolve();
                await this.trackJoin(turn, successorCreate);
            };
            const completion = this.runInTurn(turn, replace).catch(reject);
            if (turn.goesFirst === true) this.addPriorityOperation(turn, completion);
        });
    }

    /** True if this run has removed the resource's previous node. */
    hasRemoved(node: NodeResourceId): boolean {
        return this.removedResources.has(resourceKeyOf(node));
    }

    /**
     * Runs `action` immediately, and lets the queue track its outcome. `action` is a create, or the update of a node
     * that has not finished joining.
     */
    join<T>(node: ReplacedResource, action: () => Promise<T>): Promise<T> {
        const createListener = this.createListeners.get(resourceKeyOf(node));
        this.createListeners.delete(resourceKeyOf(node));
        const outcome = action();
        // If `remove` has started a turn for this resource, that turn ends when `outcome` settles.
        createListener?.(outcome);
        // The resource had a node before but has no turn, for example because an earlier run was interrupted. The group
        // is one node short, so its queue waits for this join.
        if (createListener === undefined && node.clusterId !== undefined)
            this.addPriorityOperation(node, this.trackJoin(node, outcome));
        return outcome;
    }

    private addPriorityOperation(node: ReplacedResource, completion: Promise<void>): void {
        this.priorityOperations.getOrInsert(groupKeyOf(node), []).push(completion);
    }

    private async runInTurn(turn: ReplacementTurn, action: () => Promise<void>): Promise<void> {
        const { limit, log } = turn;
        const group = groupKeyOf(turn);
        const failuresBefore = this.failures.all.length;
        const runUnlessStopped = async (): Promise<void> => {
            if (!(await this.allChecksPass()))
                throw rolloutStoppedError(turn, "the successor of another node could not join");
            if (limit === undefined) return action();
            await Promise.all(this.priorityOperations.get(group) ?? []);
            const unjoinedHost = this.unjoinedHosts.get(group);
            if (unjoinedHost !== undefined) throw rolloutStoppedError(turn, `${unjoinedHost} has not joined`);
            if (this.failures.all.length > failuresBefore)
                throw rolloutStoppedError(turn, "another operation of this run has failed");
            return action();
        };
        const logWaiting = (): void => log.line("waiting for other nodes to be replaced");
        return limit === undefined ? runUnlessStopped() : this.queues.run(group, limit, logWaiting, runUnlessStopped);
    }

    /** Waits for the preflight checks of all successors. Repeats until no new check has started during the wait. */
    private async allChecksPass(): Promise<boolean> {
        let checkCount: number;
        do {
            checkCount = this.checks.size;
            const results = await Promise.allSettled(this.checks.values());
            if (results.some(({ status }) => status === "rejected")) return false;
            await sleep(this.timing.checkSettleMs);
        } while (checkCount !== this.checks.size);
        return true;
    }

    /** Settles with the outcome of the successor's create. Rejects if Pulumi does not start the create in time. */
    private waitForSuccessor(node: ReplacedResource): Promise<unknown> {
        return new Promise((resolve, reject) => {
            // Has no effect once the create has started.
            setTimeout(reject, this.timing.createTimeoutMs).unref();
            this.createListeners.set(resourceKeyOf(node), resolve);
        });
    }

    /** Waits for the join, and stops the group's queue if the join fails. Never rejects. */
    private async trackJoin(node: ReplacedResource, join: Promise<unknown>): Promise<void> {
        const [{ status }] = await Promise.allSettled([join]);
        if (status === "rejected") this.unjoinedHosts.set(groupKeyOf(node), node.host);
    }
}

/** A cluster has one group for its controllers, one for each worker pool, and one for the workers without a pool. */
function groupKeyOf({ clusterId, role, pool }: ReplacedResource): string {
    const workerPoolName = role === "worker" ? (pool?.name ?? "") : null;
    return JSON.stringify([clusterId, workerPoolName]);
}

function rolloutStoppedError({ host }: ReplacedResource, reason: string): RefusedError {
    return new RefusedError({
        stage: "planning the replacement",
        host,
        what: `the rollout has stopped, because ${reason}; this node was not changed`,
        topic: "replacement-refused",
        followsFailure: true,
    });
}
