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
import { normalAddress } from "../model/addresses";
import { type Bag, bagOf, holdsUnknown } from "../model/bag";
import { kindOf, type NodeKind } from "../model/inputs";
import { partsOf } from "../model/owner";
import { KEEP_KEYS } from "../model/refusals";
import { keyOf, namedBy } from "../run/program";
import type { Run } from "../run/run";
import { changedInputs, type DiffResult, type Explain, isStoredOnly } from "../state/diff";
import { hasNewerSchema } from "../state/migrations";
import { type NodeOutputs, diagnosticRowOf } from "../state/outputs";
import {
    effectOfCascade,
    effectOfReplacement,
    effectOfUpdate,
    expectedDisruption,
    ignoredVersion,
    outageWarning,
    REMOVAL_OF_LOST,
    RETAINED,
} from "./effects";
import type { PlannedChange } from "./planned-change";
import { type DeleteFirst, limitNote, refuseDeleteFirst, refuseLeavingTogether, refuseMove } from "./refusals";
import { listedIn, ListReview } from "./review-lists";

const PREVIEW_VARIABLE = "PULUMI_MKE_PREVIEW";

const CASCADE: Order = { deletesFirst: true, isCertain: true };

const reviews = new WeakMap<Run, Review>();

export function reviewOf(run: Run): Review {
    const review = reviews.get(run) ?? new Review(run);
    reviews.set(run, review);
    return review;
}

class Review {
    private readonly lists: ListReview;
    private readonly reviewed = new Set<string>();
    /** By resource: the nodes that are deleted in a cascade. */
    private readonly cascaded = new Map<string, { readonly old: NodeOutputs; readonly result: DiffResult }>();
    /** By cluster: the owners of the controllers that are replaced delete-first. */
    private readonly deletedFirst = new Map<string | undefined, Set<string>>();

    constructor(private readonly run: Run) {
        this.lists = new ListReview(run);
    }

    /** Reviews a resource after its `check`. `olds` holds its stored inputs. */
    async checked(kind: NodeKind, olds: Bag, inputs: Bag): Promise<void> {
        const key = keyOf(namedBy(inputs));
        // Pulumi calls `check` twice for a resource that it replaces.
        if (this.reviewed.has(key)) return;
        this.reviewed.add(key);
        for (const change of await this.lists.checked(olds, inputs)) await this.planned(change, inputs);
        const cascade = this.cascaded.get(key);
        // Validate a cascade only in a preview. In an update, the old node has already been deleted.
        if (cascade !== undefined && this.intentOf(inputs)?.["phase"] === "preview") {
            const { old, result } = cascade;
            this.requireRoom(old, inputs);
            await this.replaced(kind, old, inputs, result, CASCADE);
        } else if (cascade === undefined && !("owner" in olds)) {
            await this.planned({ action: "create", kind, inputs }, inputs);
        }
    }

    /**
     * Refuses if cascades take too many nodes of a component out of service at once. A node counts as out of service
     * from its cascade's `diff` until its `check`. A program that replaces machines one at a time passes, because
     * Pulumi starts on the next machine only after that `check`, even in a preview.
     */
    private requireRoom(old: NodeOutputs, inputs: Bag): void {
        const component = old.lifecycle?.component;
        const group = this.run.program.groups().find(({ prefix }) => prefix === component);
        const size = old.role === "worker" ? group?.hosts.length : this.maxVoterCount(old, inputs);
        if (group === undefined || size === undefined) return;
        const away = [...this.cascaded]
            .filter(([key, one]) => one.old === old || !this.reviewed.has(key))
            .filter(([, { old: one }]) => one.lifecycle?.component === component && one.status === "ready");
        const refusal = refuseLeavingTogether(old, inputs, size, away.length);
        if (refusal !== undefined) throw refusal;
    }

    /**
     * Returns a function that appends the change's effect to the line that `diff` logs. In a refresh, the line only
     * reports drift.
     */
    explainer(olds: Bag, news: Bag): Explain | undefined {
        const isCascade = this.intentOf(news) === undefined;
        if (isCascade && !holdsUnknown(news)) return (_line, _result, reason) => `drift: ${reason}`;
        if (hasNewerSchema(olds)) return undefined;
        const old = olds as unknown as NodeOutputs;
        return (line, result) => {
            if (result.replaces.length > 0) {
                if (isCascade)
                    return `leaves ahead of a resource that it depends on. Effect: ${effectOfCascade(old, this.insteadOfErasing(old, news, CASCADE))}`;
                const order = this.orderOf(news, result);
                return `${line}. Effect: ${effectOfReplacement(old, news, { ...order, voters: this.maxVoterCount(old, news), instead: this.insteadOfErasing(old, news, order) })}`;
            }
            // Log nothing if Pulumi is only testing for a cascade. The node's regular `diff` follows.
            return isCascade ? undefined : `${line}. Effect: ${effectOfUpdate(old, news, changedInputs(olds, news))}`;
        };
    }

    async diffed(kind: NodeKind, olds: Bag, news: Bag, result: DiffResult): Promise<void> {
        const old = olds as unknown as NodeOutputs;
        if (!result.changes || hasNewerSchema(olds)) return;
        if (this.intentOf(news) === undefined) {
            if (result.replaces.length > 0 && holdsUnknown(news)) this.cascaded.set(keyOf(old), { old, result });
        } else if (result.replaces.length > 0) await this.replaced(kind, old, news, result, this.orderOf(news, result));
        else await this.updated(kind, old, news);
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
        return this.run.program.intentOf(namedBy(inputs));
    }

    /** Describes what happens to the old host if the replacement does not erase it. Undefined if it is erased. */
    private insteadOfErasing(old: NodeOutputs, news: Bag, { deletesFirst }: Order): string | undefined {
        const { program, silent } = this.run;
        if (silent.isLost(old.host)) return REMOVAL_OF_LOST;
        if (old.lifecycle?.retainOnDelete && program.lifecycleOf(namedBy(news)).retainOnDelete) return RETAINED;
        const other = deletesFirst ? undefined : this.otherResourceWithHost(old);
        return other && `left running, because the program lists it as ${other}`;
    }

    /** The name of another resource in the program that has this node's host. */
    private otherResourceWithHost(old: NodeOutputs): string | undefined {
        const [other] = this.run.program.roster().place(kindOf(old.role), old).listedBy;
        return other && JSON.stringify(partsOf(other.owner).name);
    }

    private async updated(kind: NodeKind, old: NodeOutputs, news: Bag): Promise<void> {
        const changed = changedInputs({ ...old }, news);
        const { program } = this.run;
        const refusal = changed.includes("cluster")
            ? refuseMove(old, news, listedIn(news), () => program.nodes())
            : undefined;
        if (refusal !== undefined) throw refusal;
        const ignored = ignoredVersion(old, news);
        if (ignored !== undefined) logOf(news).warn(ignored);
        const before =
            kind === "controller" ? new Set([old.host, ...listedIn({ ...old })].map(normalAddress)).size : undefined;
        const outage = outageWarning(expectedDisruption(old, news, changed), {
            before,
            declared: this.maxVoterCount(old, news, []),
        });
        if (outage !== undefined) logOf(news).warn(outage);
        const mayUpgrade =
            news["upgrade"] === "in-place" && !isDeepStrictEqual(bagOf(news["k0s"])["version"], old.k0sVersion);
        if (mayUpgrade || old.status !== "ready" || !isStoredOnly(changed))
            await this.planned({ action: "update", kind, inputs: news, old }, news);
    }

    private async replaced(
        kind: NodeKind,
        old: NodeOutputs,
        news: Bag,
        result: DiffResult,
        order: Order,
    ): Promise<void> {
        const { deletesFirst, isCertain } = order;
        if (deletesFirst && isCertain) {
            const replacement = this.deleteFirstOf(old, news, result);
            const refusal = refuseDeleteFirst(replacement);
            if (refusal !== undefined) throw refusal;
            const note = old.status === "ready" ? limitNote(replacement) : undefined;
            if (note !== undefined) logOf(news).line(note, "quiet");
        }
        const other = deletesFirst || news["adopt"] === "takeOver" ? undefined : this.otherResourceWithHost(old);
        if (other !== undefined)
            logOf(news).warn(`${old.host} is now listed as ${other}, which will be refused. ${KEEP_KEYS}`);
        await this.planned({ action: "replace", kind, inputs: news, old, deletesFirst }, news);
    }

    private orderOf(news: Bag, { replaces, deleteBeforeReplace }: DiffResult): Order {
        const { deleteBeforeReplace: option = deleteBeforeReplace } = this.intentOf(news) ?? {};
        return { deletesFirst: option === true, isCertain: replaces.some((input) => !holdsUnknown(news[input])) };
    }

    private deleteFirstOf(old: NodeOutputs, news: Bag, { replaces }: DiffResult): DeleteFirst {
        const owners = this.deletedFirst.get(old.clusterId) ?? new Set();
        if (old.role !== "worker") this.deletedFirst.set(old.clusterId, owners.add(old.owner));
        const component = this.run.program.componentOf(namedBy(news));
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
    private maxVoterCount(old: NodeOutputs, news: Bag, stored = listedIn({ ...old })): number | undefined {
        if (old.role === "worker" || this.intentOf(news) === undefined) return undefined;
        const prefix = this.run.program.componentOf(namedBy(news))?.prefix;
        const groups = this.run.program.groups().filter(({ kind }) => kind === "controller");
        const own = groups.find((group) => group.prefix === prefix);
        const linked = groups.filter((group) => group === own || group.isWholeCluster !== true);
        const declared = linked.reduce((sum, { hosts }) => sum + hosts.length, 0);
        if (own?.isWholeCluster === true) return Math.max(declared, stored.length);
        const listed = listedIn(news);
        if (listed.length === 0 || holdsUnknown(listed)) return undefined;
        const hosts = linked.flatMap((group) => group.hosts.flatMap(({ host }) => host ?? []));
        return Math.max(declared, new Set([old.host, ...stored, ...listed, ...hosts].map(normalAddress)).size);
    }

    /**
     * Runs the live preview of the change, if enabled. `seenBy` holds the inputs of the node whose `check` or `diff`
     * revealed the change.
     */
    private async planned(change: PlannedChange, seenBy: Bag): Promise<void> {
        if (this.intentOf(seenBy)?.["phase"] !== "preview" || !isLive()) return;
        await (require("./live") as typeof import("./live")).previewLive(this.run, change);
    }
}

interface Order {
    readonly deletesFirst: boolean;
    /** False if all inputs that would force the replacement are still unknown, so it may not take place. */
    readonly isCertain: boolean;
}

function isLive(): boolean {
    const mode = process.env[PREVIEW_VARIABLE] ?? "";
    if (["", "offline", "live"].includes(mode)) return mode === "live";
    throw new InputError({ stage: "reading the environment", what: `${PREVIEW_VARIABLE} must be "offline" or "live"` });
}

function logOf(inputs: Bag): Log {
    return rowLog(diagnosticRowOf(inputs), "info");
}
