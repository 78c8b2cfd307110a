import { isDeepStrictEqual } from "node:util";
import { haveCommonAddress } from "../model/addresses";
import { type Bag, bagOf, containsUnknown, isBag, isMissing } from "../model/bag";
import type { BootstrapTicket } from "../model/bootstrap";
import { nodeKindOf, type NodeInputs, type NodeKind } from "../model/inputs";
import { type Lifecycle, parseLifecycle, type ListedHost } from "../model/intent";
import { type DeclaredGroup, type DeclaredNode, ownersOf, parseClusterLinks, parseManifest } from "../model/manifest";
import { nodeKey } from "../model/owner";
import { DeclaredNodeIndex } from "../model/declared-node-index";
import type { NodeOutputs } from "../state/outputs";
import { CascadingDeletes } from "./cascades";
import { findFormerComponent } from "./former-component";
import { Replacements } from "./replacements";

/** A component resource (control plane or worker pool) as the current program declares it. */
export interface Component {
    /** The `owner` of each of its nodes is this prefix followed by the host's key. */
    readonly prefix: string;
    readonly hosts: readonly ListedHost[];
    /** Its removal settings (such as `drain`) and its `cluster`, in the same format as a node's inputs. */
    readonly settings: Bag;
    /** True if all new controllers join before the first old one leaves. */
    readonly joinsFirst: boolean;
    /** Undefined unless the program sets it explicitly. */
    readonly minControllers: number | undefined;
}

/** A node whose delete is the first half of its own replacement. */
export interface DeleteBeforeReplace {
    /**
     * The replacement's inputs. Undefined if the node is deleted because its machine is replaced: that delete runs
     * before Pulumi passes the new inputs to `check`.
     */
    readonly successor: Bag | undefined;
}

/**
 * The fields that identify a node resource. `owner` consists of its organisation, project, stack, parent types and
 * name.
 */
export type NodeResourceId = Pick<NodeInputs, "role" | "owner">;

export function resourceKeyOf({ role, owner }: NodeResourceId): string {
    return nodeKey(nodeKindOf(role), owner);
}

export function parseResourceId({ role, owner }: Bag): NodeResourceId {
    return { role: nodeKindOf(role), owner: String(owner) };
}

type Mutable<T> = { -readonly [K in keyof T]: T[K] };

interface ResourceEntry extends Mutable<DeclaredNode> {
    /**
     * True if the running program is known to declare this resource. A running program always sends the input `intent`,
     * so a `check` call without that input does not count.
     */
    isDeclared: boolean;
    /** Absent until the engine has checked the resource. */
    checked?: CheckRecord;
    /** The unique output `token` of the node that this resource had in the state when the run began. */
    storedToken?: string;
    hasBegunCreate?: true;
    /** The resource has the option `replaceWith`, so the engine may delete it without a `check` or a `diff`. */
    isReplacedWith?: true | undefined;
}

interface CheckRecord {
    /** The inputs with defaults applied. */
    readonly inputs: Bag;
    readonly intent: Bag;
    /**
     * Resource options such as `protect`. Read from the stored inputs, which Pulumi saves even if it runs no update.
     */
    readonly storedLifecycle: Lifecycle | undefined;
    /** True if the program does not set `cluster.maxControllers`. */
    readonly hasDefaultLimit: boolean;
    /** `drain` without defaults. */
    readonly drain: Bag;
}

/**
 * The nodes that the current Pulumi program declares, and the progress of each in this run.
 *
 * A provider sees one resource at a time, so the SDK passes facts about the whole program to `check` in the hidden
 * input `intent`. They include the manifest, which lists all declared nodes.
 *
 * Pulumi calls `check` only for the targeted resources of an `up` or a preview whose dependencies have not failed, and
 * never in `destroy` or `refresh`. A missing call therefore does not prove that a node was removed from the program.
 */
export class Program {
    readonly replacements = new Replacements();
    readonly cascades = new CascadingDeletes();
    private readonly entries = new Map<string, ResourceEntry>();
    private readonly byFormerOwner = new Map<string, ResourceEntry>();
    private readonly groupsByKey = new Map<string, DeclaredGroup>();
    private readonly components = new Map<string, Component & { readonly hostsJson: string; clusterId?: unknown }>();
    private readonly manifests = new Set<unknown>();
    private index: DeclaredNodeIndex | undefined;

    /**
     * Records a `check` call. `rawInputs` are the inputs as the program wrote them; `inputs` are validated and have
     * defaults applied.
     */
    recordCheck(kind: NodeKind, olds: Bag, rawInputs: Bag, inputs: Bag): void {
        const { owner, host, cluster, lifecycle, role, startupTaints } = inputs;
        if (typeof owner !== "string") return;
        const intent = bagOf(rawInputs["intent"]);
        this.recordManifest(intent);
        const entry = this.getOrCreateEntry(kind, owner, isBag(rawInputs["intent"]));
        const storedLifecycle = "owner" in olds ? parseLifecycle(olds["lifecycle"]) : undefined;
        const hasDefaultLimit = isMissing(bagOf(rawInputs["cluster"])["maxControllers"]);
        entry.checked = { inputs, intent, storedLifecycle, hasDefaultLimit, drain: bagOf(rawInputs["drain"]) };
        entry.hasKubelet = role !== "controller";
        entry.startupTaints = Array.isArray(startupTaints) ? startupTaints.map(String) : [];
        entry.component = parseLifecycle(lifecycle).component;
        if (entry.progress === "declared") entry.progress = "pending";
        if (typeof host === "string" && !containsUnknown(host)) entry.host = host;
        this.noteFormerOwner(entry, olds["owner"]);
        this.replacements.confirm({ role: kind, owner });
        if (entry.component !== undefined) this.recordComponent(kind, entry.component, intent, cluster);
    }

    /** Records the nodes that are listed in the manifest of an `intent` input. */
    recordManifest({ manifest, links }: Bag): void {
        if (this.manifests.has(manifest)) return;
        this.manifests.add(manifest);
        const linksOfGroups = parseClusterLinks(links);
        for (const [groupIndex, group] of parseManifest(manifest).entries()) {
            const { kind, prefix, hosts, isComponent } = group;
            this.groupsByKey.set(nodeKey(kind, prefix), group);
            for (const { key, host, isReplacedWith } of hosts) {
                const entry = Object.assign(this.getOrCreateEntry(kind, prefix + key), {
                    isReplacedWith,
                    links: linksOfGroups[groupIndex],
                });
                entry.host ??= host;
                entry.component ??= isComponent && prefix;
            }
        }
    }

    private recordComponent(kind: NodeKind, prefix: string, intent: Bag, cluster: unknown): void {
        const { hosts: hostsJson, settings, joinsFirst, minControllers } = intent;
        if (typeof hostsJson !== "string" || containsUnknown(hostsJson)) return;
        const existing = this.components.get(prefix);
        const hosts = existing?.hostsJson === hostsJson ? existing.hosts : (JSON.parse(hostsJson) as ListedHost[]);
        this.components.set(prefix, {
            ...{ prefix, hostsJson, hosts, joinsFirst: joinsFirst === true, clusterId: existing?.clusterId },
            minControllers: typeof minControllers === "number" ? minControllers : undefined,
            settings: { ...bagOf(settings), cluster },
        });
        for (const { key, host } of hosts === existing?.hosts ? [] : hosts)
            Object.assign(this.getOrCreateEntry(kind, prefix + key), { component: prefix }).host ??= host;
    }

    /** Records a `diff` call: the resource's stored node, and whether Pulumi plans to replace it. */
    recordDiff(
        kind: NodeKind,
        olds: Bag,
        news: Bag,
        result: { replaces: readonly string[]; deleteBeforeReplace: boolean },
    ): void {
        const isReplaced = result.replaces.length > 0;
        const entry = this.entries.get(nodeKey(kind, news["owner"]));
        const { token, clusterId, machineId, status } = olds as Partial<NodeOutputs>;
        // Pulumi calls `diff` without `check` to find the dependents of a resource that it deletes before replacing. A
        // refresh also calls `diff` without `check`, but never passes unknown values.
        if (entry?.checked === undefined) {
            if (isReplaced && containsUnknown(news)) this.cascades.add(olds, news);
            return;
        }
        const { host } = news;
        if (typeof host === "string" && !containsUnknown(host)) {
            const component = this.components.get(entry.component ?? "");
            if (component !== undefined && kind === "controller") component.clusterId = clusterId;
            const [old, deletesFirst] = [toReplacedNode(olds, entry.checked), result.deleteBeforeReplace];
            if (isReplaced) this.replacements.recordPlanned({ old, owner: entry.owner, host, deletesFirst });
        }
        // Only the first `diff` counts. A second one comes from the refresh of a replaced node that still awaits its
        // delete.
        if (entry.storedToken !== undefined) return;
        this.noteFormerOwner(entry, olds["owner"]);
        Object.assign(
            entry,
            { storedToken: token, clusterId, isReplacement: isReplaced },
            !isReplaced && { machineId },
        );
        entry.progress = isReplaced || status === "joining" ? "pending" : "joined";
    }

    recordCreateStart(node: NodeResourceId): void {
        Object.assign(this.findEntry(node) ?? {}, { hasBegunCreate: true, progress: "pending" });
    }

    /** Records the machine ID that a create has probed, to detect two resources that point to the same machine. */
    recordMachineId(node: NodeResourceId, machineId: string): void {
        if (machineId !== "") Object.assign(this.findEntry(node) ?? {}, { machineId });
    }

    /** Records that a create or an update has succeeded. */
    recordApplied(outs: NodeOutputs): void {
        const { status, clusterId, machineId } = outs;
        if (status !== "joining")
            Object.assign(this.findEntry(outs) ?? {}, { clusterId, machineId, progress: "joined" });
    }

    nodes(): DeclaredNode[] {
        return [...this.entries.values()].filter(({ isDeclared }) => isDeclared);
    }

    nodeIndex(): DeclaredNodeIndex {
        return (this.index ??= new DeclaredNodeIndex(this.nodes()));
    }

    groups(): DeclaredGroup[] {
        return [...this.groupsByKey.values()];
    }

    /** The inputs of the resources that the engine has checked so far. */
    checkedInputs(): Bag[] {
        return [...this.entries.values()].flatMap(({ checked }) => (checked === undefined ? [] : [checked.inputs]));
    }

    /** Hosts that the program is known to keep. */
    hosts(): string[] {
        return this.checkedInputs().flatMap(({ host }) => (typeof host === "string" ? [host] : []));
    }

    /** The resource of the current program that this stored node belongs to, or belonged to before it was replaced. */
    resourceOf(node: NodeResourceId): DeclaredNode | undefined {
        return this.findDeclaredEntry(node);
    }

    /** Undefined until the engine has checked the resource. */
    intentOf(node: NodeResourceId): Bag | undefined {
        return this.findEntry(node)?.checked?.intent;
    }

    /**
     * Whether the node's hook commands are Pulumi secrets. Undefined if its hooks differ from those in the program,
     * which can happen in a delete, because a delete uses the stored inputs.
     */
    hasSecretCommands(node: NodeInputs): boolean | undefined {
        const { inputs, intent } = this.findEntry(node)?.checked ?? {};
        const isSecret = intent?.["hasSecretCommands"];
        return typeof isSecret === "boolean" && isDeepStrictEqual(inputs?.["hooks"], node.hooks) ? isSecret : undefined;
    }

    lifecycleOf(node: NodeResourceId): Lifecycle {
        return parseLifecycle(this.findEntry(node)?.checked?.inputs["lifecycle"]);
    }

    /** The bootstrap ticket: the random ID that permits the stack to create its cluster once. */
    ticketOf(node: NodeResourceId): BootstrapTicket | undefined {
        const { id, urn } = bagOf(this.intentOf(node)?.["ticket"]);
        return typeof id === "string" && typeof urn === "string" ? { id, urn } : undefined;
    }

    /** True if the node's component has `bootstrap: true`, even if the bootstrap resource has not been created yet. */
    isBootstrapEnabled(node: NodeResourceId): boolean {
        return bagOf(this.intentOf(node)?.["ticket"])["urn"] !== undefined;
    }

    componentOf(node: NodeResourceId): Component | undefined {
        return this.components.get(this.lifecycleOf(node).component ?? "");
    }

    /** The component whose host list no longer has this stored node. */
    findDroppingComponent(node: NodeOutputs): Component | undefined {
        if (this.findEntry(node)?.isDeclared === true) return undefined;
        return findFormerComponent(node, [...this.components.values()], () =>
            haveCommonAddress([node.host], this.hosts()),
        );
    }

    /**
     * The `drain` settings that the program specifies for a stored node's resource, or else for its component.
     * Undefined if it has neither.
     */
    explicitDrain(node: NodeOutputs): Bag | undefined {
        const component = this.findDroppingComponent(node);
        return this.findDeclaredEntry(node)?.checked?.drain ?? (component && bagOf(component.settings["drain"]));
    }

    /**
     * The current hooks of a stored node's component. Per-host hooks are excluded, because they may refer to the
     * machine that replaces this one. For a host that was dropped from the list, `beforeRemove` is excluded too,
     * because its stored command may be a safeguard specific to that host.
     */
    sharedHooks(node: NodeOutputs): Bag {
        const { checked, component = "" } = this.findDeclaredEntry(node) ?? {};
        const hooks = bagOf((this.components.get(component) ?? this.findDroppingComponent(node))?.settings["hooks"]);
        const isShared = ([hook, commands]: [string, unknown]): boolean =>
            checked ? isDeepStrictEqual(bagOf(checked.inputs["hooks"])[hook], commands) : hook !== "beforeRemove";
        return Object.fromEntries(Object.entries(hooks).filter(isShared));
    }

    /**
     * Returns a value if this node is being deleted before its replacement is created. Pulumi deletes a replaced node
     * either before the create starts, or at the end of this or a later run.
     */
    findDeleteBeforeReplace(node: NodeResourceId & Pick<NodeOutputs, "token">): DeleteBeforeReplace | undefined {
        if (this.cascades.has(node)) return { successor: undefined };
        const entry = this.findDeclaredEntry(node);
        if (entry === undefined || entry.hasBegunCreate === true) return undefined;
        if (entry.checked === undefined && entry.isReplacedWith !== true) return undefined;
        // A different token means that an earlier run has already replaced this node, and only its delete remains.
        return (entry.storedToken ?? node.token) === node.token ? { successor: entry.checked?.inputs } : undefined;
    }

    /**
     * The hosts of a control plane that this run is expected to process. A provider cannot see `--target`, so this is a
     * guess. All controllers depend on the first: if Pulumi has not checked the first, the run is targeted and only the
     * checked hosts count. Otherwise all hosts count.
     */
    hostsInRun({ prefix, hosts }: Component): string[] {
        const checked = hosts.filter(({ key }) => this.isChecked("controller", prefix + key));
        return (checked[0] === hosts[0] ? hosts : checked).flatMap(({ host }) => host ?? []);
    }

    /** True if the engine has checked every node of this node's component. */
    isComponentFullyChecked(node: NodeResourceId): boolean {
        const group = this.groupsByKey.get(nodeKey(nodeKindOf(node.role), this.findDeclaredEntry(node)?.component));
        return group !== undefined && ownersOf(group).every((owner) => this.isChecked(group.kind, owner));
    }

    /**
     * Raises the default `cluster.maxControllers` during a replacement, because new controllers join before old ones
     * leave. An explicit limit is never raised.
     */
    withSurgeLimit(inputs: NodeInputs): NodeInputs {
        if (this.findEntry(inputs)?.checked?.hasDefaultLimit !== true) return inputs;
        const { cluster } = inputs;
        const limit = cluster.maxControllers;
        const surge = this.componentOf(inputs)?.hosts.length ?? (this.replacements.isSuccessor(inputs) ? limit : 0);
        // Keep the limit if the program lists more controllers than it allows, because that excess is not temporary.
        return surge > limit ? inputs : { ...inputs, cluster: { ...cluster, maxControllers: limit + surge } };
    }

    private isChecked(role: NodeKind, owner: string): boolean {
        return this.findEntry({ role, owner })?.checked !== undefined;
    }

    private findEntry(node: NodeResourceId): ResourceEntry | undefined {
        return this.entries.get(resourceKeyOf(node));
    }

    /** Finds the declared resource, also under the name that it had before a Pulumi alias renamed it. */
    private findDeclaredEntry(node: NodeResourceId): ResourceEntry | undefined {
        const entry = this.byFormerOwner.get(resourceKeyOf(node)) ?? this.findEntry(node);
        return entry?.isDeclared === true ? entry : undefined;
    }

    private noteFormerOwner(entry: ResourceEntry, owner: unknown): void {
        if (typeof owner !== "string" || owner === entry.owner) return;
        entry.formerOwner = owner;
        this.byFormerOwner.set(nodeKey(entry.kind, owner), entry);
        this.index = undefined;
    }

    private getOrCreateEntry(kind: NodeKind, owner: string, isDeclared = true): ResourceEntry {
        const entry = this.findEntry({ role: kind, owner }) ?? { kind, owner, progress: "declared", isDeclared };
        entry.isDeclared ||= isDeclared;
        this.entries.set(nodeKey(kind, owner), entry);
        this.index = undefined;
        return entry;
    }
}

/**
 * The stored node with the options that govern its delete. `protect` is omitted, because the engine itself enforces it
 * on a replacement.
 */
function toReplacedNode(olds: Bag, { inputs, storedLifecycle }: CheckRecord): NodeOutputs {
    const { protect: _, ...stored } = storedLifecycle ?? parseLifecycle(olds["lifecycle"]);
    const { retainOnDelete } = parseLifecycle(inputs["lifecycle"]);
    return { ...olds, lifecycle: { ...stored, ...(retainOnDelete && { retainOnDelete }) } } as unknown as NodeOutputs;
}
