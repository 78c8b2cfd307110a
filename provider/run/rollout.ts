import type { Log } from "../basics/log";
import { NamedQueues } from "../basics/queue";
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
    readonly isResumed: boolean;
}

/**
 * - `queued`: waiting for its preparation or its turn.
 * - `preparing`: doing the work that precedes its turn.
 * - `changing`: in a turn that began in this run.
 * - `resuming`: in a turn that an earlier run began.
 * - `blocked`: could not proceed, and will retry if another node's update completes.
 */
type Phase = "queued" | "preparing" | "changing" | "resuming" | "blocked";

const TURN_PHASES: readonly Phase[] = ["changing", "resuming"];
const ACTIVE_PHASES: readonly Phase[] = ["queued", "preparing", ...TURN_PHASES];

/**
 * Orders the node updates of one cluster within this process. Pulumi starts updates in any order, and may never start
 * some.
 */
export class Rollout {
    /** Counts completed upgrades and repairs, each of which may unblock another node. */
    completedCount = 0;
    private readonly phases = new Map<Participant, Phase>();
    private readonly queues = new NamedQueues();
    /** The groups in which a node has passed its health checks after the change. */
    private readonly groupsPastCanary = new Set<string>();
    private controllerRemoval: Promise<void> | undefined;

    async participate<T>(node: Participant, action: () => Promise<T>): Promise<T> {
        try {
            return await this.runInPhase(node, "queued", action);
        } finally {
            this.phases.delete(node);
        }
    }

    /**
     * Runs a node's preparation. First waits for any controller that is being updated, because the node may access the
     * cluster through it.
     */
    async prepare<T>(node: Participant, action: () => Promise<T>): Promise<T> {
        await waitForOtherOperations(() => this.nodeNamesInPhases(TURN_PHASES, isController), node.log);
        return this.runInPhase(node, "preparing", action);
    }

    /**
     * Runs a node's turn. It first waits for the nodes of its kind that failed in an earlier run, and for all nodes
     * that are still being prepared. A worker also waits for the controllers.
     */
    async runTurn<T>(node: Participant, { group, limit, isResumed }: TurnQueue, action: () => Promise<T>): Promise<T> {
        const hasPriority = (other: Participant): boolean =>
            other.hasFailed && !node.hasFailed && other.kind === node.kind;
        const listBlockingNodes = (): string[] => [
            ...this.nodeNamesInPhases(["preparing"]),
            ...(isController(node) ? [] : this.nodeNamesInPhases(["queued", ...TURN_PHASES], isController)),
        ];
        const logWaiting = (): void => node.log.line("waiting for its turn in the rollout");
        const run = async (): Promise<T> => {
            await waitForOtherOperations(listBlockingNodes, node.log);
            return this.runInPhase(node, isResumed ? "resuming" : "changing", action);
        };
        // Leave the "preparing" phase: a repair can request a turn during preparation, and would otherwise wait for
        // itself.
        this.phases.set(node, "queued");
        await waitForOtherOperations(() => this.nodeNamesInPhases(ACTIVE_PHASES, hasPriority), node.log);
        if (isResumed) return this.queues.run(`resumed ${node.kind}`, 1, logWaiting, run);
        if (limit !== "canary") return this.queues.run(group, limit, logWaiting, run);
        // Until a canary has passed, a node runs inside the single-slot queue. Later nodes leave the queue at once and
        // run concurrently.
        const canary = await this.queues.run(group, 1, logWaiting, async () =>
            this.groupsPastCanary.has(group) ? undefined : { result: await run() },
        );
        return canary === undefined ? run() : canary.result;
    }

    recordCanaryPassed({ group }: TurnQueue): void {
        this.groupsPastCanary.add(group);
    }

    /** Runs the removal of the replaced controllers once. Every worker that calls this waits for the same removal. */
    removeReplacedOnce(removal: () => Promise<void>): Promise<void> {
        return (this.controllerRemoval ??= removal());
    }

    /**
     * The nodes that this run is changing. Excludes nodes that are resuming an earlier run's turn, because those must
     * keep blocking other nodes until they finish.
     */
    listChangingNodes(): string[] {
        return this.nodeNamesInPhases(["changing"]);
    }

    noteProgress(): void {
        this.completedCount += 1;
        for (const [node, phase] of this.phases) if (phase === "blocked") this.phases.set(node, "queued");
    }

    /**
     * Waits until another update completes, or none is active. `previousCount` is an earlier value of `completedCount`;
     * returns true if it has grown.
     */
    async awaitProgress(node: Participant, previousCount: number): Promise<boolean> {
        const listActiveNodes = (): string[] =>
            this.completedCount > previousCount ? [] : this.nodeNamesInPhases(ACTIVE_PHASES);
        await this.runInPhase(node, "blocked", () => waitForOtherOperations(listActiveNodes, node.log));
        return this.completedCount > previousCount;
    }

    private async runInPhase<T>(node: Participant, phase: Phase, action: () => Promise<T>): Promise<T> {
        this.phases.set(node, phase);
        try {
            return await action();
        } finally {
            this.phases.set(node, "queued");
        }
    }

    private nodeNamesInPhases(
        phases: readonly Phase[],
        matches: (node: Participant) => boolean = () => true,
    ): string[] {
        return [...this.phases]
            .filter(([node, phase]) => phases.includes(phase) && matches(node))
            .map(([{ nodeName }]) => nodeName);
    }
}

function isController({ kind }: Participant): boolean {
    return kind === "controller";
}
