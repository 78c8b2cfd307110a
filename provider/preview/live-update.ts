/**
 * Live preview (`PULUMI_MKE_PREVIEW=live`) of an update: plans it and runs its read-only checks on the real host and
 * cluster.
 */
import { shortList } from "../basics/text";
import { clusterAfter } from "../decide/plans/forecast";
import { describeMaintenance } from "../decide/plans/plan-maintenance";
import { isRefusal, type Refusal } from "../decide/plans/refusal";
import { disrupts } from "../decide/plans/sequence";
import type { NodeUpdate } from "../decide/tasks/update";
import type { NodeInputs } from "../model/inputs";
import { type DryRun, withDryRun } from "../operations/dry-run";
import { successionOf } from "../operations/reconcile/remove-dead";
import { editOf, mayStoreWhileDown } from "../operations/update/repair";
import { requireSameCluster } from "../operations/update/update";
import type { NodeOutputs } from "../state/outputs";
import { describeAdd, noteDeadNodes } from "./live-create";
import { withoutWaiting } from "./live-inputs";
import type { LiveCheck } from "./live-report";

export const UPDATE = "the update";

type Plan = Exclude<NonNullable<DryRun["known"]>["update"], Refusal>;

/** Returns true if the update is known to leave the node's health and version as they are. */
export async function checkUpdate(check: LiveCheck, inputs: NodeInputs, old: NodeOutputs): Promise<boolean> {
    const { run, steps, report, unknown } = check;
    await requireSameCluster(old, withoutWaiting(inputs));
    const earlier = steps.before(old.clusterId);
    return withDryRun(run, withoutWaiting(inputs), old, {
        olds: old,
        project: ({ cluster }) => clusterAfter(cluster, earlier),
        succession: (facts) => successionOf(run, facts),
        use: async ({ known, facts, checksOf }, session) => {
            const { nodeName, host } = facts;
            if (known === undefined) return false;
            const plan = known.update;
            if (mayStoreWhileDown(facts, editOf(old, inputs))) {
                report.found("the host is unreachable, so the new settings are only stored");
                return true;
            }
            if (inputs.role !== "worker" && !isRefusal(plan) && plan.removeFirst !== undefined)
                noteDeadNodes(check, facts, plan, "the controller");
            const circumstances = { after: earlier.after, isHostUnreachable: host === undefined };
            if (isRefusal(plan)) {
                report.refused(UPDATE, inputs.host, plan, circumstances);
                return false;
            }
            const described = {
                subject: UPDATE,
                host: inputs.host,
                description: describeUpdate(plan, nodeName, earlier.after),
            };
            if (!report.checked(described, await checksOf(plan, unknown), circumstances)) return false;
            const isRemoval = plan.kind === "rebuild";
            if (isRemoval ? plan.removal.steps.drain : plan.kind === "repair" && plan.drain) {
                // A blocked upgrade may be postponed to a later run, in which case the drain does not happen.
                const isTentative = plan.kind === "repair" && plan.blockers.length > 0;
                // An upgrade never continues after a failed drain.
                const settings = isRemoval ? inputs.drain : { ...inputs.drain, onFailure: "fail" as const };
                const drain = { nodeName, settings, isRemoval };
                await report.drain(session.cluster.kube, drain, { ...circumstances, isTentative });
            }
            return (
                plan.kind === "repair" &&
                plan.drift.length === 0 &&
                plan.changes.settings === undefined &&
                !disrupts(plan.sequence, "runtime")
            );
        },
    });
}

function describeUpdate(plan: Plan, nodeName: string, after: readonly string[]): string {
    switch (plan.kind) {
        case "add":
            return describeAdd(plan, nodeName);
        case "finish":
            return `completes the interrupted join of ${nodeName}`;
        case "rebuild":
            return `removes ${nodeName}, resets its host and joins it again: ${plan.drift.join("; ")}`;
        case "repair": {
            const turn = describeTurn(plan, nodeName);
            if (plan.blockers.length === 0) return turn;
            const when =
                after.length === 0
                    ? "in a later run, because of"
                    : `once the changes to ${shortList(after)} have cleared`;
            return `${turn} ${when} this: ${plan.blockers.map(({ what }) => what).join("; ")}`;
        }
    }
}

function describeTurn({ upgrade, maintenance, rollback, repair: { drift } }: NodeUpdate, nodeName: string): string {
    const work = [
        upgrade && `upgrades ${nodeName} from ${upgrade.from} to ${upgrade.to}`,
        rollback && `rolls ${nodeName} back to ${rollback.to}, if that is safe`,
        maintenance && describeMaintenance(maintenance, nodeName),
    ].filter((part) => part !== undefined);
    if (work.length > 0) return work.join(" and ");
    return drift.length > 0 ? `repairs ${nodeName}: ${drift.join("; ")}` : `${nodeName} is healthy and can be updated`;
}
