/**
 * Tracks the "dependents" of each control plane component: the nodes that Pulumi processes only after a controller.
 *
 * With controllers c1 and c2 and worker w1, c2 waits for c1, and w1 waits for both. A controller's operation checks the
 * waiting hosts and copies files to them in advance. Pulumi has not sent their inputs to the provider at that point, so
 * the component passes them along in c1's internal input `intent`.
 *
 * An `owner` identifies a node resource, as organisation/project/stack/name.
 */
import type { RawObject } from "../model/raw-object";
import { type DeclaredDependent, parseIntent, parseLifecycle } from "../model/program/intent";

/** What the dependents are being prepared for. */
type ClaimPurpose = "join" | "upgrade";

interface ComponentDependents {
    /** The `owner` of the first controller in the component's `hosts` (c1). */
    readonly firstController: string;
    readonly nodes: readonly DeclaredDependent[];
    /** For each purpose, the `owner` of the controller that prepares the dependents. */
    readonly claimedBy: Partial<Record<ClaimPurpose, string>>;
}

export class KnownDependents {
    private readonly byComponent = new Map<string, ComponentDependents>();
    /** The same objects as in `byComponent`, keyed by the `owner` of each of the component's controllers. */
    private readonly byOwner = new Map<string, ComponentDependents>();

    /** Records the dependents from the inputs that a resource passes to the provider's `check`. */
    recordCheck({ owner, intent, lifecycle }: RawObject): void {
        const { component } = parseLifecycle(lifecycle);
        if (typeof owner !== "string" || component === undefined) return;
        const { dependents } = parseIntent(intent);
        if (dependents !== undefined)
            this.byComponent.set(component, { firstController: owner, nodes: dependents, claimedBy: {} });
        const componentDependents = this.byComponent.get(component);
        if (componentDependents !== undefined) this.byOwner.set(owner, componentDependents);
    }

    /** The nodes that cannot start before this controller is done. */
    listWaitingFor(owner: string): readonly DeclaredDependent[] {
        const { firstController, nodes = [] } = this.byOwner.get(owner) ?? {};
        return nodes.filter(({ kind }) => kind === "worker" || owner === firstController);
    }

    /**
     * Like `listWaitingFor`, but only one controller gets the nodes for each purpose: whichever calls earliest. The
     * other controllers get an empty list, so that two controllers never write to the same host.
     */
    claim(owner: string, purpose: ClaimPurpose): readonly DeclaredDependent[] {
        const { claimedBy = {} } = this.byOwner.get(owner) ?? {};
        claimedBy[purpose] ??= owner;
        return claimedBy[purpose] === owner ? this.listWaitingFor(owner) : [];
    }
}
