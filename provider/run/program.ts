import { shareAddress } from "../model/addresses";
import { type Bag, bagOf, holdsUnknown, isMissing } from "../model/bag";
import { kindOf, type NodeInputs } from "../model/inputs";
import { keyIn, type Lifecycle, lifecycleIn, type ListedHost } from "../model/intent";
import { inputsOf, type NodeOutputs } from "../state/outputs";
import type { Ticket } from "../model/bootstrap";

/** A component as the current program declares it. */
export interface Component {
    readonly prefix: string;
    readonly hosts: readonly ListedHost[];
    /** Its removal settings and its `cluster`, shaped like inputs. */
    readonly settings: Bag;
    readonly joinsFirst: boolean;
    /** Only an explicit limit. */
    readonly minControllers: number | undefined;
}

/** A node that the engine deletes after creating its successor, or has deleted already. */
export interface Replacement {
    readonly old: NodeOutputs;
    /** Of the successor. */
    readonly owner: string;
    readonly host: string;
    readonly deletesFirst: boolean;
}

interface Resource {
    readonly host: unknown;
    readonly lifecycle: Lifecycle;
    /** From the stored inputs, which follow a change of resource options even without an update. */
    readonly storedLifecycle: Lifecycle | undefined;
    readonly hasDefaultLimit: boolean;
    readonly ticket: Ticket | undefined;
    readonly bootstraps: boolean;
}

/**
 * What the current program asks for, as far as the engine has shown it. The engine calls `check` only for targeted resources of an `up`
 * or a preview, never in `destroy` or `refresh`, with or without `--run-program`. A missing call therefore proves nothing.
 */
export class Program {
    private readonly resources = new Map<string, Resource>();
    private readonly components = new Map<string, Component & { readonly encoded: string }>();
    /** Cluster IDs by component. */
    private readonly controlPlanes = new Map<string, unknown>();
    /** By the token of the old node. */
    private readonly replacements = new Map<string, Replacement & { isConfirmed: boolean }>();

    /** `given`: as the program wrote them. `inputs`: checked, with defaults. */
    checked(olds: Bag, given: Bag, inputs: Bag): void {
        const { owner, host, cluster } = inputs;
        if (typeof owner !== "string") return;
        const lifecycle = lifecycleIn(inputs["lifecycle"]);
        const storedLifecycle = "owner" in olds ? lifecycleIn(olds["lifecycle"]) : undefined;
        const hasDefaultLimit = isMissing(bagOf(given["cluster"])["maxControllers"]);
        const { id, urn } = bagOf(bagOf(given["intent"])["ticket"]);
        const ticket = typeof id === "string" && typeof urn === "string" ? { id, urn } : undefined;
        this.resources.set(owner, {
            host,
            ticket,
            bootstraps: urn !== undefined,
            lifecycle,
            storedLifecycle,
            hasDefaultLimit,
        });
        // The engine checks a second time once it has accepted a replacement, which `protect` prevents.
        for (const one of this.replacements.values()) one.isConfirmed ||= one.owner === owner;
        if (lifecycle.component !== undefined) this.declare(lifecycle.component, bagOf(given["intent"]), cluster);
    }

    private declare(prefix: string, intent: Bag, cluster: unknown): void {
        const { hosts: encoded, settings, joinsFirst, minControllers } = intent;
        if (typeof encoded !== "string" || holdsUnknown(encoded)) return;
        const known = this.components.get(prefix);
        this.components.set(prefix, {
            ...{ prefix, encoded, joinsFirst: joinsFirst === true },
            minControllers: typeof minControllers === "number" ? minControllers : undefined,
            hosts: known?.encoded === encoded ? known.hosts : (JSON.parse(encoded) as ListedHost[]),
            settings: { ...bagOf(settings), cluster },
        });
    }

    diffed(olds: Bag, news: Bag, result: { replaces: readonly string[]; deleteBeforeReplace: boolean }): void {
        const { owner, host } = news;
        if (typeof owner !== "string" || typeof host !== "string" || holdsUnknown(host)) return;
        const resource = this.resources.get(owner);
        if (resource === undefined) return;
        const { component } = resource.lifecycle;
        if (component !== undefined && news["role"] !== "worker") this.controlPlanes.set(component, olds["clusterId"]);
        if (result.replaces.length === 0) return;
        // The engine itself enforces `protect` on a replacement.
        const { protect: _, ...stored } = resource.storedLifecycle ?? lifecycleIn(olds["lifecycle"]);
        const lifecycle = { ...stored, ...(resource.lifecycle.retainOnDelete && { retainOnDelete: true }) };
        const old = { ...olds, lifecycle } as unknown as NodeOutputs;
        const deletesFirst = result.deleteBeforeReplace;
        this.replacements.set(old.token, { old, owner, host, deletesFirst, isConfirmed: false });
    }

    /** Replacements of nodes of the same kind in that cluster, for a resource that is being created. */
    replacementsBeside({ owner, role }: NodeInputs, clusterId: string): Replacement[] {
        return [...this.replacements.values()]
            .filter(({ old }) => old.clusterId === clusterId && kindOf(old.role) === kindOf(role))
            .filter((one) => one.isConfirmed || one.owner === owner);
    }

    /** The replacements that the engine has accepted so far. */
    confirmedReplacements(): Replacement[] {
        return [...this.replacements.values()].filter(({ isConfirmed }) => isConfirmed);
    }

    /** Hosts that the program is known to keep. */
    hosts(): string[] {
        return [...this.resources.values()].flatMap(({ host }) => (typeof host === "string" ? [host] : []));
    }

    lifecycleOf(owner: string): Lifecycle {
        return this.resources.get(owner)?.lifecycle ?? {};
    }

    ticketOf(owner: string): Ticket | undefined {
        return this.resources.get(owner)?.ticket;
    }

    /** True if the node's component has `bootstrap: true`, also while the ticket is not known yet. */
    bootstraps(owner: string): boolean {
        return this.resources.get(owner)?.bootstraps === true;
    }

    componentOf(owner: string): Component | undefined {
        return this.components.get(this.lifecycleOf(owner).component ?? "");
    }

    /**
     * The hosts of a control plane that this run is expected to reach. All children wait for the first, so if that one was not checked,
     * the run is targeted and only checked children count. Otherwise a targeted run looks like a full one.
     */
    hostsInRun({ prefix, hosts }: Component): string[] {
        const checked = hosts.filter(({ key }) => this.resources.has(prefix + key));
        return (checked[0] === hosts[0] ? hosts : checked).flatMap(({ host }) => host ?? []);
    }

    /** The component whose host list no longer has this stored node. */
    droppedBy(node: NodeOutputs): Component | undefined {
        const all = [...this.components.values()];
        const [parent, ...others] = all.filter(({ prefix }) => this.isChild(node, prefix));
        if (parent === undefined) return all.find((component) => this.isFormerChild(node, component));
        if (others.length > 0 || this.isAmbiguous(node, parent)) return undefined;
        return parent.hosts.some(({ key }) => parent.prefix + key === node.owner) ? undefined : parent;
    }

    /** An alias renames only the children that stay. A controller that was dropped meanwhile still lists them as its siblings. */
    private isFormerChild(node: NodeOutputs, { prefix, hosts }: Component): boolean {
        const listed = hosts.flatMap(({ host }) => host ?? []);
        const siblings = inputsOf(node).cluster.controllers.map(({ host }) => host);
        const isSameCluster = node.role !== "worker" && this.controlPlanes.get(prefix) === node.clusterId;
        const wasListed = node.lifecycle?.component !== undefined && shareAddress(siblings, [node.host]);
        return isSameCluster && wasListed && shareAddress(siblings, listed) && !shareAddress([node.host], this.hosts());
    }

    /** Without a recorded component, `worker-gpu-a` fits the pools `worker` and `worker-gpu`, unless its key is its address. */
    private isAmbiguous({ role, owner, host, lifecycle }: NodeOutputs, { prefix }: Component): boolean {
        if (role !== "worker" || lifecycle?.component !== undefined || owner === prefix + host) return false;
        return [...this.components.keys()].some((other) => other !== prefix && owner.startsWith(other));
    }

    /** In state without a recorded component, the cluster settles an ambiguous name: it has one control plane. */
    private isChild(node: NodeOutputs, prefix: string): boolean {
        if (keyIn(prefix, node) !== undefined) return true;
        if (node.role === "worker" || node.lifecycle?.component !== undefined) return false;
        return node.owner.startsWith(prefix) && this.controlPlanes.get(prefix) === node.clusterId;
    }

    /** The default `cluster.maxControllers` limits the final size: during a replacement the new controllers come on top of it. */
    withRoomToReplace(inputs: NodeInputs): NodeInputs {
        const { owner, host, cluster } = inputs;
        if (this.resources.get(owner)?.hasDefaultLimit !== true) return inputs;
        const limit = cluster.maxControllers;
        const isSuccessor = [...this.replacements.values()].some(
            (one) => one.owner === owner && shareAddress([one.host], [host]),
        );
        const room = this.componentOf(owner)?.hosts.length ?? (isSuccessor ? limit : 0);
        return room > limit ? inputs : { ...inputs, cluster: { ...cluster, maxControllers: limit + room } };
    }
}
