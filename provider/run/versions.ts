/**
 * The version that each node is upgraded to, and how far Pulumi has got with its resource. Plain resources do not depend
 * on each other, so a worker may come before its controllers; see operations/upgrade/followers.ts.
 */
import { omitUndefined } from "../basics/omit-undefined";
import type { VersionDecision } from "../model/versions/target-version";
import { type NodeKind, nodeKindOf, type StoredInputs } from "../model/inputs";
import { type RawObject, UNKNOWN } from "../model/raw-object";
import { compareVersions } from "../model/versions/k0s-version";
import type { NodeOutputs } from "../state/outputs";
import { parseResourceId, resourceKeyOf } from "./program";

/** For all workers of a run together. */
const PATIENCE_MS = 10_000;

export interface VersionEntry {
    readonly kind: NodeKind;
    readonly id: string;
    /** The latest outputs. */
    outs: NodeOutputs;
    /** The program's inputs, or else the stored ones, with the decision. */
    inputs: RawObject & VersionDecision;
    /** `stored`: Pulumi has not shown the resource yet. `done`: it has no further step. */
    step: "stored" | "planned" | "replacing" | "updating" | "done";
    /** The run's last call upgrades this worker, if it is behind by then. */
    isHandedOver?: boolean;
    /** Why this worker stays behind. */
    reason?: string;
}

export class Versions {
    /** The clusters whose rollout this run has advanced, until it has named the workers that stay behind. */
    readonly unreported = new Set<string | undefined>();
    /** A `performance.now()` value. */
    private patienceEndsAt: number | undefined;
    private readonly entries = { controller: new Map<string, VersionEntry>(), worker: new Map<string, VersionEntry>() };

    /** Whether workers still wait for Pulumi to start the controllers' updates. They may hold the slots that those need. */
    isPatient(): boolean {
        return performance.now() < (this.patienceEndsAt ??= performance.now() + PATIENCE_MS);
    }

    record(entry: VersionEntry): void {
        const entries = this.entries[entry.kind];
        // An alias may have renamed the resource.
        entries.delete(resourceKeyOf(entry.outs));
        entries.set(resourceKeyOf(parseResourceId(entry.inputs)), entry);
    }

    /** A worker may have joined before its controllers were upgraded. */
    recordCreate(id: string, inputs: StoredInputs, outs: NodeOutputs): void {
        const { targetVersion, skippedVersion, origin } = outs;
        const isHandedOver = origin !== "adopted" && inputs.upgrade !== "in-place";
        const kind = nodeKindOf(outs.role);
        this.record({
            kind,
            id,
            outs,
            inputs: { ...inputs, targetVersion, skippedVersion },
            step: "done",
            isHandedOver,
        });
        if (targetVersion !== undefined && kind === "controller") this.unreported.add(outs.clusterId);
    }

    async trackUpdate<T>(node: RawObject, update: () => Promise<T>): Promise<T> {
        const entry = this.find(node);
        if (entry === undefined) return update();
        entry.step = "updating";
        return update().finally(() => (entry.step = "done"));
    }

    recordUpdated(outs: NodeOutputs): void {
        const entry = this.find({ ...outs });
        if (entry === undefined) return;
        if (outs.k0sVersion !== entry.outs.k0sVersion || entry.reason !== undefined)
            this.unreported.add(outs.clusterId);
        entry.outs = outs;
    }

    /** What the resource's `diff` has decided and announced. */
    decisionFor(node: RawObject): VersionDecision | undefined {
        const entry = this.find(node);
        if (entry === undefined || entry.step === "stored") return undefined;
        return omitUndefined({
            targetVersion: entry.inputs.targetVersion,
            skippedVersion: entry.inputs.skippedVersion,
        });
    }

    find(node: RawObject): VersionEntry | undefined {
        const key = resourceKeyOf(parseResourceId(node));
        return this.entries.controller.get(key) ?? this.entries.worker.get(key);
    }

    list(kind: NodeKind): VersionEntry[] {
        return [...this.entries[kind].values()];
    }

    listInCluster(kind: NodeKind, clusterId: string | undefined): VersionEntry[] {
        return this.list(kind).filter(({ outs }) => outs.clusterId === clusterId);
    }

    /** The version that this stack upgrades, or has upgraded, the cluster's controllers to. */
    rolloutOf(clusterId: string | undefined): string | undefined {
        const targets = this.listInCluster("controller", clusterId).flatMap(({ inputs }) => inputs.targetVersion ?? []);
        return targets.includes(UNKNOWN) ? UNKNOWN : targets.sort(compareVersions).at(-1);
    }
}
