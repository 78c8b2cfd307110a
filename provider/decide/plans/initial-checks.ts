import { adviceText } from "../../basics/errors";
import { omitUndefined } from "../../basics/omit-undefined";
import { formatList } from "../../basics/text";
import { nodeKindOf, type NodeInputs } from "../../model/inputs";
import type { RemovalContext } from "../../model/program/manifest";
import type { VersionFacts } from "../host/component-versions";
import { isUnmanaged } from "../health/autoscaled";
import {
    classifyProblems,
    collectAdvice,
    clusterProblems,
    type HealthExemptions,
    type Problem,
    withNodeTolerance,
} from "../health/cluster-health";
import { exemptDeparting } from "../removal/departing-nodes";
import { type Refusal, refuse } from "./refusal";
import { isWorker } from "../health/other-nodes";

/** The facts for the checks that precede every operation. */
export interface InitialCheckFacts extends Pick<
    VersionFacts,
    "cluster" | "nodeName" | "autopilotPlans" | "nodePlans" | "mkeConfig"
> {
    readonly inputs: Pick<NodeInputs, "owner" | "host" | "role" | "preflight" | "k0s" | "upgrade">;
    /** Identifies the nodes that this run removes, so that the health check can exempt them. */
    readonly departures?: RemovalContext;
}

/**
 * Refuses if the cluster has a health problem that is not expected to resolve by itself. `baseExemptions` names the
 * Nodes and etcd members to ignore, such as the node that the operation changes.
 */
export function refuseUnhealthyCluster(facts: HealthFacts, baseExemptions: HealthExemptions): Refusal | undefined {
    const persistentProblems = findPersistentProblems(facts, baseExemptions);
    if (persistentProblems.length === 0) return undefined;
    const advice = adviceText(collectAdvice(persistentProblems)) || undefined;
    const reasons = persistentProblems.map(({ what }) => what);
    return {
        ...refuse(formatList(reasons, "; "), [], classifyProblems(persistentProblems)),
        ...omitUndefined({ advice }),
    };
}

type HealthFacts = Pick<InitialCheckFacts, "cluster" | "inputs" | "departures">;

export function findPersistentProblems(
    { cluster, inputs, departures }: HealthFacts,
    baseExemptions: HealthExemptions,
): Problem[] {
    const exemptions = departures
        ? exemptDeparting(baseExemptions, { ...inputs, kind: nodeKindOf(inputs.role) }, departures, cluster)
        : baseExemptions;
    // `withNodeTolerance` allows the NotReady Nodes that the user accepts, as with `preflight.maxNotReadyWorkers`.
    return clusterProblems(cluster, withNodeTolerance(exemptions, inputs)).filter(({ transient }) => !transient);
}

/** Refuses over the NotReady workers that no stack manages, such as terminated instances. No step of a run repairs those. */
export function refuseUnmanagedNodes({
    cluster,
    inputs,
}: Pick<InitialCheckFacts, "cluster" | "inputs">): Refusal | undefined {
    const managed = [
        ...cluster.nodes.filter((node) => !isUnmanaged(node) || !isWorker(node, cluster)),
        ...cluster.controlNodes,
    ];
    const refusal = refuseUnhealthyCluster(
        { cluster: { ...cluster, alarms: [] }, inputs },
        { nodeNames: managed.map(({ name }) => name), memberIds: cluster.members.map(({ id }) => id) },
    );
    return refusal && { ...refusal, failsWithoutWaiting: true };
}
