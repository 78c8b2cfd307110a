/** The table of the program's resources, and the lookups in it. program.ts fills it, and defines the terms. */
import { isDeepStrictEqual } from "node:util";
import { nodeKindOf, type NodeInputs, type NodeKind } from "../model/inputs";
import type { BootstrapTicket } from "../model/membership/bootstrap";
import { DeclaredNodeIndex } from "../model/program/declared-node-index";
import { type Lifecycle, type NodeIntent, parseLifecycle } from "../model/program/intent";
import type { DeclaredNode } from "../model/program/manifest";
import { nodeKey } from "../model/program/owner";
import type { RawObject } from "../model/raw-object";

/** Identifies a resource. `role` is needed because a worker and a controller may have the same `owner`. */
export type NodeResourceId = Pick<NodeInputs, "role" | "owner">;

export function resourceKeyOf({ role, owner }: NodeResourceId): string {
    return nodeKey(nodeKindOf(role), owner);
}

export function parseResourceId({ role, owner }: RawObject): NodeResourceId {
    return { role: nodeKindOf(role), owner: String(owner) };
}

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

export interface CheckRecord {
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

export class DeclaredResources {
    private readonly entries = new Map<string, ResourceEntry>();
    /** The resources that a Pulumi alias renames, indexed by their old `owner`. */
    private readonly byFormerOwner = new Map<string, ResourceEntry>();
    private index: DeclaredNodeIndex | undefined;

    nodes(): DeclaredNode[] {
        return [...this.entries.values()].filter(({ isDeclared }) => isDeclared);
    }

    nodeIndex(): DeclaredNodeIndex {
        return (this.index ??= new DeclaredNodeIndex(this.nodes()));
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

    /** What the program specifies for the node's resource. Undefined until the engine has checked that resource. */
    declarationOf(node: NodeResourceId): Pick<CheckRecord, "inputs" | "drain" | "timeouts"> | undefined {
        return this.findDeclaredEntry(node)?.checked;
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
        return this.entries.values().some(({ checked }) => checked?.intent.hasSecretCommands);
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

    /** True if the program declares a resource under exactly this name. Unlike `resourceOf`, ignores aliases. */
    isDeclared(node: NodeResourceId): boolean {
        return this.findEntry(node)?.isDeclared === true;
    }

    /** True if the engine has checked the resource, and the program does not set its `cluster.maxControllers`. */
    usesDefaultMaxControllers(node: NodeResourceId): boolean {
        return this.findEntry(node)?.checked?.usesDefaultMaxControllers === true;
    }

    isChecked(role: NodeKind, owner: string): boolean {
        return this.findEntry({ role, owner })?.checked !== undefined;
    }

    protected findEntry(node: NodeResourceId): ResourceEntry | undefined {
        return this.entries.get(resourceKeyOf(node));
    }

    protected updateEntryIfKnown(node: NodeResourceId, changes: Partial<ResourceEntry>): void {
        const entry = this.findEntry(node);
        if (entry !== undefined) Object.assign(entry, changes);
    }

    /** Finds the declared resource, also under the name that it had before a Pulumi alias renamed it. */
    protected findDeclaredEntry(node: NodeResourceId): ResourceEntry | undefined {
        const entry = this.byFormerOwner.get(resourceKeyOf(node)) ?? this.findEntry(node);
        return entry?.isDeclared === true ? entry : undefined;
    }

    protected noteFormerOwner(entry: ResourceEntry, owner: unknown): void {
        if (typeof owner !== "string" || owner === entry.owner) return;
        entry.formerOwner = owner;
        this.byFormerOwner.set(nodeKey(entry.kind, owner), entry);
        this.index = undefined;
    }

    protected getOrCreateEntry(kind: NodeKind, owner: string, { isDeclared = true } = {}): ResourceEntry {
        const entry = this.findEntry({ role: kind, owner }) ?? { kind, owner, progress: "declared", isDeclared };
        entry.isDeclared ||= isDeclared;
        this.entries.set(nodeKey(kind, owner), entry);
        this.index = undefined;
        return entry;
    }
}
