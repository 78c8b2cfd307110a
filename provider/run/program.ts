/**
 * Records what the user's Pulumi program declares. Pulumi shows a provider one resource at a time, but safe changes
 * need the whole picture. For example, a delete of controller c1 does not say whether the user dropped c1 from `hosts`,
 * or whether Pulumi is about to create c1's replacement. The SDK therefore adds facts about the whole program to a
 * hidden input, `intent`. This file combines those facts with the `check` and `diff` calls seen so far.
 * declared-resources.ts and declared-components.ts hold the result, and current-settings.ts derives settings from it.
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
import { type RawObject, objectOrEmpty, containsUnknown, isObject, isMissing } from "../model/raw-object";
import type { NodeKind } from "../model/inputs";
import { type NodeIntent, parseIntent, parseLifecycle } from "../model/program/intent";
import {
    type DeclaredGroup,
    type FileInputs,
    parseClusterLinks,
    parseManifest,
    type Standings,
} from "../model/program/manifest";
import type { NodeOutputs } from "../state/outputs";
import { needsMaintenance } from "../state/pending-maintenance";
import { needsUpgrade } from "../state/pending-upgrade";
import { CascadingDeletes } from "./cascades";
import { type Component, DeclaredComponents } from "./declared-components";
import { type CheckRecord, DeclaredResources, type NodeResourceId } from "./declared-resources";
import { Replacements } from "./replacements";

export type { Component } from "./declared-components";
export { type NodeResourceId, parseResourceId, resourceKeyOf } from "./declared-resources";

/** A node whose delete is the first half of its own replacement. */
export interface DeleteBeforeReplace {
    /**
     * The replacement's inputs. Undefined if the node is deleted because its machine is replaced: that delete runs
     * before Pulumi passes the new inputs to `check`.
     */
    readonly successor: RawObject | undefined;
}

/** The inputs that decide which pods a Node admits, and whether they work there. */
const PLACEMENT_INPUTS = [
    ...["labels", "taints", "installFlags", "role", "host", "nodeName", "triggers"],
    ...["environment", "files", "dataDir", "kubeletRootDir", "k0s", "k0sConfig", "maintenance", "restartTriggers"],
];

/**
 * The resources that the current Pulumi program declares, and the progress of each in this run.
 *
 * A missing `check` call does not prove that a resource was removed from the program. Pulumi also skips `check` in
 * `destroy` and `refresh`, for resources outside `--target`, and for resources whose dependencies have failed.
 */
export class Program extends DeclaredResources {
    readonly components = new DeclaredComponents(this);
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
    private readonly recordedManifests = new Set<string | undefined>();
    private readonly deletedNodes: NodeOutputs[] = [];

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
        entry.taints = Array.isArray(inputs["taints"]) ? inputs["taints"].map(String) : [];
        const isSettled = PLACEMENT_INPUTS.every((name) => isDeepStrictEqual(olds[name], inputs[name]));
        entry.settledLabels = isSettled ? objectOrEmpty(inputs["labels"]) : undefined;
        const { files, dataDir } = inputs;
        const hasFileInputs = kind === "controller" && isObject(files) && !containsUnknown([files, dataDir]);
        entry.fileInputs = hasFileInputs ? ({ files, dataDir } as FileInputs) : undefined;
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
            this.components.recordGroup(group);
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
        for (const { key, host } of this.components.record(prefix, intent, cluster)) {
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
        const entry = this.findEntry({ role: kind, owner: String(news["owner"]) });
        const { token, clusterId, machineId, status } = olds;
        // Pulumi calls `diff` without `check` in two cases: in a refresh, and to find the nodes of a cascading delete
        // (see `cascades`). Only the second case passes unknown values.
        if (entry?.checked === undefined) {
            if (isReplaced && containsUnknown(news)) this.cascades.add(olds, news);
            return;
        }
        const { host } = news;
        if (typeof host === "string" && !containsUnknown(host)) {
            if (kind === "controller") this.components.recordClusterId(entry.component, clusterId);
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

    groups(): DeclaredGroup[] {
        return this.components.groups();
    }

    componentOf(node: NodeResourceId): Component | undefined {
        return this.components.find(this.lifecycleOf(node).component);
    }

    findComponentThatDropped(node: NodeOutputs): Component | undefined {
        return this.components.findThatDropped(node);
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
