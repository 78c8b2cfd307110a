/**
 * Fails a run, or its preview, once no step is left that could lift an obstacle. For example, w1 cannot be upgraded
 * while w2 is down. Failing at once could keep Pulumi from repairing w2, which it may show the provider only later.
 */
import type { MkeError } from "../basics/errors";
import type { Obstacle } from "../model/checks/obstacle";

/** The obstacles of one cluster. The call that proves one to be lasting throws its error. */
export class Obstacles {
    private pending: (Obstacle & { readonly error: MkeError })[] = [];
    private readonly unchanged = new Set<string>();

    add(obstacle: Obstacle, error: MkeError): void {
        this.pending.push({ ...obstacle, error });
        this.throwIfLasting();
    }

    /** This run leaves the node as it is: it has no diff, or its host is unreachable. */
    recordUnchanged({ nodeName, owner }: { readonly nodeName: string; readonly owner: string }): void {
        this.unchanged.add(nodeName).add(owner);
        this.throwIfLasting();
    }

    private throwIfLasting(): void {
        const lasting = this.pending.find(
            ({ nodes, tolerated }) => nodes.filter((node) => this.unchanged.has(node)).length > tolerated,
        );
        if (lasting === undefined) return;
        this.pending = [];
        throw lasting.error;
    }
}
