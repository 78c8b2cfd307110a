/**
 * Records what the user's Pulumi program declares. Pulumi shows a provider one resource at a time, but safe changes
 * need the whole picture. For example, a delete of controller c1 does not say whether the user dropped c1 from `hosts`,
 * or whether Pulumi is about to create c1's replacement. The SDK therefore adds facts about the whole program to a
 * hidden input, `intent`. This file combines those facts with the `check` and `diff` calls seen so far.
 *
 * Terms:
 * - A resource is a ControllerNode or WorkerNode in the program. Its ID is the input `owner`, which resembles a URN.
 * - A stored node is a resource's k0s node as saved in the Pulumi state. Its ID is the output `token`. A replacement
 *   keeps the `owner`, but the new node gets a new `token`.
 * - A component is a control plane or a worker pool. It has one child resource for each entry of its `hosts`.
 * - A group is either a component or a single resource outside any component.
 * - The manifest is the list of groups in `intent`. It is unrelated to Kubernetes manifests.
 * - A `RawObject` is an untyped object of Pulumi properties.
 */
import { isDeepStrictEqual } from "node:util";
import { haveCommonAddress } from "../model/addresses";
import { type RawObject, objectOrEmpty, containsUnknown, isObject, isMissing } from "../model/raw-object";
import type { BootstrapTicket } from "../model/membership/bootstrap";
import { nodeKindOf, type NodeInputs, type NodeKind } from "../model/inputs";
import { type Lifecycle, type ListedHost, type NodeIntent, parseIntent, parseLifecycle } from "../model/program/intent";
import {
    type DeclaredGroup,
    type DeclaredNode,
    ownersOf,
    parseClusterLinks,
    parseManifest,
    type Standings,
} from "../model/program/manifest";
import { nodeKey } from "../model/program/owner";
import { DeclaredNodeIndex } from "../model/program/declared-node-index";
import type { NodeOutputs } from "../state/outputs";
import { needsMaintenance } from "../state/pending-maintenance";
import { needsUpgrade } from "../state/pending-upgrade";
import { CascadingDeletes } from "./cascades";
import { findFormerComponent } from "./former-component";
import { Replacements } from "./replacements";

/** A component resource (control plane or worker pool) as the current program declares it. */
export interface Component {
    /** A child resource's `owner` is this prefix followed by the child's key in `hosts`. */
    readonly prefix: string;
    readonly hosts: readonly ListedHost[];
    /** The component's removal settings (such as `drain`) and `cluster`, in the same format as a node's inputs. */
    readonly settings: RawObject;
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
    readonly successor: RawObject | undefined;
}

/** Identifies a resource. `role` is needed because a worker and a controller may have the same `owner`. */
export type NodeResourceId = Pick<NodeInputs, "role" | "owner">;

export function resourceKeyOf({ role, owner }: NodeResourceId): string {
    return nodeKey(nodeKindOf(role), owner);
}

export function parseResourceId({ role, owner }: RawObject): NodeResourceId {
    return { role: nodeKindOf(role), owner: String(owner) };
}

/** The inputs that decide which pods a Node admits, and whether they work there. */
const PLACEMENT_INPUTS = [
    ...["labels", "taints", "installFlags", "role", "host", "nodeName", "triggers"],
    ...["environment", "files", "dataDir", "kubeletRootDir", "k0s", "k0sConfig", "maintenance", "restartTriggers"],
];

type Mutable<T> = { -readonly [K in keyof T]: T[K] };

/**
 * What this run knows about one resource. The inherited `progress` is "declared" until Pulumi calls `check`, then
 * "pending" until the node is known to be in the cluster, then "joined".
 */
interface ResourceEntry extends Mutable<DeclaredNode> {
    /**
     * False if the resource is known only from a `check` call without `intent`. A running program always sends
     * `intent`, so such a call does not prove that the program declares the resource. Independent of `progress`.
     */
    isDeclared: boolean;
    /** Absent until the engine has checked the resource. */
    checked?: CheckRecord;
    /** The `token` of the resource's stored node when the run began. */
    storedToken?: string | undefined;
    hasBegunCreate?: true;
    /** The resource has the option `replaceWith`, so the engine may delete it without a `check` or a `diff`. */
    isReplacedWith?: true | undefined;
}

interface CheckRecord {
    /** The inputs with defaults applied. */
    readonly inputs: RawObject;
    readonly intent: NodeIntent;
    /**
     * The resource options, such as `protect`, that the SDK copied into the input `lifecycle` in an earlier run. They
     * are read from the stored inputs, because Pulumi saves inputs even if it runs no update.
     */
    readonly storedLifecycle: Lifecycle | undefined;
    /** True if the program does not set `cluster.maxControllers`. */
    readonly usesDefaultMaxControllers: boolean;
    /** `drain` without defaults. */
    readonly drain: RawObject;
    /** `timeouts` without defaults. */
    readonly timeouts: RawObject;
}

/**
 * The resources that the current Pulumi program declares, and the progress of each in this run.
 *
 * A missing `check` call does not prove that a resource was removed from the program. Pulumi also skips `check` in
 * `destroy` and `refresh`, for resources outside `--target`, and for resources whose dependencies have failed.
 */
export class Program {
    readonly replacements = new Replacements();
    /** The nodes that Pulumi deletes because a dependency, such as their VM, is replaced with `deleteBeforeReplace`. */
    readonly cascades = new CascadingDeletes();
    /** The number of manifests received. Nodes that are declared after an `await` have a manifest of their own. */
    batchCount = 0;
    /** Pulumi has begun its final deletes, so the program declares nothing more. */
    isComplete = false;
    /** The program has thrown, so a node that it has not declared may not be dropped. */
    hasFailed = false;
    /** How many stored controllers the manifests have dropped. */
    droppedControllerCount = 0;
    /** `HostListReview` sets this once it has read the state. */
    readStandings: (() => Standings) | undefined;
    /** Pulumi has checked a resource that is in the state. */
    hasStoredNodes = false;
    private readonly entries = new Map<string, ResourceEntry>();
    /** The resources that a Pulumi alias renames, indexed by their old `owner`. */
    private readonly byFormerOwner = new Map<string, ResourceEntry>();
    private readonly groupsByKey = new Map<string, DeclaredGroup>();
    /** Indexed by prefix. `hostsJson` is kept so that the same host list is not parsed again for every child. */
    private readonly components = new Map<string, Component & { readonly hostsJson: string; clusterId?: unknown }>();
    private readonly recordedManifests = new Set<string | undefined>();
    private readonly deletedNodes: NodeOutputs[] = [];
    private index: DeclaredNodeIndex | undefined;

    /**
     * Records a `check` call. `rawInputs` are the inputs as the program wrote them; `inputs` are validated and have
     * defaults applied.
     */
    recordCheck(kind: NodeKind, olds: RawObject, rawInputs: RawObject, inputs: RawObject): void {
        const { owner, host, cluster, lifecycle, role, startupTaints } = inputs;
        if (typeof owner !== "string") return;
        const intent = parseIntent(rawInputs["intent"]);
        this.recordGroups(intent);
        const entry = this.getOrCreateEntry(kind, owner, { isDeclared: isObject(rawInputs["intent"]) });
        this.hasStoredNodes ||= "owner" in olds;
        const storedLifecycle = "owner" in olds ? parseLifecycle(olds["lifecycle"]) : undefined;
        const usesDefaultMaxControllers = isMissing(objectOrEmpty(rawInputs["cluster"])["maxControllers"]);
        entry.checked = {
            inputs,
            intent,
            storedLifecycle,
            usesDefaultMaxControllers,
            drain: objectOrEmpty(rawInputs["drain"]),
            timeouts: objectOrEmpty(rawInputs["timeouts"]),
        };
        entry.hasKubelet = role !== "controller";
        entry.startupTaints = Array.isArray(startupTaints) ? startupTaints.map(String) : [];
        const isSettled = PLACEMENT_INPUTS.every((name) => isDeepStrictEqual(olds[name], inputs[name]));
        entry.settledLabels = isSettled ? objectOrEmpty(inputs["labels"]) : undefined;
        entry.component = parseLifecycle(lifecycle).component;
        if (entry.progress === "declared") entry.progress = "pending";
        if (typeof host === "string" && !containsUnknown(host)) entry.host = host;
        this.noteFormerOwner(entry, olds["owner"]);
        // Pulumi calls `check` a second time, after `diff`, only if it goes ahead with a replacement.
        this.replacements.confirm({ role: kind, owner });
        if (entry.component !== undefined) this.recordComponent(kind, entry.component, intent, cluster);
    }

    /** Records the `intent` input of a resource that is not a node, and only carries the manifest. */
    recordManifest(rawIntent: unknown): void {
        this.recordGroups(parseIntent(rawIntent));
    }

    /**
     * Records the resources in the manifest. For each group, `links` lists strings that identify the group's cluster,
     * such as controller addresses.
     */
    private recordGroups({ manifest, links, hasFailed = false }: NodeIntent): void {
        this.hasFailed ||= hasFailed;
        if (this.recordedManifests.has(manifest)) return;
        this.recordedManifests.add(manifest);
        const clusterLinksByGroup = parseClusterLinks(links);
        const groups = parseManifest(manifest);
        if (groups.length > 0) this.batchCount += 1;
        for (const [groupIndex, group] of groups.entries()) {
            const { kind, prefix, hosts, isComponent } = group;
            this.groupsByKey.set(nodeKey(kind, prefix), group);
            for (const { key, host, isReplacedWith } of hosts) {
                const entry = this.getOrCreateEntry(kind, prefix + key);
                entry.isReplacedWith = isReplacedWith;
                entry.links = clusterLinksByGroup[groupIndex];
                entry.host ??= host;
                entry.component ??= isComponent && prefix;
            }
        }
    }

    private recordComponent(kind: NodeKind, prefix: string, intent: NodeIntent, cluster: unknown): void {
        const { hosts: hostsJson, settings, joinsFirst = false, minControllers } = intent;
        if (hostsJson === undefined || containsUnknown(hostsJson)) return;
        const existing = this.components.get(prefix);
        const hosts = existing?.hostsJson === hostsJson ? existing.hosts : (JSON.parse(hostsJson) as ListedHost[]);
        this.components.set(prefix, {
            prefix,
            hostsJson,
            hosts,
            joinsFirst,
            clusterId: existing?.clusterId,
            minControllers,
            settings: { ...settings, cluster },
        });
        if (hosts === existing?.hosts) return;
        for (const { key, host } of hosts) {
            const entry = this.getOrCreateEntry(kind, prefix + key);
            entry.component = prefix;
            entry.host ??= host;
        }
    }

    /** Records a `diff` call: the resource's stored node, and whether Pulumi plans to replace it. */
    recordDiff(
        kind: NodeKind,
        olds: NodeOutputs,
        news: RawObject,
        result: { replaces: readonly string[]; deleteBeforeReplace: boolean },
    ): void {
        const isReplaced = result.replaces.length > 0;
        const entry = this.entries.get(nodeKey(kind, news["owner"]));
        const { token, clusterId, machineId, status } = olds;
        // Pulumi calls `diff` without `check` in two cases: in a refresh, and to find the nodes of a cascading delete
        // (see `cascades`). Only the second case passes unknown values.
        if (entry?.checked === undefined) {
            if (isReplaced && containsUnknown(news)) this.cascades.add(olds, news);
            return;
        }
        const { host } = news;
        if (typeof host === "string" && !containsUnknown(host)) {
            const component = this.components.get(entry.component ?? "");
            if (component !== undefined && kind === "controller") component.clusterId = clusterId;
            const old = toReplacedNode(olds, entry.checked);
            const deletesFirst = result.deleteBeforeReplace;
            if (isReplaced) this.replacements.recordPlanned({ old, owner: entry.owner, host, deletesFirst });
        }
        // Only the first `diff` describes the resource's current node. A second `diff` comes from refreshing an old
        // node that has been replaced but not yet deleted.
        if (entry.storedToken !== undefined) return;
        this.noteFormerOwner(entry, olds.owner);
        entry.storedToken = token;
        entry.clusterId = clusterId;
        entry.isReplacement = isReplaced;
        if (!isReplaced) Object.assign(entry, { machineId, keptNode: { token, memberId: olds.memberId } });
        entry.awaitsDrain = !isReplaced && (needsMaintenance(olds, news) || needsUpgrade(olds, news));
        entry.progress = isReplaced || status === "joining" ? "pending" : "joined";
    }

    recordCreateStart(node: NodeResourceId): void {
        this.updateEntryIfKnown(node, { hasBegunCreate: true, progress: "pending" });
    }

    /** Records the machine ID that a create has probed, to detect two resources that point to the same machine. */
    recordMachineId(node: NodeResourceId, machineId: string): void {
        if (machineId !== "") this.updateEntryIfKnown(node, { machineId });
    }

    /** Records a successful create or update. The status "joining" means that the join is still unfinished. */
    recordApplied(outs: NodeOutputs): void {
        const { status, clusterId, machineId, token, memberId } = outs;
        this.updateEntryIfKnown(outs, { keptNode: { token, memberId } });
        if (status !== "joining")
            this.updateEntryIfKnown(outs, { clusterId, machineId, progress: "joined", awaitsDrain: false });
    }

    /** Records that Pulumi has called `delete`. In a destroy, these calls are the only evidence of its extent. */
    recordDelete(node: NodeOutputs): void {
        this.deletedNodes.push(node);
    }

    deletedNodesOf(clusterId: string | undefined): NodeOutputs[] {
        return this.deletedNodes.filter((node) => node.clusterId === clusterId);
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
    checkedInputs(): RawObject[] {
        return [...this.entries.values()]
            .map(({ checked }) => checked?.inputs)
            .filter((inputs) => inputs !== undefined);
    }

    /** The `host` inputs of the resources that the engine has checked so far. */
    hosts(): string[] {
        return this.checkedInputs().flatMap(({ host }) => (typeof host === "string" ? [host] : []));
    }

    /** The declared resource of a stored node, even if the resource has since replaced that node. */
    resourceOf(node: NodeResourceId): DeclaredNode | undefined {
        return this.findDeclaredEntry(node);
    }

    /** Undefined until the engine has checked the resource. */
    intentOf(node: NodeResourceId): NodeIntent | undefined {
        return this.findEntry(node)?.checked?.intent;
    }

    /**
     * Whether the node's hook commands are Pulumi secrets. `intent` describes only the program's current hooks, so the
     * result is undefined if `node.hooks` differs from them. That can happen in a delete, which uses stored inputs.
     */
    hasSecretCommands(node: NodeInputs): boolean | undefined {
        const { inputs, intent } = this.findEntry(node)?.checked ?? {};
        return isDeepStrictEqual(inputs?.["hooks"], node.hooks) ? intent?.hasSecretCommands : undefined;
    }

    /** Covers all nodes, because a delete takes its `drain.rules` from another resource. */
    mayHaveSecretRules(): boolean {
        return [...this.entries.values()].some(({ checked }) => checked?.intent.hasSecretCommands);
    }

    lifecycleOf(node: NodeResourceId): Lifecycle {
        return parseLifecycle(this.findEntry(node)?.checked?.inputs["lifecycle"]);
    }

    /** The ID and URN of the control plane's Bootstrap resource. This "ticket" permits creating a cluster once. */
    ticketOf(node: NodeResourceId): BootstrapTicket | undefined {
        const { id, urn } = this.intentOf(node)?.ticket ?? {};
        return id !== undefined && urn !== undefined ? { id, urn } : undefined;
    }

    /** True if the node's component has `bootstrap: true`, even if the bootstrap resource has not been created yet. */
    isBootstrapEnabled(node: NodeResourceId): boolean {
        return this.intentOf(node)?.ticket?.urn !== undefined;
    }

    componentOf(node: NodeResourceId): Component | undefined {
        return this.findComponent(this.lifecycleOf(node).component);
    }

    findComponent(prefix = ""): Component | undefined {
        return this.components.get(prefix);
    }

    /** If the user has removed this stored node from a component's `hosts`, returns that component. */
    findComponentThatDropped(node: NodeOutputs): Component | undefined {
        if (this.findEntry(node)?.isDeclared === true) return undefined;
        return findFormerComponent(node, [...this.components.values()], () =>
            haveCommonAddress([node.host], this.hosts()),
        );
    }

    /**
     * The program's current `drain` settings for a stored node, without defaults. They come from the node's resource
     * or, if the node was dropped from `hosts`, from its former component. Undefined if neither is known.
     */
    explicitDrain(node: NodeOutputs): RawObject | undefined {
        const component = this.findComponentThatDropped(node);
        return (
            this.findDeclaredEntry(node)?.checked?.drain ?? (component && objectOrEmpty(component.settings["drain"]))
        );
    }

    /** What the program specifies for the node's resource. Undefined until the engine has checked that resource. */
    declarationOf(node: NodeResourceId): Pick<CheckRecord, "inputs" | "drain" | "timeouts"> | undefined {
        return this.findDeclaredEntry(node)?.checked;
    }

    /**
     * The component's current hooks that are safe to apply to a stored node, say w1.
     * - If Pulumi has checked w1's resource, the hooks that w1 overrides are omitted. An override in the current
     *   program may be meant for w1's replacement machine.
     * - Otherwise, for example if w1 was dropped from `hosts`, `beforeRemove` is omitted. The `beforeRemove` in w1's
     *   state may be a safeguard specific to w1, and must not be overwritten.
     */
    sharedHooks(node: NodeOutputs): RawObject {
        const { checked, component = "" } = this.findDeclaredEntry(node) ?? {};
        const hooks = objectOrEmpty(
            (this.components.get(component) ?? this.findComponentThatDropped(node))?.settings["hooks"],
        );
        const isShared = ([hook, commands]: [string, unknown]): boolean =>
            checked
                ? isDeepStrictEqual(objectOrEmpty(checked.inputs["hooks"])[hook], commands)
                : hook !== "beforeRemove";
        return Object.fromEntries(Object.entries(hooks).filter(isShared));
    }

    /**
     * Detects whether a delete of this node precedes the create of its replacement. Returns undefined for any other
     * delete: a plain removal, or the cleanup of an already replaced node at the end of this or a later run.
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
     * Guesses which hosts of a control plane this run will process, without reading the CLI's `--target`. With
     * hosts c1, c2 and c3, the resources c2 and c3 depend on c1, so a full run checks c1 first. If c1 has been checked,
     * all hosts are returned. Otherwise the run must be targeted, and only the checked hosts are returned.
     */
    hostsInRun({ prefix, hosts }: Component): string[] {
        const checked = hosts.filter(({ key }) => this.isChecked("controller", prefix + key));
        const isFullRun = checked[0] === hosts[0];
        return (isFullRun ? hosts : checked).flatMap(({ host }) => host ?? []);
    }

    /** True if the engine has checked every node of this node's component. */
    isComponentFullyChecked(node: NodeResourceId): boolean {
        const group = this.groupsByKey.get(nodeKey(nodeKindOf(node.role), this.findDeclaredEntry(node)?.component));
        return group !== undefined && ownersOf(group).every((owner) => this.isChecked(group.kind, owner));
    }

    /**
     * Raises the default `cluster.maxControllers`, because new controllers may join before old controllers leave. For
     * example, replacing all three hosts of a control plane needs room for three extra controllers (the surge). For a
     * standalone resource, the limit is doubled during its replacement, and otherwise raised by the controllers that the
     * program drops. An explicit limit is never raised.
     */
    withSurgeLimit(inputs: NodeInputs): NodeInputs {
        if (this.findEntry(inputs)?.checked?.usesDefaultMaxControllers !== true) return inputs;
        const { cluster } = inputs;
        const limit = cluster.maxControllers;
        const surge =
            this.componentOf(inputs)?.hosts.length ??
            (this.replacements.isSuccessor(inputs) ? limit : this.droppedControllerCount);
        // Keep the limit if the program lists more controllers than it allows, because that excess is not temporary.
        return surge > limit ? inputs : { ...inputs, cluster: { ...cluster, maxControllers: limit + surge } };
    }

    private isChecked(role: NodeKind, owner: string): boolean {
        return this.findEntry({ role, owner })?.checked !== undefined;
    }

    private findEntry(node: NodeResourceId): ResourceEntry | undefined {
        return this.entries.get(resourceKeyOf(node));
    }

    private updateEntryIfKnown(node: NodeResourceId, changes: Partial<ResourceEntry>): void {
        const entry = this.findEntry(node);
        if (entry !== undefined) Object.assign(entry, changes);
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

    private getOrCreateEntry(kind: NodeKind, owner: string, { isDeclared = true } = {}): ResourceEntry {
        const entry = this.findEntry({ role: kind, owner }) ?? { kind, owner, progress: "declared", isDeclared };
        entry.isDeclared ||= isDeclared;
        this.entries.set(nodeKey(kind, owner), entry);
        this.index = undefined;
        return entry;
    }
}

/**
 * The stored node, with the resource options that govern its delete in a replacement. `retainOnDelete` applies if the
 * state or the current program sets it. `protect` is omitted, because the engine itself enforces that option.
 */
function toReplacedNode(olds: NodeOutputs, { inputs, storedLifecycle }: CheckRecord): NodeOutputs {
    const { protect: _, ...stored } = storedLifecycle ?? parseLifecycle(olds.lifecycle);
    const { retainOnDelete } = parseLifecycle(inputs["lifecycle"]);
    return { ...olds, lifecycle: { ...stored, ...(retainOnDelete && { retainOnDelete }) } };
}
