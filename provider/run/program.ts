import { isDeepStrictEqual } from "node:util";
import { shareAddress } from "../model/addresses";
import { type Bag, bagOf, holdsUnknown, isBag, isMissing } from "../model/bag";
import type { Ticket } from "../model/bootstrap";
import { kindOf, type NodeInputs, type NodeKind } from "../model/inputs";
import { type Lifecycle, lifecycleIn, type ListedHost } from "../model/intent";
import { type DeclaredGroup, type DeclaredNode, ownersOf, parseLinks, parseManifest } from "../model/manifest";
import { nodeKey } from "../model/owner";
import { DeclaredNodeIndex } from "../model/roster";
import type { NodeOutputs } from "../state/outputs";
import { Cascades } from "./cascades";
import { formerComponent } from "./former-component";
import { Replacements } from "./replacements";

/** A component resource (control plane or worker pool) as the current program declares it. */
export interface Component {
    /** The `owner` of each of its nodes is this prefix followed by the host's key. */
    readonly prefix: string;
    readonly hosts: readonly ListedHost[];
    /** Its removal settings and its `cluster`, shaped like inputs. */
    readonly settings: Bag;
    /** True if all new controllers join before the first old one leaves. */
    readonly joinsFirst: boolean;
    /** Undefined unless the program sets it explicitly. */
    readonly minControllers: number | undefined;
}

/** A node whose delete is the first half of its own replacement. */
export interface DeletedFirst {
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
export type Named = Pick<NodeInputs, "role" | "owner">;

export function keyOf({ role, owner }: Named): string {
    return nodeKey(kindOf(role), owner);
}

export function namedBy({ role, owner }: Bag): Named {
    return { role: kindOf(role), owner: String(owner) };
}

type Mutable<T> = { -readonly [K in keyof T]: T[K] };

interface Entry extends Mutable<DeclaredNode> {
    /**
     * True if the running program is known to declare this resource. A running program always sends the input `intent`,
     * so a `check` call without that input does not count.
     */
    isDeclared: boolean;
    /** Absent until the engine has checked the resource. */
    checked?: Checked;
    /** The unique output `token` of the node that this resource had in the state when the run began. */
    storedToken?: string;
    hasBegunCreate?: true;
    /** The resource has the option `replaceWith`, so the engine may delete it without a `check` or a `diff`. */
    isReplacedWith?: true | undefined;
}

interface Checked {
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
    readonly cascades = new Cascades();
    private readonly entries = new Map<string, Entry>();
    private readonly byFormerOwner = new Map<string, Entry>();
    private readonly groupsByKey = new Map<string, DeclaredGroup>();
    private readonly components = new Map<string, Component & { readonly encoded: string; clusterId?: unknown }>();
    private readonly manifests = new Set<unknown>();
    private index: DeclaredNodeIndex | undefined;

    /**
     * Records a `check` call. `given` are the inputs as the program wrote them; `inputs` are validated and have
     * defaults applied.
     */
    checked(kind: NodeKind, olds: Bag, given: Bag, inputs: Bag): void {
        const { owner, host, cluster, lifecycle, role, startupTaints } = inputs;
        if (typeof owner !== "string") return;
        const intent = bagOf(given["intent"]);
        this.declare(intent);
        const entry = this.entryFor(kind, owner, isBag(given["intent"]));
        const storedLifecycle = "owner" in olds ? lifecycleIn(olds["lifecycle"]) : undefined;
        const hasDefaultLimit = isMissing(bagOf(given["cluster"])["maxControllers"]);
        entry.checked = { inputs, intent, storedLifecycle, hasDefaultLimit, drain: bagOf(given["drain"]) };
        entry.hasKubelet = role !== "controller";
        entry.startupTaints = Array.isArray(startupTaints) ? startupTaints.map(String) : [];
        entry.component = lifecycleIn(lifecycle).component;
        if (entry.progress === "declared") entry.progress = "pending";
        if (typeof host === "string" && !holdsUnknown(host)) entry.host = host;
        this.noteFormerOwner(entry, olds["owner"]);
        this.replacements.confirm({ role: kind, owner });
        if (entry.component !== undefined) this.declareComponent(kind, entry.component, intent, cluster);
    }

    /** Records the nodes that are listed in the manifest of an `intent` input. */
    declare({ manifest, links }: Bag): void {
        if (this.manifests.has(manifest)) return;
        this.manifests.add(manifest);
        const linksOfGroups = parseLinks(links);
        for (const [at, group] of parseManifest(manifest).entries()) {
            const { kind, prefix, hosts, isComponent } = group;
            this.groupsByKey.set(nodeKey(kind, prefix), group);
            for (const { key, host, isReplacedWith } of hosts) {
                const entry = Object.assign(this.entryFor(kind, prefix + key), {
                    isReplacedWith,
                    links: linksOfGroups[at],
                });
                entry.host ??= host;
                entry.component ??= isComponent && prefix;
            }
        }
    }

    private declareComponent(kind: NodeKind, prefix: string, intent: Bag, cluster: unknown): void {
        const { hosts: encoded, settings, joinsFirst, minControllers } = intent;
        if (typeof encoded !== "string" || holdsUnknown(encoded)) return;
        const known = this.components.get(prefix);
        const hosts = known?.encoded === encoded ? known.hosts : (JSON.parse(encoded) as ListedHost[]);
        this.components.set(prefix, {
            ...{ prefix, encoded, hosts, joinsFirst: joinsFirst === true, clusterId: known?.clusterId },
            minControllers: typeof minControllers === "number" ? minControllers : undefined,
            settings: { ...bagOf(settings), cluster },
        });
        for (const { key, host } of hosts === known?.hosts ? [] : hosts)
            Object.assign(this.entryFor(kind, prefix + key), { component: prefix }).host ??= host;
    }

    /** Records a `diff` call: the resource's stored node, and whether Pulumi plans to replace it. */
    diffed(
        kind: NodeKind,
        olds: Bag,
        news: Bag,
        result: { replaces: readonly string[]; deleteBeforeReplace: boolean },
    ): void {
        const isReplaced = result.replaces.length > 0;
        const entry = this.entries.get(nodeKey(kind, news["owner"]));
        const { token, clusterId, machineId, status } = olds as Partial<NodeOutputs>;
        // Pulumi calls `diff` without `check` to find the dependents of a resource that it deletes before replacing. A
        // refresh does so too, but never with unknown values.
        if (entry?.checked === undefined) {
            if (isReplaced && holdsUnknown(news)) this.cascades.add(olds, news);
            return;
        }
        const { host } = news;
        if (typeof host === "string" && !holdsUnknown(host)) {
            const component = this.components.get(entry.component ?? "");
            if (component !== undefined && kind === "controller") component.clusterId = clusterId;
            const [old, deletesFirst] = [asReplaced(olds, entry.checked), result.deleteBeforeReplace];
            if (isReplaced) this.replacements.planned({ old, owner: entry.owner, host, deletesFirst });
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

    creating(node: Named): void {
        Object.assign(this.own(node) ?? {}, { hasBegunCreate: true, progress: "pending" });
    }

    /** Records the machine ID that a create has probed, to detect two resources that point to the same machine. */
    reached(node: Named, machineId: string): void {
        if (machineId !== "") Object.assign(this.own(node) ?? {}, { machineId });
    }

    /** Records that a create or an update has succeeded. */
    applied(outs: NodeOutputs): void {
        const { status, clusterId, machineId } = outs;
        if (status !== "joining") Object.assign(this.own(outs) ?? {}, { clusterId, machineId, progress: "joined" });
    }

    nodes(): DeclaredNode[] {
        return [...this.entries.values()].filter(({ isDeclared }) => isDeclared);
    }

    roster(): DeclaredNodeIndex {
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
    resourceOf(node: Named): DeclaredNode | undefined {
        return this.declared(node);
    }

    /** Undefined until the engine has checked the resource. */
    intentOf(node: Named): Bag | undefined {
        return this.own(node)?.checked?.intent;
    }

    /**
     * Whether the node's hook commands are Pulumi secrets. Undefined if its hooks differ from those in the program,
     * which can happen in a delete, because a delete uses the stored inputs.
     */
    hasSecretCommands(node: NodeInputs): boolean | undefined {
        const { inputs, intent } = this.own(node)?.checked ?? {};
        const isSecret = intent?.["hasSecretCommands"];
        return typeof isSecret === "boolean" && isDeepStrictEqual(inputs?.["hooks"], node.hooks) ? isSecret : undefined;
    }

    lifecycleOf(node: Named): Lifecycle {
        return lifecycleIn(this.own(node)?.checked?.inputs["lifecycle"]);
    }

    /** The bootstrap ticket: the random ID that permits the stack to create its cluster once. */
    ticketOf(node: Named): Ticket | undefined {
        const { id, urn } = bagOf(this.intentOf(node)?.["ticket"]);
        return typeof id === "string" && typeof urn === "string" ? { id, urn } : undefined;
    }

    /** True if the node's component has `bootstrap: true`, even if the bootstrap resource has not been created yet. */
    bootstraps(node: Named): boolean {
        return bagOf(this.intentOf(node)?.["ticket"])["urn"] !== undefined;
    }

    componentOf(node: Named): Component | undefined {
        return this.components.get(this.lifecycleOf(node).component ?? "");
    }

    /** The component whose host list no longer has this stored node. */
    droppedBy(node: NodeOutputs): Component | undefined {
        if (this.own(node)?.isDeclared === true) return undefined;
        return formerComponent(node, [...this.components.values()], () => shareAddress([node.host], this.hosts()));
    }

    /**
     * The `drain` settings that the program specifies for a stored node's resource, or else for its component.
     * Undefined if it has neither.
     */
    explicitDrain(node: NodeOutputs): Bag | undefined {
        const component = this.droppedBy(node);
        return this.declared(node)?.checked?.drain ?? (component && bagOf(component.settings["drain"]));
    }

    /**
     * The current hooks of a stored node's component. Per-host hooks are excluded, because they may refer to the
     * machine that replaces this one. For a host that was dropped from the list, `beforeRemove` is excluded too,
     * because its stored command may be a safeguard specific to that host.
     */
    sharedHooks(node: NodeOutputs): Bag {
        const { checked, component = "" } = this.declared(node) ?? {};
        const hooks = bagOf((this.components.get(component) ?? this.droppedBy(node))?.settings["hooks"]);
        const isShared = ([hook, commands]: [string, unknown]): boolean =>
            checked ? isDeepStrictEqual(bagOf(checked.inputs["hooks"])[hook], commands) : hook !== "beforeRemove";
        return Object.fromEntries(Object.entries(hooks).filter(isShared));
    }

    /**
     * Returns a value if this node is being deleted before its replacement is created. Pulumi deletes a replaced node
     * either before the create starts, or at the end of this or a later run.
     */
    deletedFirst(node: Named & Pick<NodeOutputs, "token">): DeletedFirst | undefined {
        if (this.cascades.has(node)) return { successor: undefined };
        const entry = this.declared(node);
        if (entry === undefined || entry.hasBegunCreate === true) return undefined;
        if (entry.checked === undefined && entry.isReplacedWith !== true) return undefined;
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
    isLastOfComponent(node: Named): boolean {
        const group = this.groupsByKey.get(nodeKey(kindOf(node.role), this.declared(node)?.component));
        return group !== undefined && ownersOf(group).every((owner) => this.isChecked(group.kind, owner));
    }

    /**
     * Raises the default `cluster.maxControllers` during a replacement, because new controllers join before old ones
     * leave. An explicit limit is never raised.
     */
    withRoomToReplace(inputs: NodeInputs): NodeInputs {
        if (this.own(inputs)?.checked?.hasDefaultLimit !== true) return inputs;
        const { cluster } = inputs;
        const limit = cluster.maxControllers;
        const room = this.componentOf(inputs)?.hosts.length ?? (this.replacements.isSuccessor(inputs) ? limit : 0);
        return room > limit ? inputs : { ...inputs, cluster: { ...cluster, maxControllers: limit + room } };
    }

    private isChecked(role: NodeKind, owner: string): boolean {
        return this.own({ role, owner })?.checked !== undefined;
    }

    private own(node: Named): Entry | undefined {
        return this.entries.get(keyOf(node));
    }

    /** Finds the declared resource, also under the name that it had before a Pulumi alias renamed it. */
    private declared(node: Named): Entry | undefined {
        const entry = this.byFormerOwner.get(keyOf(node)) ?? this.own(node);
        return entry?.isDeclared === true ? entry : undefined;
    }

    private noteFormerOwner(entry: Entry, owner: unknown): void {
        if (typeof owner !== "string" || owner === entry.owner) return;
        entry.formerOwner = owner;
        this.byFormerOwner.set(nodeKey(entry.kind, owner), entry);
        this.index = undefined;
    }

    private entryFor(kind: NodeKind, owner: string, isDeclared = true): Entry {
        const entry = this.own({ role: kind, owner }) ?? { kind, owner, progress: "declared", isDeclared };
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
function asReplaced(olds: Bag, { inputs, storedLifecycle }: Checked): NodeOutputs {
    const { protect: _, ...stored } = storedLifecycle ?? lifecycleIn(olds["lifecycle"]);
    const { retainOnDelete } = lifecycleIn(inputs["lifecycle"]);
    return { ...olds, lifecycle: { ...stored, ...(retainOnDelete && { retainOnDelete }) } } as unknown as NodeOutputs;
}
