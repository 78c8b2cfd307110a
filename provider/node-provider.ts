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
import { withoutDuplicateError } from "./basics/told-once";
import type { Run } from "./run/run";
import { requireInstallableSuccessor, versionFailures } from "./state/preview-version";
import { requireUpgradePath, withPendingUpgrade } from "./state/pending-upgrade";

/** The operations that connect to hosts. Their arguments come from Pulumi, and also contain its `__provider` field. */
export interface Operations {
    create(run: Run, given: GivenInputs): Promise<{ id: string; outs: NodeOutputs }>;
    /** Returns `{}` if the node is gone from both its host and its cluster. */
    read(run: Run, id: string, outs: NodeOutputs): Promise<{ id?: string; props?: NodeOutputs }>;
    update(
        run: Run,
        id: string,
        olds: NodeOutputs,
        given: GivenInputs,
    ): Promise<{ outs: NodeOutputs; made?: Origin | undefined }>;
    remove(run: Run, outs: NodeOutputs): Promise<void>;
}

/** The dynamic provider interface. Pulumi calls it through the serialised code that is stored with each resource. */
export interface NodeProvider {
    check(olds: Bag, news: Bag): Promise<CheckResult>;
    diff(id: string, olds: Bag, news: Bag): Promise<DiffResult>;
    create(inputs: Bag): Promise<{ id: string; outs: Bag }>;
    read(id: string, outs: Bag): Promise<{ id?: string; props?: Bag }>;
    update(id: string, olds: Bag, news: Bag): Promise<{ outs: Bag }>;
    delete(id: string, outs: Bag): Promise<void>;
}

/**
 * Creates the provider for controllers or for workers. The operations are loaded on first use, so that a preview does
 * not load the SSH, Kubernetes and etcd clients.
 */
export function nodeProvider(kind: NodeKind, run: Run): NodeProvider {
    const remember = (...bags: readonly Bag[]): void => run.remember(...bags.map((bag) => withLogins(bag)));
    /**
     * Migrates stored outputs to the current format in memory. The next update or refresh saves them in that format.
     */
    const migrate = (outs: Bag): NodeOutputs => {
        const { assertReadable, migratedOutputs } = load.migrations();
        assertReadable(outs);
        const migrated = migratedOutputs(outs);
        remember(migrated);
        return migrated as unknown as NodeOutputs;
    };
    const refreshed = async (id: string, outs: Bag): Promise<{ id?: string; props?: Bag }> => {
        const kept = migrate(outs);
        const { id: found, props } = await asOperation(() => load.read().read(run, id, kept));
        // A result without an ID makes Pulumi remove the resource from its state.
        return found === undefined || props === undefined
            ? {}
            : { id: found, props: load.state().encodeOutputs(withPendingUpgrade(props)) };
    };
    /** Logs the result and duration of `action`. Time spent queued behind other nodes is not counted. */
    const withResultLine = async <T>(
        bag: Bag,
        verbFor: (result: T) => string,
        action: () => Promise<T>,
    ): Promise<T> => {
        const called = performance.now();
        const result = await action();
        const started = Math.max(called, run.turnStarts.get(nodeKey(kind, bag["owner"])) ?? 0);
        const log = rowLog(load.state().diagnosticRowOf(bag), "status");
        log.line(`${verbFor(result)} after ${((performance.now() - started) / 1000).toFixed(1)} s`, "quiet");
        return result;
    };
    /** Runs an operation that changes a node, and logs its result. */
    const change = <T>(
        bag: Bag,
        verbFor: (result: T) => string,
        action: () => Promise<T>,
        isUpdate = false,
    ): Promise<T> =>
        asOperation(() => withResultLine(bag, verbFor, action)).catch((error: unknown) => {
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
                await withoutDuplicateError(nameOf(news), () =>
                    load.review().reviewOf(run).checked(kind, olds, inputs),
                );
            return { inputs, failures };
        },

        diff: (_id, olds, news) =>
            withoutDuplicateError(nameOf(news), async () => {
                const old = load.migrations().migratedOutputs(olds);
                // `delete` looks up the current settings by the stored `owner` (the resource's identity). Renaming or
                // moving the resource changes `owner`, so record the settings under both values.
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
                // Assume that the controllers in the new inputs belong to the node's current cluster. The exception is
                // a replaced worker, which may be moving to another cluster.
                const mayMove = isReplaced && kind === "worker";
                run.controllers.remember(withLogins({ ...news, clusterId: olds["clusterId"] }), mayMove);
                if (review.isAboutToDelete(news, result))
                    await asOperation(() => load.deleteFirst().prepareReplacement(run, migrate(olds)));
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
            if (load.migrations().hasNewerSchema(outs)) return skipNewerState(id, outs);
            const result = await withoutDuplicateError(nameOf(outs), () => refreshed(id, outs));
            // Otherwise the resource's row in Pulumi's display would keep showing the last progress message.
            logOf(outs).status?.("refreshed");
            return result;
        },

        async update(id, olds, news) {
            remember(news);
            const [kept, given] = [migrate(olds), asChecked(news)];
            const update = (): ReturnType<Operations["update"]> => load.update().update(run, id, kept, given);
            const { outs } = await change(
                { ...news, clusterId: kept.clusterId },
                ({ made = "updated" }) => made,
                () =>
                    // The status `joining` means that the create did not finish, so this update resumes the join.
                    kept.status === "joining"
                        ? run.turns.join({ ...given, clusterId: kept.clusterId }, update)
                        : update(),
                kept.status !== "joining",
            );
            return { outs: stored(outs) };
        },

        delete: (_id, outs) =>
            withoutDuplicateError(nameOf(outs), () =>
                change(
                    outs,
                    () => "deleted",
                    () => load.delete().remove(run, migrate(outs)),
                ),
            ),
    };
}

/** Each module is loaded by the first call that needs it. */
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

/**
 * The cast is safe because Pulumi passes on what `check` returned. Drops the hidden inputs, which must not become
 * outputs.
 */
function asChecked({ [STORED_MANIFEST]: _, [STORED_LIMIT]: _limit, ...inputs }: Bag): GivenInputs {
    return inputs as unknown as GivenInputs;
}

function skipNewerState(id: string, outs: Bag): { id: string; props: Bag } {
    logOf(outs).line("its state was written by a later version of pulumi-mke and is left unchanged", "quiet");
    return { id, props: outs };
}

function logOf(node: Bag): Log {
    return rowLog(load.state().diagnosticRowOf(node), "info");
}

function nameOf(outs: Bag): string {
    return load.state().resourceName(outs);
}
