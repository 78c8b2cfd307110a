import type { Failure } from "../model/manifest";
import type { Named, Program } from "./program";

/**
 * What a failure blocks for the rest of the run.
 * - `turns`: taking another healthy node out of service, for example to restart it (safety.md 36).
 * - `joins`: joining another controller (safety.md 14).
 */
type Stopped = "turns" | "joins";

/**
 * What a failure blocks in addition to removals. `name` identifies the failed node in the errors of the blocked
 * operations.
 */
interface Stop {
    readonly stops: Stopped;
    readonly name: string;
}

/**
 * The operations that have failed in this Pulumi run. After a failure, no healthy node of that cluster is reset
 * (safety.md 31). An operation records its failure before it releases a lock, so that the next lock holder sees it, and
 * again when it returns. One failure can therefore have several entries.
 */
export class FailureLog {
    private readonly entries: (Failure & Partial<Stop>)[] = [];

    constructor(private readonly program: Pick<Program, "resourceOf">) {}

    get all(): readonly Failure[] {
        return this.entries;
    }

    add(node: Named, clusterId: string | undefined, stop?: Stop): void {
        this.entries.push({ owner: node.owner, clusterId, links: this.program.resourceOf(node)?.links, ...stop });
    }

    /** The name of the first node whose failure blocks `what` in this cluster, if any. */
    stoppedBy(clusterId: string | undefined, what: Stopped): string | undefined {
        return this.entries.find((entry) => entry.clusterId === clusterId && entry.stops === what)?.name;
    }
}
