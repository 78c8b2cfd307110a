import { rowLog } from "./basics/diagnostics";
import { asOperation } from "./basics/engine";
import type { Log } from "./basics/log";
import { withLogins } from "./inputs/controllers";
import { withMachineDefaults } from "./inputs/machine-defaults";
import type { Origin } from "./model/host";
import type { GivenInputs, NodeKind } from "./model/inputs";
import type { CheckResult } from "./inputs/check";
import { nodeKey } from "./model/owner";
import type { DiffResult } from "./state/diff";
import type { Bag } from "./model/bag";
import { STORED_LIMIT } from "./model/cascade";
import { STORED_MANIFEST } from "./model/manifest";
import type { NodeOutputs } from "./state/outputs";
import { toldOnce } from "./basics/told-once";
import type { Run } from "./run/run";
import { requireInstallableSuccessor, versionFailures } from "./state/preview-version";
import { requireUpgradePath, withPendingUpgrade } from "./state/pending-upgrade";

/** What the operations on a real machine offer. The bags are Pulumi's own and carry `__provider` besides. */
export interface Operations {
    create(run: Run, given: GivenInputs): Promise<{ id: string; outs: NodeOutputs }>;
    /** `{}`: gone from host and cluster. */
    read(run: Run, id: string, outs: NodeOutputs): Promise<{ id?: string; props?: NodeOutputs }>;
    update(
        run: Run,
        id: string,
        olds: NodeOutputs,
        given: GivenInputs,
    ): Promise<{ outs: NodeOutputs; made?: Origin | undefined }>;
    remove(run: Run, outs: NodeOutputs): Promise<void>;
}

/** The methods that Pulumi calls, through the text stored with each resource. */
export interface NodeProvider {
    check(olds: Bag, news: Bag): Promise<CheckResult>;
    diff(id: string, olds: Bag, news: Bag): Promise<DiffResult>;
    create(inputs: Bag): Promise<{ id: string; outs: Bag }>;
    read(id: string, outs: Bag): Promise<{ id?: string; props?: Bag }>;
    update(id: string, olds: Bag, news: Bag): Promise<{ outs: Bag }>;
    delete(id: string, outs: Bag): Promise<void>;
}

/**
 * The methods for one kind of node. Everything behind them is loaded when it is first needed, so that a preview loads neither SSH
 * nor Kubernetes nor etcd.
 */
export function nodeProvider(kind: NodeKind, run: Run): NodeProvider {
    const remember = (...bags: readonly Bag[]): void => run.remember(...bags.map((bag) => withLogins(bag)));
    /** State of an earlier version as today's; it is stored so with the next thing that is. */
    const readable = (outs: Bag): NodeOutputs => {
        const { assertReadable, migratedOutputs } = load.migrations();
        assertReadable(outs);
        const today = migratedOutputs(outs);
        remember(today);
        return today as unknown as NodeOutputs;
    };
    const refreshed = async (id: string, outs: Bag): Promise<{ id?: string; props?: Bag }> => {
        const kept = readable(outs);
        const { id: found, props } = await asOperation(() => load.read().read(run, id, kept));
        // Without an id Pulumi takes the resource out of its state.
        return found === undefined || props === undefined
            ? {}
            : { id: found, props: load.state().encodeOutputs(withPendingUpgrade(props)) };
    };
    /** The duration leaves out the wait for the node's turn. */
    const withResultLine = async <T>(bag: Bag, didBy: (result: T) => string, action: () => Promise<T>): Promise<T> => {
        const called = performance.now();
        const result = await action();
        const started = Math.max(called, run.turnStarts.get(nodeKey(kind, bag["owner"])) ?? 0);
        const log = rowLog(load.state().rowOf(bag), "status");
        log.line(`${didBy(result)} after ${((performance.now() - started) / 1000).toFixed(1)} s`, "quiet");
        return result;
    };
    /** Runs an operation that changes a node, and logs its result. */
    const change = <T>(
        bag: Bag,
        didBy: (result: T) => string,
        action: () => Promise<T>,
        isUpdate = false,
    ): Promise<T> =>
        asOperation(() => withResultLine(bag, didBy, action)).catch((error: unknown) => {
            run.noteFailure(withLogins(bag), isUpdate);
            throw error;
        });
    const stored = (outs: NodeOutputs): Bag => {
        run.program.applied(outs);
        return load.state().encodeOutputs(outs);
    };
    return {
        async check(olds, news) {
            const { inputs, failures: invalid } = load.check().check(kind, withMachineDefaults(olds, news));
            run.dependents.checked(news);
            run.program.checked(kind, olds, news, inputs);
            const failures = [...invalid, ...versionFailures(olds, inputs)];
            if (failures.length === 0)
                await toldOnce(nameOf(news), () => load.review().reviewOf(run).checked(kind, olds, inputs));
            return { inputs, failures };
        },

        diff: (_id, olds, news) =>
            toldOnce(nameOf(news), async () => {
                const old = load.migrations().migratedOutputs(olds);
                // A removal goes by the owner in state, which a rename or a move changes.
                for (const owner of [olds["owner"], news["owner"]]) {
                    run.permissions.remember(kind, withLogins({ ...news, owner }));
                }
                const review = load.review().reviewOf(run);
                const result = load.diff().diff(olds, news, undefined, review.explainer(old, news));
                const isReplaced = result.replaces.length > 0;
                remember(old);
                requireUpgradePath(olds, news, result);
                requireInstallableSuccessor(olds, news, result);
                run.program.diffed(kind, old, news, result);
                await review.diffed(kind, old, news, result);
                // The controllers that a resource names from now on belong to its cluster. Only a worker's successor may join another.
                const mayMove = isReplaced && kind === "worker";
                run.controllers.remember(withLogins({ ...news, clusterId: olds["clusterId"] }), mayMove);
                if (review.isAboutToDelete(news, result))
                    await asOperation(() => load.deleteFirst().prepareReplacement(run, readable(olds)));
                return result;
            }),

        async create(inputs) {
            remember(inputs);
            const given = asChecked(inputs);
            run.program.creating(given);
            const { clusterId } = run.program.resourceOf(given) ?? {};
            const { id, outs } = await change(
                inputs,
                ({ outs: { origin = "created" } }) => origin,
                () => run.turns.join({ ...given, clusterId }, () => load.create().create(run, given)),
            );
            return { id, outs: stored(outs) };
        },

        async read(id, outs) {
            // A `read` that throws would abort the refresh of the whole stack.
            if (load.migrations().isLater(outs)) return leaveLater(id, outs);
            const result = await toldOnce(nameOf(outs), () => refreshed(id, outs));
            // Otherwise the row would keep showing the last stage.
            logOf(outs).status?.("refreshed");
            return result;
        },

        async update(id, olds, news) {
            remember(news);
            const [kept, given] = [readable(olds), asChecked(news)];
            const update = (): ReturnType<Operations["update"]> => load.update().update(run, id, kept, given);
            const { outs } = await change(
                { ...news, clusterId: kept.clusterId },
                ({ made = "updated" }) => made,
                () =>
                    kept.status === "joining"
                        ? run.turns.join({ ...given, clusterId: kept.clusterId }, update)
                        : update(),
                kept.status !== "joining",
            );
            return { outs: stored(outs) };
        },

        delete: (_id, outs) =>
            toldOnce(nameOf(outs), () =>
                change(
                    outs,
                    () => "deleted",
                    () => load.delete().remove(run, readable(outs)),
                ),
            ),
    };
}

/** Literal names: each is loaded with everything behind it by the first call that needs it. */
const load = {
    check: () => require("./inputs/check") as typeof import("./inputs/check"),
    diff: () => require("./state/diff") as typeof import("./state/diff"),
    review: () => require("./preview/review") as typeof import("./preview/review"),
    migrations: () => require("./state/migrations") as typeof import("./state/migrations"),
    state: () => require("./state/outputs") as typeof import("./state/outputs"),
    create: () => require("./operations/create/create") as Pick<Operations, "create">,
    deleteFirst: () => require("./operations/delete/delete-first") as typeof import("./operations/delete/delete-first"),
    read: () => require("./operations/read") as Pick<Operations, "read">,
    update: () => require("./operations/update/update") as Pick<Operations, "update">,
    delete: () => require("./operations/delete/delete") as Pick<Operations, "remove">,
};

/** Pulumi passes on what `check` returned. Hidden inputs are not echoed as outputs. */
function asChecked({ [STORED_MANIFEST]: _, [STORED_LIMIT]: _limit, ...inputs }: Bag): GivenInputs {
    return inputs as unknown as GivenInputs;
}

function leaveLater(id: string, outs: Bag): { id: string; props: Bag } {
    logOf(outs).line("its state was written by a later version of pulumi-mke and is left unchanged", "quiet");
    return { id, props: outs };
}

function logOf(node: Bag): Log {
    return rowLog(load.state().rowOf(node), "info");
}

function nameOf(outs: Bag): string {
    return load.state().resourceName(outs);
}
