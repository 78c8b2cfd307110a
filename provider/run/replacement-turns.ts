import { setTimeout as sleep } from "node:timers/promises";
import { RefusedError, nothingChangedNote } from "../basics/errors";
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
    readonly checkSettleMs: number;
    /**
     * How long to wait for the create after a delete. Pulumi starts it immediately, unless the run was cancelled in
     * between.
     */
    readonly createTimeoutMs: number;
}

/**
 * Queues `deleteBeforeReplace` replacements, which Pulumi would run all at once (safety.md 32). A node's "turn" lasts
 * from its removal until its successor, the new node of the same resource, has joined. Each group (a control plane or a
 * worker pool) has its own queue.
 *
 * The queue stops after a failure, because Pulumi then starts no further step and would not recreate a removed node.
 */
export class ReplacementTurns {
    private readonly queues = new NamedQueues();
    /** For each resource, the preflight check of whether its successor can join. */
    private readonly checks = new Map<string, Promise<ReplacementTurn>>();
    /** By resource: the callback through which `join` passes the successor's create to the waiting turn. */
    private readonly createListeners = new Map<string, (create: Promise<unknown>) => void>();
    private readonly removedResources = new Set<string>();
    /**
     * For each group, the operations that must end before its queue admits a node: joins that an earlier run left
     * unfinished, and turns with `goesFirst`.
     */
    private readonly priorityOperations = new Map<string, Promise<void>[]>();
    /** By group: a host that has not joined after its predecessor was removed. */
    private readonly unjoinedHosts = new Map<string, string>();

    constructor(
        private readonly failures: FailureLog,
        private readonly timing: TurnTiming = { checkSettleMs: 1000, createTimeoutMs: 30_000 },
    ) {}

    checkOnce(node: NodeResourceId, check: () => Promise<ReplacementTurn>): Promise<ReplacementTurn> {
        const result = this.checks.get(resourceKeyOf(node)) ?? check();
        this.checks.set(resourceKeyOf(node), result);
        return result;
    }

    /** Resolves when the queue would admit the node. Rejects if a failure has stopped the queue. */
    waitForAdmission(turn: ReplacementTurn): Promise<void> {
        return this.runInTurn(turn, () => Promise.resolve());
    }

    /** Resolves when `removal` has completed. The turn lasts until the successor's create ends. */
    remove(turn: ReplacementTurn, removal: () => Promise<void>): Promise<void> {
        return new Promise((resolve, reject: (error: unknown) => void) => {
            const replace = async (): Promise<void> => {
                await removal().catch((error: unknown) => {
                    this.failures.add(turn, turn.clusterId);
                    throw error;
                });
                this.removedResources.add(resourceKeyOf(turn));
                const successor = this.waitForSuccessor(turn);
                resolve();
                await this.trackJoin(turn, successor);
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
     * Runs a create, or the update of a node that has not joined. If the resource's turn is waiting for this join, the
     * turn ends with it. Otherwise, if the resource had a node before, its group's queue waits for this join.
     */
    join<T>(node: ReplacedResource, action: () => Promise<T>): Promise<T> {
        const createListener = this.createListeners.get(resourceKeyOf(node));
        this.createListeners.delete(resourceKeyOf(node));
        const outcome = action();
        createListener?.(outcome);
        if (createListener === undefined && node.clusterId !== undefined)
            this.addPriorityOperation(node, this.trackJoin(node, outcome));
        return outcome;
    }

    private addPriorityOperation(node: ReplacedResource, completion: Promise<void>): void {
        const group = groupKeyOf(node);
        this.priorityOperations.set(group, [...(this.priorityOperations.get(group) ?? []), completion]);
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

    /** Waits for the preflight checks of all successors, including those that start during the wait. */
    private async allChecksPass(): Promise<boolean> {
        for (let checkCount = -1; checkCount !== this.checks.size;) {
            checkCount = this.checks.size;
            const results = await Promise.allSettled(this.checks.values());
            if (results.some(({ status }) => status === "rejected")) return false;
            await sleep(this.timing.checkSettleMs);
        }
        return true;
    }

    private waitForSuccessor(node: ReplacedResource): Promise<unknown> {
        return new Promise((resolve, reject) => {
            // Has no effect once the create has started.
            setTimeout(reject, this.timing.createTimeoutMs).unref();
            this.createListeners.set(resourceKeyOf(node), resolve);
        });
    }

    private async trackJoin(node: ReplacedResource, join: Promise<unknown>): Promise<void> {
        await join.catch(() => this.unjoinedHosts.set(groupKeyOf(node), node.host));
    }
}

function groupKeyOf({ clusterId, role, pool }: ReplacedResource): string {
    return JSON.stringify([clusterId, role === "worker" ? (pool?.name ?? "") : null]);
}

function rolloutStoppedError({ host }: ReplacedResource, reason: string): RefusedError {
    return new RefusedError({
        stage: "planning the replacement",
        host,
        what: `the rollout has stopped, because ${reason}`,
        advice: [nothingChangedNote(false), "Fix that failure, then run `pulumi up` to continue."],
        topic: "replacement-refused",
    });
}
