import { asOperation } from "./basics/engine";
import { withLogins } from "./inputs/controllers";
import type { Origin } from "./model/host";
import type { GivenInputs, NodeKind } from "./model/inputs";
import { prefixedLog } from "./basics/log";
import { tellingEnd } from "./basics/progress";
import type { CheckResult } from "./inputs/check";
import type { DiffResult } from "./state/diff";
import type { Bag } from "./model/bag";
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
    return {
        async check(olds, news) {
            const { inputs, failures } = load.check().check(kind, news);
            run.program.checked(olds, news, inputs);
            run.dependents.checked(news);
            return { inputs, failures: [...failures, ...versionFailures(olds, inputs)] };
        },

        async diff(_id, olds, news) {
            // A resource stays in its cluster: hosts it names from now on belong to those it named before.
            remember(load.migrations().migratedOutputs(olds), { ...news, clusterId: olds["clusterId"] });
            // A removal goes by the owner in state, which a rename or a move changes.
            for (const owner of [olds["owner"], news["owner"]]) {
                run.permissions.remember(kind, withLogins({ ...news, owner }));
            }
            const result = load.diff().diff(olds, news);
            requireUpgradePath(olds, news, result);
            requireInstallableSuccessor(olds, news, result);
            run.program.diffed(load.migrations().migratedOutputs(olds), news, result);
            return result;
        },

        async create(inputs) {
            remember(inputs);
            const { id, outs } = await asOperation(() =>
                tellingEnd(
                    nameOf(inputs),
                    ({ outs: { origin = "created" } }) => origin,
                    () => load.create().create(run, asChecked(inputs)),
                ),
            );
            return { id, outs: load.state().encodeOutputs(outs) };
        },

        async read(id, outs) {
            // A `read` that throws would abort the refresh of the whole stack.
            if (load.migrations().isLater(outs)) return leaveLater(id, outs);
            return toldOnce(nameOf(outs), () => refreshed(id, outs));
        },

        async update(id, olds, news) {
            remember(news);
            const kept = readable(olds);
            const { outs } = await asOperation(() =>
                tellingEnd(
                    nameOf(news),
                    ({ made = "updated" }) => made,
                    () => load.update().update(run, id, kept, asChecked(news)),
                ),
            );
            return { outs: load.state().encodeOutputs(outs) };
        },

        async delete(_id, outs) {
            await toldOnce(nameOf(outs), async () => {
                const kept = readable(outs);
                await asOperation(() =>
                    tellingEnd(
                        nameOf(outs),
                        () => "deleted",
                        () => load.delete().remove(run, kept),
                    ),
                );
            });
        },
    };
}

/** Literal names: each is loaded with everything behind it by the first call that needs it. */
const load = {
    check: () => require("./inputs/check") as typeof import("./inputs/check"),
    diff: () => require("./state/diff") as typeof import("./state/diff"),
    migrations: () => require("./state/migrations") as typeof import("./state/migrations"),
    state: () => require("./state/outputs") as typeof import("./state/outputs"),
    create: () => require("./operations/create") as Pick<Operations, "create">,
    read: () => require("./operations/read") as Pick<Operations, "read">,
    update: () => require("./operations/update") as Pick<Operations, "update">,
    delete: () => require("./operations/delete") as Pick<Operations, "remove">,
};

/** Pulumi hands on what `check` answered. */
function asChecked(inputs: Bag): GivenInputs {
    return inputs as unknown as GivenInputs;
}

function leaveLater(id: string, outs: Bag): { id: string; props: Bag } {
    const log = prefixedLog(nameOf(outs));
    log.line("its state was written by a later version of pulumi-mke and is left unchanged", "quiet");
    return { id, props: outs };
}

function nameOf(outs: Bag): string {
    return load.state().resourceName(outs);
}
