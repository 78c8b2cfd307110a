import type { HostFacts } from "../../model/host";
import { kindOf } from "../../model/inputs";
import { upgradeTarget } from "../../model/upgrade";
import type { Blocked } from "../plans/pending-joins";
import { withMaintenance } from "../plans/plan-maintenance";
import { planUpgrade, type Upgrade, type UpgradeSituation } from "../plans/plan-upgrade";
import { isRefusal, type Refusal } from "../plans/refusal";
import { adviceAmong, WOBBLE_MS } from "../state/cluster-health";
import { exemptDeparting } from "../state/departing";
import type { Edit } from "./changes";
import type { Facts, Plan } from "./facts";
import { decideUpdate, type NodeUpdate, type UpdatePlan } from "./update";

/** API servers can fail their health check briefly after another controller's restart. */
const RECOVERY_SECONDS = 10;

/** An upgrade, and the other changes of the same run. */
export type NodeUpgrade = Upgrade & NodeUpdate;

export type UpgradePlan = NodeUpgrade & Plan & { readonly host: HostFacts };

/** The upgrade or maintenance if one is due and the node is fit for it, otherwise the ordinary update. */
export function decideUpgrade(facts: Facts, edit?: Edit): UpgradePlan | UpdatePlan | Refusal {
    const update = decideUpdate(facts, edit);
    const { requested: inputs, run } = facts;
    const target = upgradeTarget(inputs);
    if (update.kind !== "repair") return update;
    const { host, repair, changes } = update;
    const situation = {
        ...{ ...facts, inputs, host, repair, previous: changes.previous },
        changesSettings: changes.settings !== undefined,
        inProgress: run.upgrading,
        departing: departingNodes(facts),
    };
    const version = target === undefined ? undefined : planUpgrade({ ...situation, target });
    const upgrade = version?.kind === "refuse" ? version : withMaintenance(situation, version);
    if (upgrade === undefined) return update;
    return isRefusal(upgrade) ? upgrade : { ...update, ...upgrade };
}

/** The plan of a prepared node whose turn has come. */
export function decideTurn(facts: Facts, edit: Edit): UpgradePlan | Blocked | Refusal {
    const plan = decideUpgrade(facts, edit);
    if (isRefusal(plan)) return plan;
    if (plan.kind !== "upgrade")
        return {
            kind: "blocked",
            what: plan.drift.join("; ") || "the node changed while it was queued",
            lookAgain: true,
        };
    const { blockers } = plan;
    if (blockers.length === 0) return plan;
    return {
        kind: "blocked",
        what: [blockers.map(({ what }) => what).join("; "), adviceAmong(blockers).join(" ")].filter(Boolean).join(". "),
        lookAgain: blockers.every(({ transient, topic }) => transient || topic === "unhealthy-bystander"),
        lookAgainFor: blockers.every(({ transient }) => transient) ? WOBBLE_MS / 1000 : RECOVERY_SECONDS,
    };
}

/** The nodes that the program has dropped or replaced. A running removal is left out, because it uses up `maxUnavailable`. */
export function departingNodes({ run, inputs, cluster }: Facts): UpgradeSituation["departing"] {
    const self = { kind: kindOf(inputs.role), owner: inputs.owner };
    // Unlike a controller's record, a worker's Node does not show that its resource now has another host.
    const replaced = { nodeNames: run.replacedWorkers, memberIds: [] };
    return exemptDeparting(replaced, self, { ...run.departures, inFlight: [] }, cluster);
}
