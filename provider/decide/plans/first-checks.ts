import { defined } from "../../basics/defined";
import type { HostFacts } from "../../model/host";
import { kindOf, type NodeInputs } from "../../model/inputs";
import type { Departures } from "../../model/manifest";
import { installOf, type Versions } from "../host/component-versions";
import { preflightFor, preflightProblems } from "../host/preflight";
import { adviceAmong, clusterProblems, type Exempt, topicAmong, withNodeTolerance } from "../state/cluster-health";
import { exemptDeparting } from "../state/departing";
import { exemptFromHealth, finishedLeave } from "./finish-removal";
import type { AddPlan, RemovePlan } from "./plan-types";
import { type Refusal, refuse } from "./refusal";
import { checkGuards } from "./guards";

/** What the first stages of an operation compare, found by one look. */
export interface Checked extends Pick<Versions, "cluster" | "nodeName" | "plans" | "mkeConfig"> {
    readonly inputs: Pick<NodeInputs, "owner" | "host" | "role" | "preflight" | "k0s" | "upgrade">;
    readonly departures?: Departures;
}

/**
 * What the checks that a pipeline begins with would refuse now, for who wants to know before there is an operation. They look
 * again themselves; what passes by itself is waited for, and refuses nothing.
 */
export function refuseToBeginAdd({ steps }: AddPlan, host: HostFacts, checked: Checked): Refusal | undefined {
    const { cluster, nodeName, inputs } = checked;
    if (steps.kind !== "join") return refuseVersions(checked);
    const unfit = preflightProblems(host, preflightFor(inputs, cluster.helper.k0sVersion), inputs.role);
    if (unfit.length > 0) return { ...refuse(unfit.join("; "), []), stage: "pre-flight" };
    const installs = installOf(inputs, cluster);
    return refuseVersions(checked, installs) ?? refuseUnstable(checked, { nodeNames: [nodeName], memberIds: [] });
}

export function refuseToBeginRemoval(plan: RemovePlan, checked: Checked): Refusal | undefined {
    const { cluster, nodeName, inputs } = checked;
    const versions = refuseVersions(checked);
    const isQuiet = kindOf(inputs.role) === "worker" || finishedLeave(undefined, inputs, plan) !== undefined;
    if (versions !== undefined || isQuiet) return versions;
    return refuseUnstable(checked, exemptFromHealth(cluster, nodeName, plan.member));
}

/** Nothing else starts while versions move, repairs included. */
export function refuseVersions(checked: Checked, installs?: Versions["installs"]): Refusal | undefined {
    return checkGuards({ versions: { ...checked, ...defined({ installs }) } });
}

export function refuseUnstable(
    { cluster, inputs, departures }: Pick<Checked, "cluster" | "inputs" | "departures">,
    own: Exempt,
): Refusal | undefined {
    const exempt = departures
        ? exemptDeparting(own, { ...inputs, kind: kindOf(inputs.role) }, departures, cluster)
        : own;
    const problems = clusterProblems(cluster, withNodeTolerance(exempt, inputs));
    const lasting = problems.filter(({ transient }) => !transient);
    if (lasting.length === 0) return undefined;
    const advice = adviceAmong(lasting).join(" ") || undefined;
    return { ...refuse(lasting.map(({ what }) => what).join("; "), [], topicAmong(lasting)), ...defined({ advice }) };
}
