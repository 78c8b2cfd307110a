/**
 * Pulumi starts steps in any order. If a run rebuilds the wiped c2 and adds c4, the create of c4 may come first, and
 * would be refused. So it waits for the update of c2. The same goes for a healthy controller that is deleted or
 * restarted first. A restart also waits for the repair of a stopped controller.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { Deadline } from "../../basics/deadline";
import { isServing } from "../../decide/dead-nodes/dead-nodes";
import { listUnneededForJoin } from "../../decide/dead-nodes/wiped-nodes";
import type { RecordedNode } from "../../decide/identity/recorded-nodes";
import { hasK0sState } from "../../decide/join/bootstrap";
import { listKeptDownNodes } from "../../decide/removal/departing-nodes";
import type { Facts } from "../../decide/tasks/facts";
import { nodeKindOf } from "../../model/inputs";
import { type Action, waitForOtherOperations } from "../../run/in-flight";
import type { RetryRequest } from "./retry-policy";
import type { Session } from "./session";
import { findStoredOutputs } from "./wiped-nodes";

/** Pulumi may not start the update before this operation has ended, as with `dependsOn` or `--parallel 1`. */
const START_SECONDS = 30;
const POLL_MS = 250;

export function awaitRebuilds(session: Session, action: Action, facts: Facts): RetryRequest | undefined {
    return requestWait(session, action, facts, listNeededNodes(action, facts));
}

/**
 * Call before an update joins the rollout's queue. It must not wait during its turn: a rebuild that comes with an upgrade
 * starts only while no controller has a turn.
 */
export function awaitRebuildsBeforeTurn(session: Session, facts: Facts): RetryRequest | undefined {
    const { inputs, state, cluster, run } = facts;
    if (inputs.role === "worker" || !isServing(state, cluster)) return undefined;
    const down = listKeptDownNodes(cluster, inputs.owner, run.departures);
    const controllers = down.filter(({ memberId }) => memberId !== undefined);
    return requestWait(session, "update", facts, controllers);
}

/** Requests at most one retry for each operation. */
function requestWait(
    { node, run, log }: Session,
    action: Action,
    facts: Facts,
    needed: readonly RecordedNode[],
): RetryRequest | undefined {
    if (node.hasAwaitedRebuilds || run.program.isComplete) return undefined;
    const { clusterId } = facts.cluster.helperController;
    const mayBeRebuilt = (other: RecordedNode): boolean => {
        const token = findStoredOutputs(run, clusterId, other)?.token;
        const announced = run.outputs.announced.get(token);
        const isWiped = facts.cluster.wipedNodes?.some(({ owner }) => owner === other.owner) === true;
        // Nothing is announced until Pulumi has called the node's `diff`.
        if (isWiped || announced === "erase") return announced === "erase" || announced === undefined;
        return action === "update" && run.outputs.announcedRepairs.has(token);
    };
    const awaited = needed.filter(mayBeRebuilt);
    if (awaited.length === 0) return undefined;
    node.hasAwaitedRebuilds = true;
    const wait = async (): Promise<undefined> => {
        const deadline = Deadline.afterSeconds(START_SECONDS);
        const isPending = (other: RecordedNode): boolean =>
            mayBeRebuilt(other) && !run.inFlight.hasBegunUpdate(clusterId, other.nodeName);
        while (awaited.some(isPending) && !deadline.expired && !run.isCancelled) await sleep(POLL_MS);
        const names = awaited.map(({ nodeName }) => nodeName);
        return waitForOtherOperations(() => run.inFlight.selectUpdating(clusterId, names), log);
    };
    // A worker's rebuild waits while its helper is being removed, and a controller's update may wait for other updates.
    const beforeRetry = action === "add" ? wait : (): Promise<undefined> => run.inFlight.untracked(node, wait);
    return { retryReason: "others-first", beforeRetry };
}

/** The nodes that are down, and that block the operation. A rebuild's own join and a resumed join wait for nothing. */
function listNeededNodes(action: Action, { inputs, state, host, cluster, run }: Facts): RecordedNode[] {
    const kind = nodeKindOf(inputs.role);
    const isNewJoin = action === "add" && state.origin !== "rebuilt" && host !== undefined && !hasK0sState(host);
    const removesVoter = action === "remove" && kind === "controller" && isServing(state, cluster);
    if (!isNewJoin && !removesVoter) return [];
    const unneeded = isNewJoin ? listUnneededForJoin(kind, cluster) : [];
    const down = listKeptDownNodes(cluster, inputs.owner, run.departures);
    return down.filter(({ owner }) => !unneeded.some((other) => other.owner === owner));
}
