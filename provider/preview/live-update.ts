/**
 * Live preview (`PULUMI_MKE_PREVIEW=live`) of an update: plans it and runs its read-only checks on the real host and
 * cluster.
 */
import { shortList } from "../basics/text";
import { predictCluster } from "../decide/plans/forecast";
import { describeMaintenance } from "../decide/plans/plan-maintenance";
import { isRefusal, type Refusal } from "../decide/plans/refusal";
import { causesDisruption } from "../decide/plans/change-sequence";
import type { NodeUpdate } from "../decide/tasks/update";
import type { NodeInputs } from "../model/inputs";
import { type DryRun, withDryRun } from "../operations/dry-run";
import { replacementContextOf } from "../operations/reconcile/remove-dead";
import { inputEditOf, canUpdateWithoutHost } from "../operations/update/repair";
import { requireSameCluster } from "../operations/update/update";
import type { NodeOutputs } from "../state/outputs";
import { describeAdd, reportDeadNodeRemovals } from "./live-create";
import { withPreviewTimeouts } from "./live-inputs";
import type { LiveCheck } from "./live-report";

export const UPDATE_SUBJECT = "the update";

type AcceptedUpdatePlan = Exclude<NonNullable<DryRun["asOwner"]>["update"], Refusal>;

/** Returns true if the update is known to leave the node's health and version as they are. */
export async function checkUpdate(check: LiveCheck, inputs: NodeInputs, old: NodeOutputs): Promise<boolean> {
    const { run, earlierSteps, report, unknownInputs } = check;
    await requireSameCluster(old, withPreviewTimeouts(inputs));
    const earlierChanges = earlierSteps.summarizeBefore(old.clusterId);
    return withDryRun(run, withPreviewTimeouts(inputs), old, {
        olds: old,
        predictCluster: ({ cluster }) => predictCluster(cluster, earlierChanges),
        getReplacementContext: (facts) => replacementContextOf(run, facts),
        use: async ({ asOwner, facts, runChecks }, session) => {
            const { nodeName, host } = facts;
            // `asOwner` holds the plans for the resource that owns the node on this host, if there is a node.
            if (asOwner === undefined) return false;
            const plan = asOwner.update;
            if (canUpdateWithoutHost(facts, inputEditOf(old, inputs))) {
                report.info("the host is unreachable, so the new settings are only stored");
                return true;
            }
            if (inputs.role !== "worker" && !isRefusal(plan) && plan.removeFirst !== undefined)
                reportDeadNodeRemovals(check, facts, plan, "the controller");
            const forecastContext = {
                earlierSteps: earlierChanges.unpredictedResources,
                isHostUnreachable: host === undefined,
            };
            if (isRefusal(plan)) {
                report.addRefusal(UPDATE_SUBJECT, inputs.host, plan, forecastContext);
                return false;
            }
            const planSummary = {
                subject: UPDATE_SUBJECT,
                host: inputs.host,
                description: describeUpdate(plan, nodeName, earlierChanges.unpredictedResources),
            };
            if (!report.addFindings(planSummary, await runChecks(plan, unknownInputs), forecastContext)) return false;
            // A "rebuild" removes the node and joins it again. A "repair" is any in-place update, even an upgrade.
            const isRemoval = plan.kind === "rebuild";
            if (isRemoval ? plan.removal.steps.drain : plan.kind === "repair" && plan.drain) {
                // A blocked upgrade may be postponed to a later run, in which case the drain does not happen.
                const isTentative = plan.kind === "repair" && plan.blockers.length > 0;
                // An upgrade never continues after a failed drain.
                const settings = isRemoval ? inputs.drain : { ...inputs.drain, onFailure: "fail" as const };
                const drain = { nodeName, settings, isRemoval };
                await report.checkDrain(session.cluster.kube, drain, { ...forecastContext, isTentative });
            }
            return (
                plan.kind === "repair" &&
                plan.drift.length === 0 &&
                plan.changes.settings === undefined &&
                !causesDisruption(plan.sequence, "runtime")
            );
        },
    });
}

function describeUpdate(plan: AcceptedUpdatePlan, nodeName: string, unpredictedResources: readonly string[]): string {
    switch (plan.kind) {
        case "add":
            return describeAdd(plan, nodeName);
        case "finish":
            return `completes the interrupted join of ${nodeName}`;
        case "rebuild":
            return `removes ${nodeName}, resets its host and joins it again: ${plan.drift.join("; ")}`;
        case "repair": {
            const workDescription = describeNodeUpdate(plan, nodeName);
            if (plan.blockers.length === 0) return workDescription;
            const timing =
                unpredictedResources.length === 0
                    ? "in a later run, because of"
                    : `once the changes to ${shortList(unpredictedResources)} have cleared`;
            return `${workDescription} ${timing} this: ${plan.blockers.map(({ what }) => what).join("; ")}`;
        }
    }
}

function describeNodeUpdate(
    { upgrade, maintenance, rollback, repair: { drift } }: NodeUpdate,
    nodeName: string,
): string {
    const work = [
        upgrade && `upgrades ${nodeName} from ${upgrade.from} to ${upgrade.to}`,
        rollback && `rolls ${nodeName} back to ${rollback.to}, if that is safe`,
        maintenance && describeMaintenance(maintenance, nodeName),
    ].filter((part) => part !== undefined);
    if (work.length > 0) return work.join(" and ");
    return drift.length > 0 ? `repairs ${nodeName}: ${drift.join("; ")}` : `${nodeName} is healthy and can be updated`;
}
