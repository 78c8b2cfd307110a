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
import { inputChangesOf, canUpdateWithoutHost } from "../operations/update/repair";
import { requireSameCluster } from "../operations/update/update";
import type { NodeOutputs } from "../state/outputs";
import { describeAdd, reportDeadNodeRemovals } from "./live-create";
import { withPreviewTimeouts } from "./live-inputs";
import type { LiveCheck } from "./live-report";

/** How the preview's messages refer to the operation. */
export const UPDATE_SUBJECT = "the update";

/**
 * An update plan that was not refused. "add" and "finish" complete an interrupted join. "rebuild" removes the node and
 * joins it again. "update-in-place" is any in-place update, including an upgrade.
 */
type AcceptedUpdatePlan = Exclude<NonNullable<DryRun["existingNodePlans"]>["update"], Refusal>;

/**
 * Reports what the update would do, or why it would be refused.
 *
 * Returns true if the update is known to leave the node's health and version as they are. Otherwise the caller records
 * the resource as "unpredicted", which tells later checks that the cluster may change first. For example, c1 may be
 * unhealthy now, but its update may repair it before w1 is updated.
 */
export async function checkUpdate(check: LiveCheck, inputs: NodeInputs, old: NodeOutputs): Promise<boolean> {
    const { run, earlierSteps, report, unknownInputs } = check;
    await requireSameCluster(old, withPreviewTimeouts(inputs));
    // A preview applies nothing, so the joins and removals of the resources previewed so far must be simulated.
    const earlierChanges = earlierSteps.summarizeBefore(old.clusterId);
    return withDryRun(run, withPreviewTimeouts(inputs), old, {
        olds: old,
        predictCluster: ({ cluster }) => predictCluster(cluster, earlierChanges),
        getReplacementContext: (facts) => replacementContextOf(run, facts),
        use: async ({ existingNodePlans, facts, runChecks }, session) => {
            const { nodeName, host } = facts;
            // `existingNodePlans` holds the update and delete plans of an existing node.
            if (existingNodePlans === undefined) return false;
            const plan = existingNodePlans.update;
            if (canUpdateWithoutHost(facts, inputChangesOf(old, inputs))) {
                report.info("the host is unreachable, so the new settings are only stored");
                return true;
            }
            // `blockingDeadNodes` lists the dead nodes that must be removed before the update.
            if (inputs.role !== "worker" && !isRefusal(plan) && plan.blockingDeadNodes !== undefined)
                reportDeadNodeRemovals(check, facts, plan, "the controller");
            // Tells the report why a problem that is found now may be gone in the real run.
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
            // `addFindings` prints the results, and returns false if a check failed.
            if (!report.addFindings(planSummary, await runChecks(plan, unknownInputs), forecastContext)) return false;
            const isRemoval = plan.kind === "rebuild";
            if (isRemoval ? plan.removal.steps.drain : plan.kind === "update-in-place" && plan.drain) {
                // A blocked upgrade may be postponed to a later run, in which case the drain does not happen.
                const isTentative = plan.kind === "update-in-place" && plan.blockers.length > 0;
                // An upgrade never continues after a failed drain.
                const settings = isRemoval ? inputs.drain : { ...inputs.drain, onFailure: "fail" as const };
                const drain = { nodeName, settings, isRemoval };
                await report.checkDrain(session.cluster.kube, drain, { ...forecastContext, isTentative });
            }
            return (
                plan.kind === "update-in-place" &&
                plan.drift.length === 0 &&
                plan.changes.settings === undefined &&
                // "runtime", a restart of containerd, is the mildest level of disruption.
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
        case "update-in-place": {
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
