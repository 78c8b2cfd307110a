import { type Bag, bagOf } from "../model/bag";
import { type DeclaredDependent, parseLifecycle } from "../model/intent";

type ClaimPurpose = "join" | "upgrade";

interface ComponentDependents {
    /**
     * The `owner` (resource identity) of the control plane's first controller, on which the other controllers depend.
     */
    readonly firstController: string;
    readonly nodes: readonly DeclaredDependent[];
    readonly claimedBy: Partial<Record<ClaimPurpose, string>>;
}

/**
 * For each control plane component, the node resources that depend on it. Pulumi starts their operations only after
 * the controllers have finished, so a controller uses this list to check their hosts and copy files to them early. The
 * list arrives in the hidden input `intent`.
 */
export class KnownDependents {
    private readonly byComponent = new Map<string, ComponentDependents>();
    private readonly byOwner = new Map<string, ComponentDependents>();

    /** Records the dependents from the inputs that a resource passes to the provider's `check`. */
    recordCheck({ owner, intent, lifecycle }: Bag): void {
        const { component } = parseLifecycle(lifecycle);
        if (typeof owner !== "string" || component === undefined) return;
        const { dependents } = bagOf(intent);
        if (Array.isArray(dependents))
            this.byComponent.set(component, {
                firstController: owner,
                nodes: dependents as DeclaredDependent[],
                claimedBy: {},
            });
        const componentDependents = this.byComponent.get(component);
        if (componentDependents !== undefined) this.byOwner.set(owner, componentDependents);
    }

    /** The nodes that cannot start before this controller is done. */
    listWaitingFor(owner: string): readonly DeclaredDependent[] {
        const { firstController, nodes = [] } = this.byOwner.get(owner) ?? {};
        return nodes.filter(({ kind }) => kind === "worker" || owner === firstController);
    }

    /**
     * Like `listWaitingFor`, but returns nodes only to the first controller that asks, so that two controllers never
     * write to the same host.
     */
    claim(owner: string, purpose: ClaimPurpose): readonly DeclaredDependent[] {
        const { claimedBy = {} } = this.byOwner.get(owner) ?? {};
        claimedBy[purpose] ??= owner;
        return claimedBy[purpose] === owner ? this.listWaitingFor(owner) : [];
    }
}
