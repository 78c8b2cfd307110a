/**
 * Pulumi runs node operations in parallel, so other operations continue after one has failed. They consult this log to
 * avoid weakening the cluster further. After any failure, the run removes and resets no healthy node of that cluster
 * (safety.md 31). For example, if the join of w2 fails, w1 is not removed.
 */
import type { FailedOperation } from "../model/program/manifest";
import type { NodeResourceId, Program } from "./program";

/**
 * What a failure can block for the rest of the run, besides removals.
 * - `turns`: the next steps of a rolling update. Each step takes a healthy node out of service, for example to restart
 *   it (safety.md 36).
 * - `joins`: joining another controller (safety.md 14).
 */
type BlockedActivity = "turns" | "joins";

interface FailureEffect {
    readonly blocks: BlockedActivity;
    /** The failed node's name, for the error messages of the blocked operations. */
    readonly name: string;
}

/**
 * The operations that have failed in this Pulumi run. An operation records its failure before releasing a lock, so that
 * the next lock holder sees the failure. The failure is recorded again when the operation returns, so one failure can
 * have several entries.
 */
export class FailureLog {
    private readonly entries: (FailedOperation & Partial<FailureEffect>)[] = [];

    constructor(private readonly program: Pick<Program, "resourceOf">) {}

    get all(): readonly FailedOperation[] {
        return this.entries;
    }

    add(node: NodeResourceId, clusterId: string | undefined, effect?: FailureEffect): void {
        // `owner` identifies the Pulumi resource. `links` identifies its cluster even without a cluster ID, for example
        // by the controllers' addresses.
        this.entries.push({ owner: node.owner, clusterId, links: this.program.resourceOf(node)?.links, ...effect });
    }

    /** The name of the first node, other than `ownName`, whose failure blocks `activity` in this cluster, if any. */
    findBlockingNode(clusterId: string | undefined, activity: BlockedActivity, ownName?: string): string | undefined {
        return this.entries.find(
            (entry) => entry.clusterId === clusterId && entry.blocks === activity && entry.name !== ownName,
        )?.name;
    }
}
