import type { Log } from "../basics/log";
import { Queues } from "../basics/queue";
import type { NodeKind } from "../model/inputs";
import { waitForOtherOperations } from "./in-flight";

/** A node that takes part in a rolling update. Its "turn" lasts from its first check until it is back in service. */
export interface Participant {
    readonly nodeName: string;
    readonly kind: NodeKind;
    readonly log: Log;
    /** Its state records a failed or interrupted update, so it goes before the others. */
    readonly hasFailed: boolean;
}

/** The queue in which a node waits for its turn. Nodes with the same `group` share a queue. */
export interface TurnQueue {
    readonly group: string;
    /**
     * How many turns run at once. `canary`: one at a time until a node passes its health checks, then all the others
     * together.
     */
    readonly limit: number | "canary";
    /** The turn began in an earlier run. */
    readonly resumes: boolean;
}

type Phase = "queued" | "preparing" | "changing" | "resuming" | "blocked";

const IN_TURN: readonly Phase[] = ["changing", "resuming"];
const ACTIVE: readonly Phase[] = ["queued", "preparing", ...IN_TURN];

/**
 * Orders the node updates of one cluster within this process. Pulumi starts updates in any order, and may never start
 * some.
 */
export class Rollout {
    /** Counts completed upgrades and repairs, each of which may unblock another node. */
    completed = 0;
    private readonly phases = new Map<Participant, Phase>();
    private readonly queues = new Queues();
    /** The groups in which a node has passed its health checks after the change. */
    private readonly proven = new Set<string>();
    private retirement: Promise<void> | undefined;

    async participate<T>(node: Participant, action: () => Promise<T>): Promise<T> {
        try {
            return await this.inPhase(node, "queued", action);
        } finally {
            this.phases.delete(node);
        }
    }

    /**
     * Runs a node's preparation. First waits for any controller that is being updated, because the node may access the
     * cluster through it.
     */
    async prepare<T>(node: Participant, action: () => Promise<T>): Promise<T> {
        await waitForOtherOperations(() => this.names(IN_TURN, isController), node.log);
        return this.inPhase(node, "preparing", action);
    }

    /**
     * Runs a node's turn. It first waits for the nodes of its kind that failed in an earlier run, and for all nodes
     * that are still being prepared. A worker also waits for the controllers.
     */
    async turn<T>(node: Participant, { group, limit, resumes }: TurnQueue, action: () => Promise<T>): Promise<T> {
        const goesFirst = (other: Participant): boolean =>
            other.hasFailed && !node.hasFailed && other.kind === node.kind;
        const ahead = (): string[] => [
            ...this.names(["preparing"]),
            ...(isController(node) ? [] : this.names(["queued", ...IN_TURN], isController)),
        ];
        const waiting = (): void => node.log.line("waiting for its turn in the rollout");
        const run = async (): Promise<T> => {
            await waitForOtherOperations(ahead, node.log);
            return this.inPhase(node, resumes ? "resuming" : "changing", action);
        };
        // Leave the "preparing" phase: a repair can request a turn during preparation, and would otherwise wait for
        // itself.
        this.phases.set(node, "queued");
        await waitForOtherOperations(() => this.names(ACTIVE, goesFirst), node.log);
        if (resumes) return this.queues.run(`resumed ${node.kind}`, 1, waiting, run);
        if (limit !== "canary") return this.queues.run(group, limit, waiting, run);
        // Until a canary has passed, a node runs inside the single-slot queue. Later nodes leave the queue at once and
        // run concurrently.
        const canary = await this.queues.run(group, 1, waiting, async () =>
            this.proven.has(group) ? undefined : { result: await run() },
        );
        return canary === undefined ? run() : canary.result;
    }

    noteProven({ group }: TurnQueue): void {
        this.proven.add(group);
    }

    /** Runs the removal of the replaced controllers once. Every worker that calls this waits for the same removal. */
    retireOnce(removal: () => Promise<void>): Promise<void> {
        return (this.retirement ??= removal());
    }

    /**
     * The nodes that this run is changing. Excludes turns resumed from an earlier run, which must block other nodes
     * until they complete.
     */
    inProgress(): string[] {
        return this.names(["changing"]);
    }

    noteProgress(): void {
        this.completed += 1;
        for (const [node, phase] of this.phases) if (phase === "blocked") this.phases.set(node, "queued");
    }

    /**
     * Waits until another update completes, or none is active. `since` is an earlier value of `completed`; returns true
     * if it has grown.
     */
    async awaitProgress(node: Participant, since: number): Promise<boolean> {
        const active = (): string[] => (this.completed > since ? [] : this.names(ACTIVE));
        await this.inPhase(node, "blocked", () => waitForOtherOperations(active, node.log));
        return this.completed > since;
    }

    private async inPhase<T>(node: Participant, phase: Phase, action: () => Promise<T>): Promise<T> {
        this.phases.set(node, phase);
        try {
            return await action();
        } finally {
            this.phases.set(node, "queued");
        }
    }

    private names(phases: readonly Phase[], matches: (node: Participant) => boolean = () => true): string[] {
        return [...this.phases]
            .filter(([node, phase]) => phases.includes(phase) && matches(node))
            .map(([{ nodeName }]) => nodeName);
    }
}

function isController({ kind }: Participant): boolean {
    return kind === "controller";
}
