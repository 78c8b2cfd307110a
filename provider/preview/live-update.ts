/** The live check of an update. */
import { shortList } from "../basics/text";
import { clusterAfter } from "../decide/plans/forecast";
import { describeMaintenance } from "../decide/plans/plan-maintenance";
import { isRefusal, type Refusal } from "../decide/plans/refusal";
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
            if (isRemoval ? plan.removal.steps.drain : plan.kind === "upgrade" && plan.drain) {
                // A blocked upgrade is deferred before its drain.
                const isTentative = plan.kind === "upgrade" && plan.blockers.length > 0;
                // An upgrade never continues after a failed drain.
                const settings = isRemoval ? inputs.drain : { ...inputs.drain, onFailure: "fail" as const };
                const drain = { nodeName, settings, isRemoval };
                await report.drain(session.cluster.kube, drain, { ...circumstances, isTentative });
            }
            return (
                plan.kind === "repair" &&
                plan.drift.length === 0 &&
                plan.changes.settings === undefined &&
                !plan.changes.restart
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
        case "upgrade": {
            const upgrade = [
                ...(plan.keepsVersion ? [] : [`upgrades ${nodeName} from ${plan.from} to ${plan.to}`]),
                ...(plan.maintenance ? [describeMaintenance(plan.maintenance, nodeName)] : []),
            ].join(" and ");
            if (plan.blockers.length === 0) return upgrade;
            const when =
                after.length === 0
                    ? "in a later run, because of"
                    : `once the changes to ${shortList(after)} have cleared`;
            return `${upgrade} ${when} this: ${plan.blockers.map(({ what }) => what).join("; ")}`;
        }
        case "repair":
            if (plan.rollback !== undefined) return `rolls ${nodeName} back to ${plan.rollback.to}, if that is safe`;
            if (plan.drift.length > 0) return `repairs ${nodeName}: ${plan.drift.join("; ")}`;
            return `${nodeName} is healthy and can be updated`;
    }
}
