/** Gathers the facts for `decide/inventory/dropped-cluster.ts`. */
import { openHost } from "../../adapters/ssh/pool";
import { Deadline, waitFor } from "../../basics/deadline";
import {
    type DroppedCluster,
    hasClusterEnded,
    listDroppedClusters,
    refuseBootstrapBeside,
} from "../../decide/inventory/dropped-cluster";
import { whyUnselected } from "../../decide/inventory/state-index";
import { isReachable } from "../../decide/join/bootstrap";
import type { Refusal } from "../../decide/plans/refusal";
import type { NodeInputs } from "../../model/inputs";
import type { Run } from "../../run/run";
import { declaredOf, readStoredNodes } from "../inventory/lists";
import { addressOf } from "../inventory/previous-controllers";
import { readCommandFacts } from "../reconcile/stored-outputs";
import { shortTimeoutSeconds } from "../reconcile/target";
import { tryProbeHost } from "./survey";

/** How long a bootstrap waits for the program to declare a stored cluster after an `await`. */
const DECLARATION_SECONDS = 60;

/** `inputs` are those of the controller that would bootstrap. A cluster that cannot be reached may still be running. */
export async function findDroppedCluster(run: Run, inputs: NodeInputs): Promise<DroppedCluster | undefined> {
    const stored = await readStoredNodes(run, inputs.owner);
    if ("unreadable" in stored) return undefined;
    const facts = await readCommandFacts(run, inputs.owner);
    const isSpared = (urn: string): boolean => whyUnselected(facts, urn) !== undefined;
    const lists = { stored: stored.nodes, declared: declaredOf(run), isSpared };
    for (const cluster of listDroppedClusters(lists, run.program.lifecycleOf(inputs).component))
        if (!(await hasEnded(cluster, inputs))) return cluster;
    return undefined;
}

export function refuseIfClusterDropped(run: Run, inputs: NodeInputs): Promise<Refusal | undefined> {
    const deadline = Deadline.afterSeconds(DECLARATION_SECONDS);
    return waitFor({
        stage: "waiting for the rest of the program",
        deadline,
        poll: async () => {
            const dropped = await findDroppedCluster(run, inputs);
            if (dropped === undefined) return { done: undefined };
            if (dropped.isCertain || deadline.expired) return { done: refuseBootstrapBeside(dropped) };
            return { pendingReason: `it does not declare cluster ${dropped.clusterId}` };
        },
    });
}

async function hasEnded({ soleNode }: DroppedCluster, inputs: NodeInputs): Promise<boolean> {
    const { hostKey: _, ...connection } = inputs.connection;
    const address = soleNode && addressOf(soleNode, connection);
    if (soleNode === undefined || address === undefined) return false;
    const host = await tryProbeHost(openHost(address.host, address.connection), inputs, shortTimeoutSeconds(inputs));
    return isReachable(host) && hasClusterEnded(host, soleNode);
}
