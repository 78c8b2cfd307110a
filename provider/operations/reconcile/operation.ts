/**
 * Builds the `Operation`, the context that every pipeline step receives, from a `Round` (connections, facts, plan and
 * lock).
 */
import { randomUUID } from "node:crypto";
import type { HostView } from "../../adapters/host";
import { machineOf } from "../../adapters/host/machine";
import { openHost } from "../../adapters/ssh/pool";
import { defined } from "../../basics/defined";
import { directoriesToStore, inputsOnHost } from "../../decide/host/layout";
import { unavailableIn, unavailableLimitFor } from "../../decide/state/pool";
import { hasBegun } from "../../decide/tasks/facts";
import { shareAddress } from "../../model/addresses";
import type { HostFacts } from "../../model/host";
import { kindOf, type PoolInputs } from "../../model/inputs";
import { namedDegraded } from "../../run/permissions";
import type { Run } from "../../run/run";
import { type HostOperation, newProgress, type Operation } from "../../stages/operation";
import { inputsOf } from "../../state/outputs";
import { throwIfStopped } from "./go-ahead";
import { inSlot } from "./locks";
import type { Session } from "./session";
import { openTarget } from "./target";
import type { Round } from "./task";

/** Workers without `maxUnavailable` are upgraded, or restarted by `restartTriggers`, one at a time. */
export const DEFAULT_POOL: PoolInputs = { name: "upgrade", maxUnavailable: 1 };

/** A round, and how its node counts towards `maxUnavailable`. */
export interface RoundWithPoolLimit<P = unknown> extends Round<P> {
    /** If true, a worker without a pool is limited by `DEFAULT_POOL`. */
    readonly isPooled?: boolean;
    /** The node already holds a slot: one of its pool's `maxUnavailable` permits. */
    readonly hasSlot?: true;
    /** Nodes that this run removes. They do not count as unavailable. */
    readonly departing?: readonly string[];
}

/** Runs the action while the node holds a slot of its pool, if it has a pool. */
export function withPoolSlot<T>(
    round: Omit<RoundWithPoolLimit, "plan">,
    action: () => Promise<T>,
    wasChanged = round.session.node.progress.begun,
): Promise<T> {
    const { session, facts, isPooled = false, hasSlot, departing = [] } = round;
    const { role, pool = isPooled && role === "worker" ? DEFAULT_POOL : undefined } = session.inputs;
    if (pool === undefined || hasSlot === true) return action();
    let { nodes } = facts.cluster;
    const unavailable = (): string[] => unavailableIn(pool.name, nodes).filter((name) => !departing.includes(name));
    const others = async (isFinal: boolean): Promise<readonly string[]> => {
        if (isFinal || unavailable().length > 0) nodes = await session.cluster.kube.nodes();
        return unavailable();
    };
    const limit = unavailableLimitFor(pool, facts.nodeName, facts.cluster.nodes);
    return inSlot(session, { away: { pool: pool.name, node: facts.nodeName, limit, others } }, wasChanged, action);
}

/** Also resets `node.progress`, but keeps the flags that record whether an earlier attempt changed the node. */
export function operationOf(round: Omit<RoundWithPoolLimit, "plan">): Operation {
    const { session, facts, held } = round;
    const { node, run, inputs, cluster, log } = session;
    const { token = "", installedBinary } = facts.state;
    const { begun, hostChanged, origin } = node.progress;
    node.progress = { ...newProgress(installedBinary), begun, hostChanged, ...defined({ origin }) };
    return {
        ...{ id: randomUUID(), kind: kindOf(inputs.role), inputs, log, cluster, held, token, progress: node.progress },
        ...{ clusterFacts: facts.cluster, nodeName: facts.nodeName, peerAddress: facts.peerAddress },
        wasAlreadyChanged: begun || hasBegun(facts),
        backups: run.backupsOf(cluster.helperFacts.clusterId),
        withDrainSlot: (action) =>
            inSlot(session, { drain: inputs.drain.concurrency }, begun || node.progress.hostChanged, action),
        throwIfStopped: () => throwIfStopped(node, begun),
        withPoolSlot: (action) => withPoolSlot(round, action, begun),
        departures: () => run.departures(cluster.helperFacts.clusterId),
        hostOf: ({ name, machineId }) => {
            const state = run.workerOn(cluster.helperFacts.clusterId, machineId);
            return state?.["nodeName"] === name ? openTarget({ inputs: inputsOf(state), state }) : undefined;
        },
        accepted: namedDegraded(),
        hasSecretCommands: run.program.hasSecretCommands(inputs),
    };
}

/** The operation on the host that the plan was made for. */
export function hostOperationOf(
    round: RoundWithPoolLimit<{ readonly host: HostFacts }>,
    more?: Partial<Operation>,
): HostOperation {
    return onHost({ ...operationOf(round), ...more }, round.session, round.plan.host);
}

export function onHost(operation: Operation, { target, inputs }: Session, hostFacts: HostFacts): HostOperation {
    return {
        ...operation,
        target: target.onMachine(machineOf(hostFacts)),
        hostFacts,
        inputs: inputsOnHost(operation.inputs, hostFacts),
        directories: directoriesToStore(inputs, hostFacts),
    };
}

/**
 * The other controllers that can be reached over SSH. Before a controller joins, each of them tests its connection to
 * the joining host (safety.md 16).
 */
export function controllersOf({ inputs, cluster, clusterFacts }: HostOperation, { silent }: Run): HostView[] {
    const peers = clusterFacts.members.flatMap(({ peerHosts }) => peerHosts);
    // `silent` holds the hosts that have not responded in this run.
    const isGone = (host: string): boolean => silent.has(host) && !shareAddress([host], peers);
    const others = inputs.cluster.controllers.filter(
        ({ host }) => host !== inputs.host && host !== cluster.helper.address && !isGone(host),
    );
    return [cluster.helper, ...others.map(({ host, connection }) => openHost(host, connection))];
}
