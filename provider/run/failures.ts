import type { FailedOperation } from "../model/manifest";
import type { NodeResourceId, Program } from "./program";

/**
 * What a failure blocks for the rest of the run.
 * - `turns`: taking another healthy node out of service, for example to restart it (safety.md 36).
 * - `joins`: joining another controller (safety.md 14).
 */
type BlockedActivity = "turns" | "joins";

/**
 * What a failure blocks in addition to removals. `name` identifies the failed node in the errors of the blocked
 * operations.
 */
interface FailureEffect {
    readonly blocks: BlockedActivity;
    readonly name: string;
}

/**
 * The operations that have failed in this Pulumi run. After a failure, no healthy node of that cluster is reset
 * (safety.md 31). An operation records its failure before it releases a lock, so that the next lock holder sees it, and
 * again when it returns. One failure can therefore have several entries.
 */
export class FailureLog {
    private readonly entries: (FailedOperation & Partial<FailureEffect>)[] = [];

    constructor(private readonly program: Pick<Program, "resourceOf">) {}

    get all(): readonly FailedOperation[] {
        return this.entries;
    }

    add(node: NodeResourceId, clusterId: string | undefined, effect?: FailureEffect): void {
        this.entries.push({ owner: node.owner, clusterId, links: this.program.resourceOf(node)?.links, ...effect });
    }

    /** The name of the first node whose failure blocks `activity` in this cluster, if any. */
    findBlockingNode(clusterId: string | undefined, activity: BlockedActivity): string | undefined {
        return this.entries.find((entry) => entry.clusterId === clusterId && entry.blocks === activity)?.name;
    }
}
