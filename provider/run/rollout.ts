import type { Log } from "../basics/log";
import { Queues } from "../basics/queue";
import type { NodeKind } from "../model/inputs";
import { untilEnded } from "./in-flight";

/** One node's update. */
export interface Participant {
    readonly nodeName: string;
    readonly kind: NodeKind;
    readonly log: Log;
}

type Phase = "queued" | "preparing" | "upgrading" | "blocked";

/** Orders the upgrades and the maintenance of one cluster within this process. The engine starts them in any order, and may never start some. */
export class Rollout {
    /** The first node that failed. No further upgrade or restart of a healthy node starts in this run. */
    failedAt: string | undefined;
    /** A controller whose join failed after it had become a voter. No further controller joins in this run. */
    failedJoin: string | undefined;
    /** Counts completed upgrades and repairs, each of which may unblock another node. */
    completed = 0;
    private readonly phases = new Map<Participant, Phase>();
    private readonly queues = new Queues();
    /** By group of workers: the node that tries a restart ahead of the others, or true once a restart has succeeded. */
    private readonly trials = new Map<string, string | true>();
    private retirement: Promise<void> | undefined;

    async participate<T>(node: Participant, action: () => Promise<T>): Promise<T> {
        try {
            return await this.inPhase(node, "queued", action);
        } finally {
            this.phases.delete(node);
        }
    }

    /** Waits for a restarting controller, which may be the node's helper. */
    async prepare<T>(node: Participant, action: () => Promise<T>): Promise<T> {
        await untilEnded(() => this.names(["upgrading"], "controller"), node.log);
        return this.inPhase(node, "preparing", action);
    }

    /** Runs at most `limit` nodes of a group at a time: after all pending checks, and workers after controllers. */
    upgrade<T>(node: Participant, group: string, limit: number, action: () => Promise<T>): Promise<T> {
        const ahead = (): string[] => [
            ...this.names(["preparing"]),
            ...(node.kind === "worker" ? this.names(["queued", "upgrading"], "controller") : []),
        ];
        const waiting = (): void => node.log.line("waiting for its turn in the rollout");
        return this.queues.run(group, limit, waiting, async () => {
            await untilEnded(ahead, node.log);
            return this.inPhase(node, "upgrading", action);
        });
    }

    /** Returns at once for the first node of a group. The others wait until its restart has succeeded or it has called `endTrial`. */
    async awaitTrial(group: string, { nodeName, log }: Pick<Participant, "nodeName" | "log">): Promise<void> {
        const ahead = (): string[] => {
            const first = this.trials.get(group) ?? nodeName;
            this.trials.set(group, first);
            return first === true || first === nodeName ? [] : [first];
        };
        await untilEnded(ahead, log);
    }

    /** Without a restart, the next node of the group goes first instead. */
    endTrial(group: string, nodeName: string, result: "restarted" | "not restarted" | "failed"): void {
        if (this.trials.get(group) !== nodeName) return;
        if (result === "failed") this.stopAt(nodeName);
        if (result === "not restarted") this.trials.delete(group);
        else this.trials.set(group, true);
    }

    /** All workers wait for one removal of the replaced controllers. */
    retireOnce(removal: () => Promise<void>): Promise<void> {
        return (this.retirement ??= removal());
    }

    stopAt(nodeName: string): void {
        this.failedAt ??= nodeName;
    }

    inProgress(): string[] {
        return this.names(["upgrading"]);
    }

    noteProgress(): void {
        this.completed += 1;
        for (const [node, phase] of this.phases) if (phase === "blocked") this.phases.set(node, "queued");
    }

    /** Waits only for updates that have already started. True if one has completed since `completed` had the value `since`. */
    async awaitProgress(node: Participant, since: number): Promise<boolean> {
        const active = (): string[] => (this.completed > since ? [] : this.names(["queued", "preparing", "upgrading"]));
        await this.inPhase(node, "blocked", () => untilEnded(active, node.log));
        return this.completed > since;
    }

    private async inPhase<T>(node: Participant, phase: Phase, action: () => Promise<T>): Promise<T> {
        this.phases.set(node, phase);
        try {
            return await action();
        } catch (error) {
            this.stopAt(node.nodeName);
            throw error;
        } finally {
            this.phases.set(node, "queued");
        }
    }

    private names(phases: readonly Phase[], kind?: NodeKind): string[] {
        return [...this.phases]
            .filter(([node, phase]) => phases.includes(phase) && (kind === undefined || node.kind === kind))
            .map(([{ nodeName }]) => nodeName);
    }
}
