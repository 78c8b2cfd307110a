import type { Failure } from "../model/manifest";
import type { Named, Program } from "./program";

/** `turns`: no other healthy node is interrupted (safety.md 36). `joins`: no further controller joins (safety.md 14). */
type Stopped = "turns" | "joins";

/** What a failure stops besides removals, and the name that the stopped operations report. */
interface Stop {
    readonly stops: Stopped;
    readonly name: string;
}

/**
 * The failures of this run. After any of them, no healthy node of that cluster is erased (safety.md 31). An operation logs its failure
 * before it releases a lock or a slot, so that the next node sees it. One failure can therefore have several entries.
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

    /** The name of the first node whose failure has stopped the cluster's turns or joins. */
    stoppedBy(clusterId: string | undefined, what: Stopped): string | undefined {
        return this.entries.find((entry) => entry.clusterId === clusterId && entry.stops === what)?.name;
    }
}
