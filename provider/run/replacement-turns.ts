import { RefusedError } from "../basics/errors";
import type { Log } from "../basics/log";
import { Queues } from "../basics/queue";
import type { NodeInputs } from "../model/inputs";

/** A resource whose node is being replaced, with its new inputs. */
export interface Replaced extends Pick<NodeInputs, "owner" | "host" | "role" | "pool"> {
    /** Of its previous node; undefined if it had none. */
    readonly clusterId: string | undefined;
}

/** Milliseconds. The engine starts the create right after the delete, unless it has been cancelled in between. */
const START_LIMIT = 30_000;

/** Makes the delete-first replacements of a control plane or pool take turns; the engine would run all at once (safety.md 32). */
export class ReplacementTurns {
    private readonly queues = new Queues();
    /** By owner: receives the create that ends a turn. */
    private readonly awaited = new Map<string, (create: Promise<unknown>) => void>();
    /** By group: joins that an earlier run left unfinished. */
    private readonly resumed = new Map<string, Promise<void>[]>();
    /** By group: a host that has not joined after its predecessor was removed. */
    private readonly missing = new Map<string, string>();
    private failures = 0;

    constructor(private readonly startLimit: number = START_LIMIT) {}

    /** Resolves when `removal` has completed. At most `limit` nodes are between that and the end of their successor's create. */
    remove(node: Replaced, limit: number, log: Log, removal: () => Promise<void>): Promise<void> {
        const group = groupOf(node);
        const failuresBefore = this.failures;
        const waiting = (): void => log.line("waiting for other nodes to be replaced");
        return new Promise((removed, failed: (error: unknown) => void) => {
            const holdTurn = async (): Promise<void> => {
                await Promise.all(this.resumed.get(group) ?? []);
                const missing = this.missing.get(group);
                if (missing !== undefined) throw stopped(node, `${missing} has not joined`);
                // After a failure the engine starts no further step, so the successor would never be created.
                if (this.failures > failuresBefore) throw stopped(node, "another operation of this run has failed");
                await this.watching(removal);
                const successor = this.successorOf(node);
                removed();
                await this.outcomeOf(node, successor);
            };
            this.queues.run(group, limit, waiting, holdTurn).catch(failed);
        });
    }

    /** Runs a create, or the update of a node that has not joined. */
    join<T>(node: Replaced, action: () => Promise<T>): Promise<T> {
        const awaited = this.awaited.get(node.owner);
        this.awaited.delete(node.owner);
        const outcome = action();
        awaited?.(outcome);
        if (awaited === undefined && node.clusterId !== undefined) {
            const group = groupOf(node);
            this.resumed.set(group, [...(this.resumed.get(group) ?? []), this.outcomeOf(node, outcome)]);
        }
        return outcome;
    }

    /** Runs any operation, and counts its failure. */
    async watching<T>(action: () => Promise<T>): Promise<T> {
        try {
            return await action();
        } catch (error) {
            this.failures += 1;
            throw error;
        }
    }

    private successorOf({ owner }: Replaced): Promise<unknown> {
        return new Promise((started, abandoned) => {
            // Has no effect once the create has started.
            setTimeout(abandoned, this.startLimit).unref();
            this.awaited.set(owner, started);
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
        advice: "Nothing was changed on this node. Fix that failure, then run `pulumi up` to continue.",
        topic: "replacement-refused",
    });
}
