/** Checks, in a live preview, the delete of a controller against the `cluster.minControllers` that `up` will apply. */
import { adviceText } from "../basics/errors";
import { listBatches } from "../decide/inventory/batches";
import { controllerRoster, listDeparting } from "../decide/inventory/roster";
import type { StoredNode } from "../decide/inventory/stored-nodes";
import { forecastMinimum, type LimitedRemoval, type ProgramControllers } from "../decide/preview/minimum";
import { listedHostsOf } from "../inputs/controllers";
import type { ClusterFacts } from "../model/cluster";
import type { DepartingNode } from "../model/program/intent";
import { isTargeted } from "../model/program/pulumi-command";
import { asKnownString, asNumber, containsUnknown, objectAt, type RawObject } from "../model/raw-object";
import { readStoredNodes } from "../operations/inventory/lists";
import { readPulumiCommand } from "../operations/reconcile/pulumi-command";
import type { Run } from "../run/run";
import type { NodeOutputs } from "../state/outputs";
import { type LivePreviewContext, OTHER_RESOURCES_ADVICE } from "./live-report";
import { isUnselected } from "./unseen-nodes";

export interface DeletedController {
    readonly node: DepartingNode;
    /** As exported, so that secrets are encrypted. */
    readonly stored: RawObject | undefined;
    /** With approximations for the secrets and for `cluster`. */
    readonly outputs: NodeOutputs;
}

export interface MinimumCheck {
    /** False if the preview does not know the limit. */
    readonly isKnown: boolean;
    /**
     * Reports the limit's refusal, if any, and returns whether it has. `isConfirmed` means that the dry run has found the
     * resource's own node on the host.
     */
    readonly report: (subject: string, isConfirmed: boolean) => boolean;
}

/** `cluster` is the cluster as it is now. */
export async function prepareMinimumCheck(
    { run, earlierSteps, report }: LivePreviewContext,
    deleted: DeletedController,
    cluster: ClusterFacts,
): Promise<MinimumCheck> {
    const { node } = deleted;
    const { clusterId } = cluster.helperController;
    const minControllers = findLimit(run, deleted);
    const state = await readStoredNodes(run, node.owner);
    if (minControllers === undefined || "unreadable" in state) return { isKnown: false, report: () => false };
    const removal: LimitedRemoval = { node, minControllers };
    const maySkipDelete = state.nodes.some(({ owner, resource }) => owner === node.owner && resource?.hasDeletedWith);
    const departing = listDeparting(controllerRoster(cluster, node.owner, run.departures(clusterId)));
    const program = { ...controllersOf(run, clusterId, state.nodes), departing };
    const others = earlierSteps.limitedRemovals.get(clusterId) ?? [];
    const forecast = forecastMinimum(removal, others, program, cluster);
    const isExact = !maySkipDelete && !mayBeIncomplete(run, state.nodes);
    return {
        isKnown: true,
        report(subject, isConfirmed) {
            const recorded = earlierSteps.limitedRemovals.get(clusterId) ?? [];
            if (isConfirmed && !maySkipDelete && !recorded.includes(removal))
                earlierSteps.limitedRemovals.set(clusterId, [...recorded, removal]);
            if (forecast === undefined) return false;
            const { refusal, isCertain } = forecast;
            const isTentative = !(isCertain && isExact && isConfirmed);
            const advice = adviceText([refusal.advice, isTentative ? undefined : OTHER_RESOURCES_ADVICE]);
            report.addRefusal(subject, node.host, { ...refusal, advice }, { earlierSteps: [], isTentative });
            return true;
        },
    };
}

/** Undefined if the limit is a secret or unknown, or if a `diff` may yet show that it comes from the program. */
function findLimit(run: Run, { stored, outputs }: DeletedController): number | undefined {
    const { program } = run;
    if (stored === undefined || program.resourceOf(outputs) !== undefined) return undefined;
    const limitOf = (source: RawObject): unknown => objectAt(source, "cluster")["minControllers"];
    const component = program.findComponentThatDropped(outputs);
    const mayBeRenamed = program
        .groups()
        .filter(({ kind, isComponent }) => kind === "controller" && isComponent)
        .some(({ prefix }) => outputs.lifecycle?.component !== undefined || outputs.owner.startsWith(prefix));
    if (component === undefined && mayBeRenamed) return undefined;
    const storedLimit = asNumber(limitOf(stored));
    const source = component === undefined ? storedLimit : limitOf(component.settings);
    if (source === undefined || containsUnknown(source)) return undefined;
    const cluster = { ...outputs.cluster, minControllers: storedLimit ?? 1 };
    return run.removalInputs({ ...outputs, cluster }).cluster.minControllers;
}

function controllersOf(
    run: Run,
    clusterId: string,
    stored: readonly StoredNode[],
): Omit<ProgramControllers, "departing"> {
    const { program, controllers } = run;
    const declared = program
        .nodes()
        .filter(({ kind }) => kind === "controller")
        // A resource that the run skips does not join.
        .filter((node) => !isUnselected(node) || stored.some(({ owner }) => owner === node.owner))
        .filter(
            (node) =>
                (node.clusterId ?? controllers.findClusterId([node.host ?? []].flat()) ?? clusterId) === clusterId,
        );
    const clusterInputs = declared.map(
        ({ owner }) => program.declarationOf({ role: "controller", owner })?.inputs["cluster"],
    );
    const listOf = (input: unknown): (string | undefined)[] => {
        const hosts = listedHostsOf(input).map(asKnownString);
        return hosts.length === 0 && containsUnknown(input) ? [undefined] : hosts;
    };
    return {
        declared,
        lists: clusterInputs.map(listOf),
        storedHosts: stored.flatMap(({ kind, host, resource }) =>
            kind === "controller" ? (host ?? asKnownString(resource?.outputs["peerAddress"]) ?? []) : [],
        ),
    };
}

/** A program that is known to declare nodes after an `await` may yet declare another controller. */
function mayBeIncomplete({ program }: Run, stored: readonly StoredNode[]): boolean {
    const batchCount = Math.max(program.batchCount, listBatches(stored).length);
    return batchCount > 1 || program.hasFailed || isTargeted(readPulumiCommand());
}
