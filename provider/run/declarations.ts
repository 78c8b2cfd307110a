import { type Bag, bagOf, holdsUnknown, isBag } from "../model/bag";
import { type Connection, kindOf, type NodeInputs, type NodeKind } from "../model/inputs";
import { lifecycleIn } from "../model/intent";
import { type DeclaredGroup, type DeclaredNode, ownersOf, parseManifest } from "../model/manifest";
import type { NodeOutputs } from "../state/outputs";

type Mutable<T> = { -readonly [K in keyof T]: T[K] };

interface Entry extends Mutable<DeclaredNode> {
    /** Checked inputs; absent if only a manifest names the node. */
    inputs?: Bag;
    /** The token of the node that this resource had in the state when the run began. */
    storedToken?: string;
    hasBegunCreate?: true;
    isReplacedWith?: true | undefined;
}

/** A node whose delete is the first half of its own replacement. */
export interface DeletedFirst {
    /** Absent if the engine deletes the node ahead of its machine, before it shows the new inputs. */
    readonly successor: Bag | undefined;
}

/** The nodes that the current program declares, and how far this run has brought each. `destroy` and `refresh` declare none. */
export class Declarations {
    private readonly entries = new Map<string, Entry>();
    private readonly byFormerOwner = new Map<string, Entry>();
    private readonly groupsByKey = new Map<string, DeclaredGroup>();
    private readonly manifests = new Set<unknown>();
    /** Tokens of nodes that the engine replaces because something that they depend on is deleted first. */
    private readonly cascaded = new Set<unknown>();

    checked(kind: NodeKind, olds: Bag, given: Bag, inputs: Bag): void {
        const { intent } = given;
        const { owner, host } = inputs;
        // Only a running program sends an intent.
        if (!isBag(intent) || typeof owner !== "string") return;
        this.readManifest(intent["manifest"]);
        const entry = this.entryFor(kind, owner);
        if (entry.progress === "declared") entry.progress = "pending";
        entry.inputs = inputs;
        entry.component = lifecycleIn(inputs["lifecycle"]).component;
        if (typeof host === "string" && !holdsUnknown(host)) entry.host = host;
        this.noteFormerOwner(entry, olds["owner"]);
    }

    diffed(kind: NodeKind, olds: Bag, news: Bag, isReplaced: boolean): void {
        const entry = this.entries.get(keyOf(kind, news["owner"]));
        if (entry?.inputs === undefined) {
            // A refresh also calls `diff` without `check`, but never with unknown values.
            if (isReplaced && holdsUnknown(news)) this.cascaded.add(olds["token"]);
            return;
        }
        // A later diff is the refresh of a predecessor that awaits its delete.
        if (entry.storedToken !== undefined) return;
        const { token, clusterId, machineId, status } = olds as Partial<NodeOutputs>;
        this.noteFormerOwner(entry, olds["owner"]);
        Object.assign(entry, { storedToken: token, clusterId }, !isReplaced && { machineId });
        entry.progress = isReplaced || status === "joining" ? "pending" : "joined";
    }

    creating(kind: NodeKind, owner: unknown): void {
        const entry = this.entries.get(keyOf(kind, owner));
        if (entry !== undefined) Object.assign(entry, { hasBegunCreate: true, progress: "pending" });
    }

    /** A create has probed its host. The machine ID identifies a host that two resources name differently. */
    reached(kind: NodeKind, owner: string, machineId: string): void {
        const entry = this.entries.get(keyOf(kind, owner));
        if (entry !== undefined && machineId !== "") entry.machineId = machineId;
    }

    /** A create or an update has succeeded. */
    applied({ role, owner, status, clusterId, machineId }: NodeOutputs): void {
        const entry = this.entries.get(keyOf(kindOf(role), owner));
        if (entry !== undefined && status !== "joining")
            Object.assign(entry, { clusterId, machineId, progress: "joined" });
    }

    nodes(): DeclaredNode[] {
        return [...this.entries.values()];
    }

    groups(): DeclaredGroup[] {
        return [...this.groupsByKey.values()];
    }

    /** The resource of the current program that this stored node belongs to, or belonged to before it was replaced. */
    resourceOf(node: Pick<NodeOutputs, "role" | "owner">): DeclaredNode | undefined {
        return this.entryOf(node);
    }

    /** The engine deletes a replaced node either before it starts the successor's create, or at the end of this or a later run. */
    deletedFirst(node: Pick<NodeOutputs, "role" | "owner" | "token">): DeletedFirst | undefined {
        if (this.cascaded.has(node.token)) return { successor: undefined };
        const entry = this.entryOf(node);
        if (entry === undefined || entry.hasBegunCreate === true) return undefined;
        if (entry.inputs === undefined && entry.isReplacedWith !== true) return undefined;
        return (entry.storedToken ?? node.token) === node.token ? { successor: entry.inputs } : undefined;
    }

    /** The most common connection settings in the node's component, else among its kind, else in the program, unless that lists the node. */
    siblingConnection(node: Pick<NodeInputs, "role" | "owner" | "host">): Connection | undefined {
        if (this.entryOf(node)?.inputs?.["host"] === node.host) return undefined;
        const checked = [...this.entries.values()].filter(({ inputs }) => isBag(inputs?.["connection"]));
        const groups = [
            checked.filter(({ component }) => component !== undefined && node.owner.startsWith(component)),
            checked.filter(({ kind }) => kind === kindOf(node.role)),
            checked,
        ];
        const counts = new Map<string, number>();
        for (const { inputs } of groups.find((group) => group.length > 0) ?? []) {
            const text = JSON.stringify({ ...bagOf(inputs?.["connection"]), hostKey: undefined });
            counts.set(text, (counts.get(text) ?? 0) + 1);
        }
        const [[text] = []] = [...counts].sort(([, a], [, b]) => b - a);
        return text === undefined ? undefined : (JSON.parse(text) as Connection);
    }

    /** True if the engine has checked every node of this node's component. */
    isLastOfComponent(node: Pick<NodeOutputs, "role" | "owner">): boolean {
        const { kind = "worker", component } = this.entryOf(node) ?? {};
        const group = this.groupsByKey.get(keyOf(kind, component));
        return group !== undefined && ownersOf(group).every((owner) => this.entryFor(kind, owner).inputs !== undefined);
    }

    private entryOf({ role, owner }: Pick<NodeOutputs, "role" | "owner">): Entry | undefined {
        const key = keyOf(kindOf(role), owner);
        return this.byFormerOwner.get(key) ?? this.entries.get(key);
    }

    private noteFormerOwner(entry: Entry, owner: unknown): void {
        if (typeof owner !== "string" || owner === entry.owner) return;
        entry.formerOwner = owner;
        this.byFormerOwner.set(keyOf(entry.kind, owner), entry);
    }

    private readManifest(text: unknown): void {
        if (this.manifests.has(text)) return;
        this.manifests.add(text);
        for (const group of parseManifest(text)) {
            const { kind, prefix, hosts, isComponent } = group;
            this.groupsByKey.set(keyOf(kind, prefix), group);
            for (const { key, host, isReplacedWith } of hosts) {
                const entry = this.entryFor(kind, prefix + key);
                entry.host ??= host;
                entry.isReplacedWith = isReplacedWith;
                entry.component ??= isComponent && prefix;
            }
        }
    }

    private entryFor(kind: NodeKind, owner: string): Entry {
        const entry = this.entries.get(keyOf(kind, owner)) ?? { kind, owner, progress: "declared" };
        this.entries.set(keyOf(kind, owner), entry);
        return entry;
    }
}

/** A worker and a controller may have the same resource name. */
function keyOf(kind: NodeKind, owner: unknown): string {
    return `${kind} ${String(owner)}`;
}
