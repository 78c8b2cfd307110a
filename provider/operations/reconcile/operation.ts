/**
 * Connects planning to execution. A `ReconcileRound` is one pass of the reconcile loop, with its connections, the facts
 * that it gathered, its plan and its lock. From a round, this module builds the `Operation`: the context that every
 * step of a create, update or delete receives. A `HostOperation` also has access to the node's host.
 *
 * A "slot" is a permit of a semaphore that is built from Leases. Pool slots enforce a worker pool's `maxUnavailable`,
 * and drain slots enforce `drain.concurrency`.
 */
import { randomUUID } from "node:crypto";
import type { HostView } from "../../adapters/host";
import { machineIdentityOf } from "../../adapters/host/machine-guard";
import { readEnvList } from "../../basics/env-list";
import { omitUndefined } from "../../basics/omit-undefined";
import { directoriesToStore, withHostPaths } from "../../decide/host/layout";
import type { Occasion } from "../../decide/tables/settlement";
import { recordsOf, settleEffects } from "../../effects";
import { DEFAULT_POOL } from "../../model/options/defaults";
import { ALLOW_SETTINGS_ENV } from "../../model/settings/table";
import { unavailablePoolNodes, unavailableLimitFor } from "../../decide/rollout/pool";
import { hasPartialChanges, ownHostOf } from "../../decide/tasks/facts";
import { haveCommonAddress, peerAddressesOf } from "../../model/addresses";
import type { HostFacts } from "../../model/host";
import { nodeKindOf } from "../../model/inputs";
import { acceptedDegradedFromEnv } from "../../run/permissions";
import type { Run } from "../../run/run";
import { type HostOperation, newProgress, NO_PEERS, type Operation } from "../../stages/operation";
import { type NodeOutputs } from "../../state/outputs";
import { throwIfStopped } from "./cancellation";
import { withoutConflictingDrains } from "./concurrent-drains";
import { withSlot } from "./locks";
import { peersOf } from "./peers";
import { openController } from "./recorded-controller";
import type { Session } from "./session";
import { openTarget } from "./target";
import type { ReconcileRound } from "./task";
import { pinnedOpenerOf } from "./host-keys";
import { openUnseenNode } from "./other-hosts";
import type { NodeObject } from "../../model/cluster";

/**
 * Waits for a slot of the node's pool, and holds the slot while `action` runs. A node without a pool does not wait.
 * `wasChanged` tells the cancellation check whether the operation has already changed the node.
 */
export function withPoolSlot<T>(
    round: Omit<ReconcileRound, "plan">,
    action: () => Promise<T>,
    wasChanged = round.session.node.progress.hasStartedChanges,
): Promise<T> {
    const { session, facts, usesDefaultPool = false, hasSlot, departingNodeNames = [] } = round;
    const defaultPool = usesDefaultPool && session.inputs.role === "worker" ? DEFAULT_POOL : undefined;
    const { pool = defaultPool } = session.inputs;
    if (pool === undefined || hasSlot === true) return action();
    let { nodes } = facts.cluster;
    const unavailableNodes = (): string[] =>
        unavailablePoolNodes(pool.name, nodes).filter((name) => !departingNodeNames.includes(name));
    const readUnavailableNodes = async (isFinal: boolean): Promise<readonly string[]> => {
        // This runs before the slot's Lease is taken, and again afterwards (`isFinal`). The second call decides, so it
        // needs current data. The first call may reuse the cached Nodes if none of them is unavailable.
        if (isFinal || unavailableNodes().length > 0) nodes = await session.cluster.kube.nodes();
        return unavailableNodes();
    };
    const limit = unavailableLimitFor(pool, facts.nodeName, facts.cluster.nodes);
    return withSlot(
        session,
        { unavailable: { pool: pool.name, node: facts.nodeName, limit, listUnavailableNodes: readUnavailableNodes } },
        wasChanged,
        action,
    );
}

/**
 * Builds the context for pipeline steps. Also resets `node.progress`, but keeps the flags that record whether an
 * earlier attempt changed the node.
 */
export function operationOf(round: Omit<ReconcileRound, "plan">): Operation {
    const { session, facts, held: heldLock } = round;
    const { node, run, inputs, cluster, log } = session;
    const { clusterId } = cluster.helperControllerFacts;
    const { token = "", installedBinary } = facts.state;
    // `hasStartedChanges`: the node or the cluster may have been changed. `hostChanged`: the host has been written to.
    // `origin`: whether the node is adopted, joined or rebuilt.
    const { hasStartedChanges, hostChanged, origin } = node.progress;
    node.progress = { ...newProgress(installedBinary), hasStartedChanges, hostChanged, ...omitUndefined({ origin }) };
    const unseenHosts = new Map<string, HostView | undefined>();
    const openUnseen = async (other: NodeObject): Promise<HostView | undefined> => {
        unseenHosts.set(other.uid, unseenHosts.get(other.uid) ?? (await openUnseenNode(run, inputs, other)));
        return unseenHosts.get(other.uid);
    };
    const operation: Operation = {
        id: randomUUID(),
        kind: nodeKindOf(inputs.role),
        inputs,
        log,
        cluster,
        heldLock,
        token,
        progress: node.progress,
        clusterFacts: facts.cluster,
        nodeName: facts.nodeName,
        peerAddress: facts.peerAddress,
        machineFacts: ownHostOf(facts),
        previousFiles: run.outputs.controllers.find(inputs.owner)?.outs.files,
        wasAlreadyChanged: hasStartedChanges || hasPartialChanges(facts),
        backups: run.clusterOf(clusterId).backups,
        isForDeadNode: false,
        peers: NO_PEERS,
        withDrainSlot: (action, concurrency = inputs.drain.concurrency) => {
            const hasBegun = hasStartedChanges || node.progress.hostChanged;
            return withSlot(session, { drain: concurrency }, hasBegun, (slot) =>
                withoutConflictingDrains(
                    operation,
                    () => throwIfStopped(node, hasBegun),
                    () => action(slot),
                ),
            );
        },
        drainMemory: run.drainMemoryOf(clusterId),
        hasExplicitDrainTimeout: run.hasExplicitDrainTimeout(inputs, node.state),
        throwIfStopped: () => throwIfStopped(node, hasStartedChanges),
        withPoolSlot: (action) => withPoolSlot(round, action, hasStartedChanges),
        departures: () => run.departures(clusterId),
        // Another worker's host can be opened only if this run has seen that worker's state, with its SSH credentials.
        hostOf: (other) => openNode(run, run.outputs.findStoredWorker(clusterId, other)),
        volumesOf: async (other) => {
            const { name, machineId } = other;
            const state = run.outputs.findNode(clusterId, other);
            const host =
                name === facts.nodeName
                    ? ownHostOf(facts) && session.target
                    : (openNode(run, state) ?? (await openUnseen(other)));
            return host?.bindToMachine({ machineId }).volumes;
        },
        withdrawals: {
            receipts: run.withdrawalsOf(clusterId),
            open: (controller) => openController(session, controller),
            isRemoval: run.inFlight.isRemovingController(inputs.host),
        },
        component: run.program.lifecycleOf(inputs).component,
        permittedSettings: readEnvList(ALLOW_SETTINGS_ENV),
        acceptedDegradedNodes: acceptedDegradedFromEnv(),
        hasSecretCommands: run.program.hasSecretCommands(inputs),
        mayHaveSecretRules: () => run.program.mayHaveSecretRules(),
    };
    return { ...operation, peers: peersOf(run, operation) };
}

/** Needs no probe: the stored host key is pinned, and each script that changes a volume checks the machine ID. */
function openNode(run: Run, state: NodeOutputs | undefined): HostView | undefined {
    return state && openTarget({ inputs: run.storedInputs(state), state });
}

/** Builds a `HostOperation` from a round whose plan includes the facts of a reachable host. */
export function hostOperationOf(
    round: ReconcileRound<{ readonly host: HostFacts }>,
    overrides?: Partial<Operation>,
): HostOperation {
    return withHostAccess({ ...operationOf(round), ...overrides }, round.session, round.plan.host);
}

/** Extends an existing `Operation` with access to the node's host. */
export function withHostAccess(operation: Operation, { target, inputs }: Session, hostFacts: HostFacts): HostOperation {
    return {
        ...operation,
        // Remote commands fail if the address no longer leads to the machine that was probed.
        target: target.bindToMachine(machineIdentityOf(hostFacts)),
        hostFacts,
        inputs: withHostPaths(operation.inputs, hostFacts),
        directories: directoriesToStore(inputs, hostFacts),
    };
}

/**
 * Returns SSH access to the other controllers. Before a controller joins, each of them tests its connection to the
 * joining host (safety.md 16). The first entry is the "helper", the controller through which the cluster is accessed.
 */
export function openOtherControllers({ inputs, cluster, clusterFacts }: HostOperation, run: Run): HostView[] {
    const openHost = pinnedOpenerOf(run);
    const memberAddresses = peerAddressesOf(clusterFacts.members);
    const isGone = (host: string): boolean =>
        run.unresponsiveHosts.has(host) && !haveCommonAddress([host], memberAddresses);
    const otherControllers = inputs.cluster.controllers.filter(
        ({ host }) => host !== inputs.host && host !== cluster.helperController.address && !isGone(host),
    );
    return [cluster.helperController, ...otherControllers.map(({ host, connection }) => openHost(host, connection))];
}

/** Settles effects on any node, outside a pipeline. The copy of the node keeps its `progress` from being reset. */
export function settleClusterEffects(
    { session, facts, held }: Omit<ReconcileRound, "plan">,
    occasion: Occasion,
): Promise<void> {
    const operation = operationOf({ session: { ...session, node: { ...session.node } }, facts, held });
    return settleEffects(operation, occasion, recordsOf(session.cluster.kube, facts.cluster));
}
