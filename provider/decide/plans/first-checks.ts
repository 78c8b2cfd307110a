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
    readonly departures?: Departures;
}

/** Refuses any operation, including a repair, during an external upgrade or a version mismatch. */
export function refuseVersionConflicts(checked: Checked): Refusal | undefined {
    return checkGuards({ versions: checked });
}

export function refuseUnstable(
    { cluster, inputs, departures }: Pick<Checked, "cluster" | "inputs" | "departures">,
    own: Exempt,
): Refusal | undefined {
    const exempt = departures
        ? exemptDeparting(own, { ...inputs, kind: kindOf(inputs.role) }, departures, cluster)
        : own;
    const problems = clusterProblems(cluster, withNodeTolerance(exempt, inputs));
    const persistentProblem = problems.filter(({ transient }) => !transient);
    if (persistentProblem.length === 0) return undefined;
    const advice = adviceAmong(persistentProblem).join(" ") || undefined;
    return {
        ...refuse(persistentProblem.map(({ what }) => what).join("; "), [], topicAmong(persistentProblem)),
        ...defined({ advice }),
    };
}
