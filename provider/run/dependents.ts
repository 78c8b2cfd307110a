import { type Bag, bagOf } from "../model/bag";
import { type DeclaredDependent, lifecycleIn } from "../model/intent";

type Purpose = "join" | "upgrade";

interface Declared {
    /**
     * The `owner` (resource identity) of the control plane's first controller, on which the other controllers depend.
     */
    readonly first: string;
    readonly nodes: readonly DeclaredDependent[];
    readonly claimedBy: Partial<Record<Purpose, string>>;
}

/**
 * For each control plane component, the node resources that depend on it. Pulumi starts their operations only after
 * the controllers have finished, so a controller uses this list to check their hosts and copy files to them early. The
 * list arrives in the hidden input `intent`.
 */
export class KnownDependents {
    private readonly byComponent = new Map<string, Declared>();
    private readonly byOwner = new Map<string, Declared>();

    /** Records the dependents from the inputs that a resource passes to the provider's `check`. */
    checked({ owner, intent, lifecycle }: Bag): void {
        const { component } = lifecycleIn(lifecycle);
        if (typeof owner !== "string" || component === undefined) return;
        const { dependents } = bagOf(intent);
        if (Array.isArray(dependents))
            this.byComponent.set(component, { first: owner, nodes: dependents as DeclaredDependent[], claimedBy: {} });
        const declared = this.byComponent.get(component);
        if (declared !== undefined) this.byOwner.set(owner, declared);
    }

    /** The nodes that cannot start before this controller is done. */
    of(owner: string): readonly DeclaredDependent[] {
        const { first, nodes = [] } = this.byOwner.get(owner) ?? {};
        return nodes.filter(({ kind }) => kind === "worker" || owner === first);
    }

    /**
     * Like `of`, but returns nodes only to the first controller that asks, so that two controllers never write to the
     * same host.
     */
    claim(owner: string, purpose: Purpose): readonly DeclaredDependent[] {
        const { claimedBy = {} } = this.byOwner.get(owner) ?? {};
        claimedBy[purpose] ??= owner;
        return claimedBy[purpose] === owner ? this.of(owner) : [];
    }
}
