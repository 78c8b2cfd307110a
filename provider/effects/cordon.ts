/** What a drain puts on its Node: the cordon, `drain.evictTaint`, and the label that excludes it from load balancers. */
import { BALANCER_EXCLUSION_ANNOTATION, CORDON_ANNOTATION, EVICT_TAINT_ANNOTATION } from "../decide/host/names";
import { hasWorkingKubelet } from "../decide/health/readiness";
import type { NodeObject } from "../model/cluster";
import { otherDrift } from "../model/drift";
import { includeInBalancers } from "../stages/node/balancer-exclusion";
import { removeEvictTaint } from "../stages/node/evict-taint";
import { type Operation, runsWorkloads } from "../stages/operation";
import { nothingToDo, stage, type Outcome } from "../stages/stage";
import { COMMAND_SECONDS } from "../stages/timing";
import { type Effect, foundOnNode } from "./effect";

export const UNCORDON_STAGE = "un-cordoning";

export const cordonEffect: Effect<NodeObject> = {
    kind: "cordon",
    find: async (source) =>
        (await source.nodes()).flatMap((node) =>
            describeCordon(node).map((text) => foundOnNode(node, node, otherDrift(`Node ${node.name} ${text}`))),
        ),
    assess: (_, node) => ({ isKubeletDown: !hasWorkingKubelet(node) }),
    settle: (operation) => removeOwnCordon(operation),
};

/**
 * pulumi-mke annotates each Node that it cordons. A cordon without the annotation is an administrator's, and is not
 * drift. An annotation without a cordon must be removed, or a later manual cordon would be mistaken for pulumi-mke's.
 */
function describeCordon({ annotations, unschedulable }: NodeObject): string[] {
    return Object.entries({
        [CORDON_ANNOTATION]: unschedulable
            ? "is still cordoned by an interrupted pulumi-mke operation"
            : "has a stale pulumi-mke cordon annotation",
        [BALANCER_EXCLUSION_ANNOTATION]: "is still excluded from load balancers by an interrupted drain",
        [EVICT_TAINT_ANNOTATION]: "still has the taint of an interrupted drain",
    }).flatMap(([annotation, text]) => (annotation in annotations ? text : []));
}

/** A joining node may have inherited the cordoned Node object of a removed node (MKE 4 "Add nodes", "Un-cordon"). */
export const uncordonNode = stage(
    UNCORDON_STAGE,
    COMMAND_SECONDS,
    (operation: Operation) => uncordon(operation, "any"),
    { retriesApi: true },
);

/** An administrator's cordon stays, so that it outlasts an upgrade. */
const removeOwnCordon = stage(
    UNCORDON_STAGE,
    ({ timeouts }) => timeouts.api,
    (operation: Operation) => uncordon(operation, "own"),
    { retriesApi: true, runsAfterEngineExit: true },
);

async function uncordon(operation: Operation, cordons: "own" | "any"): Promise<Outcome> {
    const { cluster, heldLock, nodeName } = operation;
    const node = runsWorkloads(operation) ? await cluster.kube.node(nodeName) : undefined;
    if (node === undefined) return nothingToDo("there is no Node");
    await removeEvictTaint(operation, node);
    await includeInBalancers(operation, node);
    const isCordoned = CORDON_ANNOTATION in node.annotations || (cordons === "any" && node.unschedulable);
    if (!isCordoned) return nothingToDo("not cordoned");
    await heldLock.assertHeld();
    await cluster.kube.setUnschedulable(nodeName, false, { [CORDON_ANNOTATION]: null });
}
