import { planUpgrade, type UpgradeSituation } from "../decide/plans/plan-upgrade";
import { isRefusal, type Refusal } from "../decide/plans/refusal";
import { exemptDeparting } from "../decide/state/departing";
import type { ClusterFacts } from "../model/cluster";
import type { HostFacts } from "../model/host";
import { kindOf } from "../model/inputs";
import { upgradeTarget } from "../model/upgrade";
import type { NodeUpgrade } from "../pipelines/upgrade-node";
import type { NodeOutputs } from "../state/outputs";
import type { Knowledge } from "./decide";
import { decideUpdate, type UpdatePlan } from "./decide-update";
import type { Situation } from "./look";
import type { Session } from "./session";
import type { Passing } from "./settled";

export type UpgradePlan = NodeUpgrade & Passing & { readonly host: HostFacts };

/** The upgrade if one is due and the node is fit for it, otherwise the ordinary update. */
export function decideUpgrade(
    session: Session,
    situation: Situation,
    knowledge: Knowledge,
    olds?: NodeOutputs,
): UpgradePlan | UpdatePlan | Refusal {
    const update = decideUpdate(session, situation, knowledge, olds);
    const inputs = session.requested;
    const target = upgradeTarget(inputs);
    if (target === undefined || update.kind !== "repair") return update;
    const { host, repair, changes } = update;
    const upgrade = planUpgrade({
        ...{ ...situation, target, inputs, host, repair },
        changesSettings: changes.settings !== undefined,
        inProgress: session.run.rolloutOf(situation.cluster.helper.clusterId).inProgress(),
        departing: departingNodes(session, situation.cluster),
    });
    if (upgrade === undefined) return update;
    return isRefusal(upgrade) ? upgrade : { ...update, ...upgrade };
}

/** The nodes that the program has dropped or replaced. A running removal is left out, because it uses up `maxUnavailable`. */
export function departingNodes({ run, inputs }: Session, cluster: ClusterFacts): UpgradeSituation["departing"] {
    const { clusterId } = cluster.helper;
    // Unlike a controller's record, a worker's Node does not tell that its resource now has another host.
    const nodeNames = run.program
        .confirmedReplacements()
        .filter(({ old, deletesFirst }) => old.role === "worker" && old.clusterId === clusterId && !deletesFirst)
        .map(({ old }) => old.nodeName);
    const self = { kind: kindOf(inputs.role), owner: inputs.owner };
    return exemptDeparting({ nodeNames, memberIds: [] }, self, { ...run.departures(clusterId), inFlight: [] }, cluster);
}
