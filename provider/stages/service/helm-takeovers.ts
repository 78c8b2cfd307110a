/** Keeps k0s from uninstalling a Helm release when an edit is undone. decide/settings/takeovers.ts has the rules. */
import { formatMessage } from "../../basics/message";
import { bestEffort } from "../../basics/best-effort";
import { shellQuoteIfNeeded } from "../../basics/shell";
import { readStartupConfig } from "../../cluster/startup-config";
import {
    type ChartEdit,
    type TakeoverPlan,
    decideTakeoverEnd,
    FIRST_VERSION_WITH_TAKEOVERS,
    planTakeover,
} from "../../decide/settings/takeovers";
import { ownershipMarkerOf } from "../../decide/identity/identity";
import { usesDynamicConfig } from "../../model/machine/flags";
import { type ChartObject, type ReleaseId, listConfiguredReleases, listsChart } from "../../model/settings/helm";
import { qualifiedName } from "../../model/drains/workloads";
import type { HostOperation } from "../operation";
import { onlyIf, stage } from "../stage";
import { commandDeadline } from "../timing";
import { settingsRefusal } from "./settings-refusal";
import { isCancelled } from "../../basics/cancel-scope";
import { reprobe } from "../reprobe";

interface Takeover extends ChartEdit, TakeoverPlan {
    readonly chart: ChartObject | undefined;
}

/** Throws if k0s cannot take a release over, or would uninstall it in order to. */
async function planTakeovers(operation: HostOperation, edits: readonly ChartEdit[]): Promise<Takeover[]> {
    const { helm } = operation.cluster.kube;
    const charts = edits.length === 0 ? undefined : await helm.charts();
    if (charts === undefined) return [];
    const { k0sVersion } = operation.cluster.helperControllerFacts;
    const versions = [k0sVersion, operation.inputs.k0s.version ?? k0sVersion];
    const takeovers: Takeover[] = [];
    for (const { release, kind } of edits) {
        const edit: ChartEdit = {
            release,
            kind: kind === "added" && isAddedByPeer(operation, release) ? "spread" : kind,
        };
        const chart = charts.find((object) => object.release.name === release.name);
        const history = await helm.history(chart?.isEmpty === false ? chart.release : release);
        const plan = planTakeover(edit, history, chart, versions);
        if (plan.action === "refuse" && plan.isUnsupported) {
            const advice = `Upgrade k0s first, or run \`${helmCommand("uninstall", release)}\` if the release's data may go.`;
            throw settingsRefusal(operation, describeUnsupportedTakeover(release), { advice });
        }
        if (plan.action === "refuse") {
            const what = `the Helm release ${qualifiedName(release)} has the status ${history.at(-1)?.status ?? ""}, so k0s would UNINSTALL it instead of taking it over`;
            const advice = `Repair it with \`helm upgrade\` or \`${helmCommand("rollback", release)}\`, or uninstall it if its data may go.`;
            throw settingsRefusal(operation, what, { advice });
        }
        takeovers.push({ ...edit, ...plan, chart });
    }
    return takeovers;
}

function describeUnsupportedTakeover(release: ReleaseId): string {
    return `chart ${release.name} cannot be installed: the Helm release ${qualifiedName(release)} exists, and k0s takes over a release only from ${FIRST_VERSION_WITH_TAKEOVERS}`;
}

function isAddedByPeer({ peers }: HostOperation, release: ReleaseId): boolean {
    return peers
        .listControllers()
        .some(
            ({ inputs, previousInputs = inputs }) =>
                listsChart(inputs.k0sConfig, release) && !listsChart(previousInputs.k0sConfig, release),
        );
}

function helmCommand(verb: string, { name, namespace }: ReleaseId): string {
    return `helm -n ${shellQuoteIfNeeded(namespace)} ${verb} ${shellQuoteIfNeeded(name)}`;
}

/** A joining controller's charts take effect whenever it becomes k0s's leader. */
export function chartEditsOfJoiner({ inputs }: HostOperation): ChartEdit[] {
    return listConfiguredReleases(inputs.k0sConfig).map((release) => ({ release, kind: "spread" }));
}

/** Changes nothing, so the live preview runs it too. */
export async function checkTakeovers(operation: HostOperation, edits: readonly ChartEdit[]): Promise<void> {
    for (const { release, kind, action, chart, isUnsupported } of await planTakeovers(operation, edits)) {
        if (isUnsupported) operation.log.warn(describeUnsupportedTakeover(release));
        if (isUnsupported || action !== "protect" || (kind === "spread" && chart !== undefined)) continue;
        operation.log.warn(
            kind === "added" || kind === "spread"
                ? formatMessage({
                      what: `chart ${release.name} takes over the existing Helm release ${qualifiedName(release)}, and replaces its values`,
                      evidence: "If that fails, the release stays installed.",
                  })
                : describeKeptRelease(release),
        );
    }
}

export function describeKeptRelease(release: ReleaseId): string {
    return `the Helm release ${qualifiedName(release)} stays installed, without k0s managing it; \`${helmCommand("history", release)}\` shows whether k0s has upgraded it, and \`${helmCommand("uninstall", release)}\` deletes it with its claims`;
}

/** Runs before any controller gets the edit, so that no rollback, kill or change of leader can come first. */
export const protectReleases = onlyIf(
    (_: HostOperation, edits: readonly ChartEdit[]) => edits.length > 0,
    stage(
        "protecting Helm releases",
        ({ timeouts }) => timeouts.api,
        async (operation: HostOperation, edits: readonly ChartEdit[]) => {
            const { kube, helperControllerFacts } = operation.cluster;
            const { clusterId } = helperControllerFacts;
            for (const { release, action, chart, deletesChart } of await planTakeovers(operation, edits)) {
                await operation.heldLock.assertHeld();
                if (chart !== undefined && deletesChart) await kube.helm.deleteKeepingRelease(chart);
                if (action !== "protect") continue;
                if (chart === undefined || deletesChart) await kube.helm.createProtected(release, clusterId);
                else if (!chart.isProtected) await kube.helm.protect(chart, clusterId);
            }
        },
        { retriesApi: true },
    ),
);

export async function listProtectedCharts({ cluster }: HostOperation): Promise<ChartObject[]> {
    return ((await cluster.kube.helm.charts()) ?? []).filter(({ isProtected }) => isProtected);
}

/**
 * k0s does not delete a protected Chart object, so it would keep retrying a chart that this controller has dropped.
 * Returns the names of those charts.
 */
export async function stopDroppedTakeovers(operation: HostOperation): Promise<string[]> {
    const charts = await listProtectedCharts(operation);
    const config = charts.length === 0 ? undefined : await readLoadedConfig(operation);
    const dropped = charts.filter(({ release }) => config !== undefined && !listsChart(config, release));
    for (const chart of dropped) if (!chart.isEmpty) await operation.cluster.kube.helm.empty(chart);
    return dropped.map(({ release }) => release.name);
}

/** Once all controllers agree, ends the protection of a release that k0s has installed, or deletes a dropped Chart object. */
export async function settleTakeovers(operation: HostOperation): Promise<void> {
    const { cluster, clusterFacts, peers, heldLock, log } = operation;
    if (peers.hasPendingControllers()) return;
    const charts = await listProtectedCharts(operation);
    if (charts.length === 0) return;
    const configs = await Promise.all([
        readLoadedConfig(operation),
        ...peers.listControllers().map((peer) => bestEffort(peer.open().then(readLoadedConfig))),
    ]);
    if (configs.length < clusterFacts.members.length) configs.push(undefined);
    for (const chart of charts) {
        const end = decideTakeoverEnd(chart, configs);
        await heldLock.assertHeld();
        // After Ctrl-C, the user may revert the edit without knowing that it has taken effect.
        if (end === "complete" && !isCancelled()) {
            await cluster.kube.helm.unprotect(chart);
            log.warn(
                `k0s now manages the Helm release ${qualifiedName(chart.release)}: dropping its chart, also in a revert, uninstalls it`,
            );
        }
        if (end === "abandon") await cluster.kube.helm.deleteKeepingRelease(chart);
        if (!listsChart(configs[0], chart.release)) log.warn(describeKeptRelease(chart.release));
    }
}

/** The configuration whose charts the controller applies when it leads. Undefined if k0s may still run with another. */
async function readLoadedConfig({ target, inputs, cluster }: HostOperation): Promise<unknown> {
    const facts = await reprobe({ target, inputs });
    if (ownershipMarkerOf(facts)?.operation?.restart === true) return undefined;
    if (usesDynamicConfig(facts.units.controller?.args ?? [])) return cluster.kube.dynamicConfig();
    return (await readStartupConfig(target, commandDeadline())).config;
}
