/**
 * A chart in k0s's configuration takes over the Helm release of its name, and k0s uninstalls that release when the chart
 * disappears. Undoing such an edit would destroy a release that is older than the edit, so its Chart object is protected
 * for good. One whose release k0s has installed is protected only until every controller has the chart (safety.md 39).
 */
import { listFields, startsWithPath } from "../../model/settings/config-fields";
import {
    CHARTS_PATH,
    type ChartObject,
    type ReleaseId,
    type ReleaseRevision,
    listConfiguredReleases,
    listsChart,
} from "../../model/settings/helm";
import { isOlder } from "../../model/versions/k0s-version";

/** An older k0s only installs a chart, which Helm refuses while a release has its name. */
export const FIRST_VERSION_WITH_TAKEOVERS = "v1.35.2";

/** k0s uninstalls a release in one of these states instead of taking it over (extensions_controller.go). */
const REINSTALLED_STATES = ["failed", "pending-install", "uninstalling"];
const INSTALLED_STATES = ["deployed", "superseded"];

/**
 * - `added`: a rollback of this update would remove the chart.
 * - `spread`: a further controller gets the chart, so an existing Chart object is protected already if it needs to be.
 * - `undone`: the update removes a chart that the program has added, in a finished or an unfinished update.
 * - `unlisted`: k0s switches between k0s.yaml and the ClusterConfig object, and only the old source has the chart.
 */
export interface ChartEdit {
    readonly release: ReleaseId;
    readonly kind: "added" | "spread" | "undone" | "unlisted";
}

export interface ChartSources {
    /** The configurations from which k0s takes its charts before and after the update. */
    readonly before: unknown;
    readonly after: unknown;
    readonly switchesSource: boolean;
    /** The values of `k0sConfig`: the last one that worked, and the program's. */
    readonly lastGood: unknown;
    readonly desired: unknown;
    /** The k0s.yaml that a rollback would restore. */
    readonly rollback: unknown;
}

/** Leaves out the charts that the program explicitly deletes. */
export function listChartEdits(sources: ChartSources): ChartEdit[] {
    const { before, after, switchesSource, lastGood, desired, rollback } = sources;
    const isAdded = (release: ReleaseId): boolean =>
        !listsChart(before, release) || (listsChart(desired, release) && !listsChart(rollback, release));
    const isMeantToGo = (release: ReleaseId): boolean =>
        listFields(desired).some(
            ({ path, value }) => value === null && startsWithPath([...CHARTS_PATH, release.name], path),
        );
    return [
        ...listConfiguredReleases(after)
            .filter(isAdded)
            .map((release): ChartEdit => ({ release, kind: "added" })),
        ...listConfiguredReleases(before)
            .filter((release) => !listsChart(after, release) && !isMeantToGo(release))
            .map((release): ChartEdit => ({
                release,
                kind: switchesSource && !listsChart(lastGood, release) ? "unlisted" : "undone",
            })),
    ];
}

export interface TakeoverPlan {
    /** An earlier takeover's Chart object would make k0s upgrade a release that is gone, or is in another namespace. */
    readonly deletesChart: boolean;
    readonly action: "none" | "protect" | "refuse";
    /** This k0s would leave the release as it is, and keep failing to install the chart. */
    readonly isUnsupported?: true;
}

/** `history` lists the release's revisions, oldest first. `k0sVersions` are those that may apply the chart. */
export function planTakeover(
    { release, kind }: ChartEdit,
    history: readonly ReleaseRevision[],
    chart: ChartObject | undefined,
    k0sVersions: readonly string[],
): TakeoverPlan {
    const { status = "uninstalled" } = history.at(-1) ?? {};
    const exists = status !== "uninstalled";
    const protectIf = (condition: boolean): TakeoverPlan => ({
        deletesChart: false,
        action: exists && condition ? "protect" : "none",
    });
    if (kind === "unlisted") return protectIf(chart !== undefined);
    if (kind === "undone")
        return protectIf(
            history.some(({ createdAt }) => chart && (chart.hasOlderRelease || createdAt < chart.createdAt)),
        );
    if (chart?.isProtected === false)
        return protectIf(kind === "added" && history.some((revision) => INSTALLED_STATES.includes(revision.status)));
    const deletesChart = chart?.isEmpty === true && (!exists || chart.release.namespace !== release.namespace);
    const isUnbound = deletesChart || chart?.isBound !== true;
    // A chart that the cluster has already is no reason to refuse a controller.
    if (exists && isUnbound && k0sVersions.every((version) => isOlder(version, FIRST_VERSION_WITH_TAKEOVERS)))
        return { deletesChart, action: kind === "added" ? "refuse" : "protect", isUnsupported: true };
    const isReinstalled = REINSTALLED_STATES.includes(status) && isUnbound;
    return { deletesChart, action: isReinstalled ? "refuse" : protectIf(true).action };
}

/**
 * `configs` has each controller's configuration, or undefined if that is not known. While the controllers differ, two
 * changes of k0s's leader would create an unprotected Chart object and delete it again.
 */
export function decideTakeoverEnd(chart: ChartObject, configs: readonly unknown[]): "complete" | "abandon" | "open" {
    if (configs.includes(undefined)) return "open";
    const listing = configs.filter((config) => listsChart(config, chart.release));
    if (listing.length === 0) return "abandon";
    const isComplete = listing.length === configs.length && chart.isApplied && !chart.isEmpty;
    return isComplete && !chart.hasOlderRelease ? "complete" : "open";
}
