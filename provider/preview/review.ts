/**
 * Explains the effect of each change that Pulumi plans, and rejects unsafe changes. Called from `check` and `diff`, in
 * previews and updates.
 *
 * A "cascade" is Pulumi deleting a node because a resource that it depends on, usually its machine, is replaced with
 * `deleteBeforeReplace`. Pulumi then calls `diff` with unknown values, before it calls `check`.
 */
import { isDeepStrictEqual } from "node:util";
import { rowLog } from "../basics/diagnostics";
import { InputError } from "../basics/errors";
import type { Log } from "../basics/log";
import { normalizeAddress } from "../model/addresses";
import { type Bag, bagOf, containsUnknown } from "../model/bag";
import { nodeKindOf, type NodeKind } from "../model/inputs";
import { parseOwner } from "../model/owner";
import { KEEP_KEYS_ADVICE } from "../model/refusals";
import { resourceKeyOf, parseResourceId } from "../run/program";
import type { Run } from "../run/run";
import { changedInputs, type DiffResult, type ExplainChange, isStateOnlyChange } from "../state/diff";
import { hasNewerSchema } from "../state/migrations";
import { type NodeOutputs, diagnosticRowOf } from "../state/outputs";
import {
    effectOfCascade,
    effectOfReplacement,
    effectOfUpdate,
    expectedDisruption,
    ignoredVersionWarning,
    outageWarning,
    LOST_HOST_EFFECT,
    RETAINED_EFFECT,
} from "./effects";
import type { PlannedChange } from "./planned-change";
import {
    type DeleteFirstReplacement,
    minControllersNotice,
    refuseDeleteFirst,
    refuseTooManyUnavailable,
    refuseClusterChange,
} from "./refusals";
import { listedControllerHosts, HostListReview } from "./review-host-lists";

const PREVIEW_VARIABLE = "PULUMI_MKE_PREVIEW";

const CASCADE_ORDER: ReplacementOrder = { deletesFirst: true, isCertain: true };

const reviewsByRun = new WeakMap<Run, ChangeReview>();

export function reviewOf(run: Run): ChangeReview {
    const review = reviewsByRun.get(run) ?? new ChangeReview(run);
    reviewsByRun.set(run, review);
    return review;
}

class ChangeReview {
    private readonly hostListReview: HostListReview;
    private readonly reviewedResources = new Set<string>();
    /** By resource: the nodes that are deleted in a cascade. */
    private readonly cascadeDeletes = new Map<string, { readonly old: NodeOutputs; readonly result: DiffResult }>();
    /** By cluster: the resource identities (`owner`) of the controllers that are replaced delete-first. */
    private readonly deleteFirstOwners = new Map<string | undefined, Set<string>>();

    constructor(private readonly run: Run) {
        this.hostListReview = new HostListReview(run);
    }

    /** Reviews a resource after its `check`. `olds` holds its stored inputs. */
    async afterCheck(kind: NodeKind, olds: Bag, inputs: Bag): Promise<void> {
        const key = resourceKeyOf(parseResourceId(inputs));
        // Pulumi calls `check` twice for a resource that it replaces.
        if (this.reviewedResources.has(key)) return;
        this.reviewedResources.add(key);
        for (const change of await this.hostListReview.afterCheck(olds, inputs))
            await this.runLivePreview(change, inputs);
        const cascade = this.cascadeDeletes.get(key);
        // Validate a cascade only in a preview. In an update, the old node has already been deleted.
        if (cascade !== undefined && this.intentOf(inputs)?.["phase"] === "preview") {
            const { old, result } = cascade;
            this.requireEnoughAvailable(old, inputs);
            await this.reviewReplacement(kind, old, inputs, result, CASCADE_ORDER);
        } else if (cascade === undefined && !("owner" in olds)) {
            await this.runLivePreview({ action: "create", kind, inputs }, inputs);
        }
    }

    /**
     * Refuses if cascades take too many nodes of a component out of service at once. A node counts as out of service
     * from its cascade's `diff` until its `check`. A program that replaces machines one at a time passes, because
     * Pulumi starts on the next machine only after that `check`, even in a preview.
     */
    private requireEnoughAvailable(old: NodeOutputs, inputs: Bag): void {
        const component = old.lifecycle?.component;
        const group = this.run.program.groups().find(({ prefix }) => prefix === component);
        const size = old.role === "worker" ? group?.hosts.length : this.maxVoterCount(old, inputs);
        if (group === undefined || size === undefined) return;
        const unavailableNodes = [...this.cascadeDeletes]
            .filter(([key, entry]) => entry.old === old || !this.reviewedResources.has(key))
            .filter(([, { old: entry }]) => entry.lifecycle?.component === component && entry.status === "ready");
        const refusal = refuseTooManyUnavailable(old, inputs, size, unavailableNodes.length);
        if (refusal !== undefined) throw refusal;
    }

    /**
     * Returns a function that appends the change's effect to the line that `diff` logs. In a refresh, the line only
     * reports drift.
     */
    createExplainer(olds: Bag, news: Bag): ExplainChange | undefined {
        // Without an intent, `check` has not run: this is a cascade or, if all values are known, a refresh.
        const isCascade = this.intentOf(news) === undefined;
        if (isCascade && !containsUnknown(news)) return (_line, _result, reason) => `drift: ${reason}`;
        if (hasNewerSchema(olds)) return undefined;
        const old = olds as unknown as NodeOutputs;
        return (line, result) => {
            if (result.replaces.length > 0) {
                if (isCascade)
                    return `leaves ahead of a resource that it depends on. Effect: ${effectOfCascade(old, this.describeUnerasedHost(old, news, CASCADE_ORDER))}`;
                const order = this.orderOf(news, result);
                return `${line}. Effect: ${effectOfReplacement(old, news, { ...order, voters: this.maxVoterCount(old, news), oldHostOutcome: this.describeUnerasedHost(old, news, order) })}`;
            }
            // Log nothing if Pulumi is only testing for a cascade. The node's regular `diff` follows.
            return isCascade ? undefined : `${line}. Effect: ${effectOfUpdate(old, news, changedInputs(olds, news))}`;
        };
    }

    async afterDiff(kind: NodeKind, olds: Bag, news: Bag, result: DiffResult): Promise<void> {
        const old = olds as unknown as NodeOutputs;
        if (!result.changes || hasNewerSchema(olds)) return;
        if (this.intentOf(news) === undefined) {
            if (result.replaces.length > 0 && containsUnknown(news))
                this.cascadeDeletes.set(resourceKeyOf(old), { old, result });
        } else if (result.replaces.length > 0)
            await this.reviewReplacement(kind, old, news, result, this.orderOf(news, result));
        else await this.reviewUpdate(kind, old, news);
    }

    /** True in an update, if the engine's next step for this resource is to delete its node. */
    isAboutToDelete(news: Bag, result: DiffResult): boolean {
        const isUpdate = this.intentOf(news)?.["phase"] === "update";
        return isUpdate && result.replaces.length > 0 && this.orderOf(news, result).deletesFirst;
    }

    /**
     * The hidden input `intent`, in which the SDK passes the phase and resource options to `check`. Undefined in a
     * refresh, which calls no `check`.
     */
    private intentOf(inputs: Bag): Bag | undefined {
        return this.run.program.intentOf(parseResourceId(inputs));
    }

    /** Describes what happens to the old host if the replacement does not erase it. Undefined if it is erased. */
    private describeUnerasedHost(old: NodeOutputs, news: Bag, { deletesFirst }: ReplacementOrder): string | undefined {
        const { program, unresponsiveHosts } = this.run;
        if (unresponsiveHosts.isLost(old.host)) return LOST_HOST_EFFECT;
        if (old.lifecycle?.retainOnDelete && program.lifecycleOf(parseResourceId(news)).retainOnDelete)
            return RETAINED_EFFECT;
        const otherResource = deletesFirst ? undefined : this.otherResourceWithHost(old);
        return otherResource && `left running, because the program lists it as ${otherResource}`;
    }

    /** The name of another resource in the program that has this node's host. */
    private otherResourceWithHost(old: NodeOutputs): string | undefined {
        const [otherResource] = this.run.program.nodeIndex().match(nodeKindOf(old.role), old).otherResources;
        return otherResource && JSON.stringify(parseOwner(otherResource.owner).name);
    }

    private async reviewUpdate(kind: NodeKind, old: NodeOutputs, news: Bag): Promise<void> {
        const changed = changedInputs({ ...old }, news);
        const { program } = this.run;
        const refusal = changed.includes("cluster")
            ? refuseClusterChange(old, news, listedControllerHosts(news), () => program.nodes())
            : undefined;
        if (refusal !== undefined) throw refusal;
        const versionWarning = ignoredVersionWarning(old, news);
        if (versionWarning !== undefined) logOf(news).warn(versionWarning);
        const votersBefore =
            kind === "controller"
                ? new Set([old.host, ...listedControllerHosts({ ...old })].map(normalizeAddress)).size
                : undefined;
        const outage = outageWarning(expectedDisruption(old, news, changed), {
            before: votersBefore,
            declared: this.maxVoterCount(old, news, []),
        });
        if (outage !== undefined) logOf(news).warn(outage);
        const mayUpgrade =
            news["upgrade"] === "in-place" && !isDeepStrictEqual(bagOf(news["k0s"])["version"], old.k0sVersion);
        if (mayUpgrade || old.status !== "ready" || !isStateOnlyChange(changed))
            await this.runLivePreview({ action: "update", kind, inputs: news, old }, news);
    }

    private async reviewReplacement(
        kind: NodeKind,
        old: NodeOutputs,
        news: Bag,
        result: DiffResult,
        order: ReplacementOrder,
    ): Promise<void> {
        const { deletesFirst, isCertain } = order;
        if (deletesFirst && isCertain) {
            const replacement = this.recordDeleteFirst(old, news, result);
            const refusal = refuseDeleteFirst(replacement);
            if (refusal !== undefined) throw refusal;
            const note = old.status === "ready" ? minControllersNotice(replacement) : undefined;
            if (note !== undefined) logOf(news).line(note, "quiet");
        }
        const otherResource =
            deletesFirst || news["adopt"] === "takeOver" ? undefined : this.otherResourceWithHost(old);
        if (otherResource !== undefined)
            logOf(news).warn(
                `${old.host} is now listed as ${otherResource}, which will be refused. ${KEEP_KEYS_ADVICE}`,
            );
        await this.runLivePreview({ action: "replace", kind, inputs: news, old, deletesFirst }, news);
    }

    private orderOf(news: Bag, { replaces, deleteBeforeReplace }: DiffResult): ReplacementOrder {
        const { deleteBeforeReplace: option = deleteBeforeReplace } = this.intentOf(news) ?? {};
        return { deletesFirst: option === true, isCertain: replaces.some((input) => !containsUnknown(news[input])) };
    }

    private recordDeleteFirst(old: NodeOutputs, news: Bag, { replaces }: DiffResult): DeleteFirstReplacement {
        const owners = this.deleteFirstOwners.get(old.clusterId) ?? new Set();
        if (old.role !== "worker") this.deleteFirstOwners.set(old.clusterId, owners.add(old.owner));
        const component = this.run.program.componentOf(parseResourceId(news));
        const limit = component?.minControllers ?? bagOf(news["cluster"])["minControllers"];
        return {
            ...{ old, news, replaces, voters: this.maxVoterCount(old, news), replacedSoFar: owners.size },
            minControllers: typeof limit === "number" ? limit : 1,
            isComponent: component !== undefined,
        };
    }

    /**
     * An upper bound on the cluster's controllers: those in the stored inputs, and those in the program that may belong
     * to the same cluster.
     */
    private maxVoterCount(
        old: NodeOutputs,
        news: Bag,
        storedHosts = listedControllerHosts({ ...old }),
    ): number | undefined {
        if (old.role === "worker" || this.intentOf(news) === undefined) return undefined;
        const prefix = this.run.program.componentOf(parseResourceId(news))?.prefix;
        const groups = this.run.program.groups().filter(({ kind }) => kind === "controller");
        const ownGroup = groups.find((group) => group.prefix === prefix);
        const relatedGroups = groups.filter((group) => group === ownGroup || group.isWholeCluster !== true);
        const declaredCount = relatedGroups.reduce((sum, { hosts }) => sum + hosts.length, 0);
        if (ownGroup?.isWholeCluster === true) return Math.max(declaredCount, storedHosts.length);
        const listedHosts = listedControllerHosts(news);
        if (listedHosts.length === 0 || containsUnknown(listedHosts)) return undefined;
        const hosts = relatedGroups.flatMap((group) => group.hosts.flatMap(({ host }) => host ?? []));
        return Math.max(
            declaredCount,
            new Set([old.host, ...storedHosts, ...listedHosts, ...hosts].map(normalizeAddress)).size,
        );
    }

    /**
     * Runs the live preview of the change, if enabled. `sourceInputs` holds the inputs of the node whose `check` or
     * `diff` revealed the change.
     */
    private async runLivePreview(change: PlannedChange, sourceInputs: Bag): Promise<void> {
        if (this.intentOf(sourceInputs)?.["phase"] !== "preview" || !isLivePreviewEnabled()) return;
        await (require("./live") as typeof import("./live")).previewLive(this.run, change);
    }
}

interface ReplacementOrder {
    readonly deletesFirst: boolean;
    /** False if all inputs that would force the replacement are still unknown, so it may not take place. */
    readonly isCertain: boolean;
}

function isLivePreviewEnabled(): boolean {
    const mode = process.env[PREVIEW_VARIABLE] ?? "";
    if (["", "offline", "live"].includes(mode)) return mode === "live";
    throw new InputError({ stage: "reading the environment", what: `${PREVIEW_VARIABLE} must be "offline" or "live"` });
}

function logOf(inputs: Bag): Log {
    return rowLog(diagnosticRowOf(inputs), "info");
}
