import { defined } from "../../basics/defined";
import { kindOf, type NodeInputs } from "../../model/inputs";
import type { Departures } from "../../model/manifest";
import type { Versions } from "../host/component-versions";
import { adviceAmong, clusterProblems, type Exempt, topicAmong, withNodeTolerance } from "../state/cluster-health";
import { exemptDeparting } from "../state/departing";
import { type Refusal, refuse } from "./refusal";
import { checkGuards } from "./guards";

/** The facts for the checks that precede every operation. */
export interface Checked extends Pick<Versions, "cluster" | "nodeName" | "plans" | "nodePlans" | "mkeConfig"> {
    readonly inputs: Pick<NodeInputs, "owner" | "host" | "role" | "preflight" | "k0s" | "upgrade">;
    /** Identifies the nodes that this run removes, so that the health check can exempt them. */
    readonly departures?: Departures;
}

/** Refuses any operation, including a repair, during an external upgrade or a version mismatch. */
export function refuseVersionConflicts(checked: Checked): Refusal | undefined {
    return checkGuards({ versions: checked });
}

/** Refuses if the cluster has a health problem that is not transient. `own` names the nodes and members to ignore. */
export function refuseUnstable(
    { cluster, inputs, departures }: Pick<Checked, "cluster" | "inputs" | "departures">,
    own: Exempt,
): Refusal | undefined {
    const exempt = departures
        ? exemptDeparting(own, { ...inputs, kind: kindOf(inputs.role) }, departures, cluster)
        : own;
    const problems = clusterProblems(cluster, withNodeTolerance(exempt, inputs));
    const persistentProblems = problems.filter(({ transient }) => !transient);
    if (persistentProblems.length === 0) return undefined;
    const advice = adviceAmong(persistentProblems).join(" ") || undefined;
    return {
        ...refuse(persistentProblems.map(({ what }) => what).join("; "), [], topicAmong(persistentProblems)),
        ...defined({ advice }),
    };
}
