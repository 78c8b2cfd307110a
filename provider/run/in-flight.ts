/**
 * Coordinates the node operations that run concurrently in one Pulumi run (one `pulumi up` or `pulumi destroy`).
 *
 * Each operation accesses the cluster through an existing controller, called its "helper". Pulumi does not know about
 * this dependency. For example, Pulumi may start to delete c1 while w1 is still joining through c1. The removal of c1
 * must then wait for that join.
 *
 * The "cluster lock" is the Lease that lets only one operation at a time change the controllers.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { pollInterval } from "../basics/deadline";
import { requireEngine } from "../basics/engine";
import { ConnectionError } from "../basics/errors";
import type { Log } from "../basics/log";
import { logThrottle } from "../basics/progress";
import { shortList } from "../basics/text";
import { addressesOf, isSameMachine, normalizeAddress, haveCommonAddress, isSameAddress } from "../model/addresses";
import type { HostFacts } from "../model/host";
import { type NodeInputs, nodeKindOf } from "../model/inputs";
import type { KnownNode } from "../model/outputs";
import { resourceName } from "../state/outputs";

export type Action = "add" | "update" | "upgrade" | "remove";

/** What the other operations of a run know about the operation on one node. */
export interface TrackedNode {
    readonly inputs: NodeInputs;
    readonly state: KnownNode;
    readonly progress: { readonly hasStartedChanges: boolean };
    /**
     * The operation's helper. Set only while a worker is added or updated. A worker may keep using the helper's API
     * server after the operation, so the removal of a controller must wait for the outcome.
     */
    helper?: { readonly host: string; readonly clusterId: string } | undefined;
    /** Set on a healthy controller that is being removed: the unhealthy etcd members that must be removed first. */
    blockingMemberIds?: readonly string[];
    /** The update may remove the Node and add it again. */
    mayRebuild?: boolean;
    /** Restarting this controller now would lose etcd quorum, so its update waits for another controller to join. */
    awaitsControllerJoin?: boolean;
    /** The controller has joined etcd and released the cluster lock, and is waiting for its Node to become Ready. False after that wait. */
    isStarting?: boolean;
}

const POLLING = { interval: 50, maxInterval: 500 };

/**
 * The node operations that this process is running. Pulumi starts them in any order, so each operation consults this
 * registry to find the operations that it must wait for.
 */
export class InFlightOperations {
    /** The calls of `create`, `update` and `delete` that have not returned. One that waits in a queue has no action. */
    openCalls = 0;
    /** By cluster and kind: the stored node whose operation ended last. Its settings serve to clean up after the run. */
    readonly lastEnded = new Map<string, TrackedNode>();
    private readonly actions = new Map<TrackedNode, Action>();
    /** The cluster ID and the name of each node whose update has begun. */
    private readonly begunUpdates = new Set<string>();
    /** How often each host has been removed as a controller. */
    private readonly removalCounts = new Map<string, number>();
    /**
     * The hosts that this run joins, by machine ID. Cloned VMs share a machine ID. If two clones join at the same time,
     * neither is in the cluster yet, so only this map reveals the duplicate.
     */
    private readonly claimedMachines = new Map<string, HostFacts>();

    async track<T>(node: TrackedNode, action: Action, run: () => Promise<T>): Promise<T> {
        this.actions.set(node, action);
        if (action === "update") this.begunUpdates.add(`${node.state.clusterId} ${nameOf(node)}`);
        try {
            const result = await run();
            const { host } = node.inputs;
            if (action === "remove" && isController(node))
                this.removalCounts.set(normalizeAddress(host), this.timesRemoved(host) + 1);
            return result;
        } finally {
            this.actions.delete(node);
            const { clusterId } = node.state;
            if (clusterId !== undefined) this.lastEnded.set(`${clusterId} ${nodeKindOf(node.inputs.role)}`, node);
        }
    }

    /** Runs `action` while the other operations ignore this one, so that `action` may wait for them. */
    async untracked<T>(node: TrackedNode, action: () => Promise<T>): Promise<T> {
        const tracked = this.actions.get(node);
        this.actions.delete(node);
        try {
            return await action();
        } finally {
            if (tracked !== undefined) this.actions.set(node, tracked);
        }
    }

    /**
     * Names of the operations that must finish before this node's operation changes anything:
     * - Removing or upgrading a controller waits for the workers that may be using it.
     * - Removing a controller waits for the removal of the unhealthy etcd members that block it.
     * - Removing the last controller waits for all other removals.
     * - A restart that would lose etcd quorum waits for controllers that may be joining.
     * - A new controller waits for the resumed joins of members, whose failure keeps it from joining.
     *
     * None of the awaited operations waits for a controller itself, so there is no deadlock.
     */
    listBlockingOperations(node: TrackedNode, action: Action, isLastController: boolean): string[] {
        if (node.awaitsControllerJoin === true)
            return this.possibleConcurrentJoins(node).map(({ inputs }) => resourceName(inputs));
        if (isController(node) && action === "add" && node.state.memberId === undefined)
            return this.otherJoiningControllers(node.inputs)
                .filter(({ state, isStarting }) => state.memberId !== undefined && isStarting === undefined)
                .map(nameOf);
        if (!isController(node) || (action !== "remove" && action !== "upgrade")) return [];
        const { clusterId } = node.state;
        const waitsForControllers = action === "remove" && isLastController;
        const mustFinishFirst = (other: TrackedNode): boolean =>
            other !== node && (!isController(other) || waitsForControllers);
        const dependentWorkers = [...this.actions.keys()].filter(
            ({ helper }) =>
                helper !== undefined &&
                (helper.clusterId === clusterId || isSameAddress(helper.host, node.inputs.host)),
        );
        const names = [
            ...this.removalsIn(clusterId).filter(mustFinishFirst).map(nameOf),
            ...dependentWorkers.map(({ inputs }) => resourceName(inputs)),
            ...this.removalsOfMembers(clusterId, node.blockingMemberIds ?? []),
        ];
        return [...new Set(names)];
    }

    /**
     * Names of the controllers that are being removed and have one of these etcd member IDs. A removal that is itself
     * blocked by other members is left out, so that two removals never wait for each other.
     */
    removalsOfMembers(clusterId: string | undefined, memberIds: readonly string[]): string[] {
        return this.removalsIn(clusterId)
            .filter(
                ({ state, blockingMemberIds = [] }) =>
                    blockingMemberIds.length === 0 && memberIds.includes(state.memberId ?? ""),
            )
            .map(nameOf);
    }

    /**
     * Names of the nodes that are being removed, may be rebuilt (removed and joined again), or are still starting after
     * releasing the cluster lock. The health checks of other operations ignore these nodes.
     */
    listNodesInTransition(clusterId: string): string[] {
        return [...this.actions]
            .filter(([{ state }]) => state.clusterId === clusterId)
            .filter(([node, action]) => action === "remove" || node.mayRebuild === true || node.isStarting === true)
            .map(([node]) => nameOf(node));
    }

    hasBegunUpdate(clusterId: string, nodeName: string): boolean {
        return this.begunUpdates.has(`${clusterId} ${nodeName}`);
    }

    /** Those of the nodes whose update is running, unless that update waits for a join. */
    selectUpdating(clusterId: string, nodeNames: readonly string[]): string[] {
        return this.nodesWithAction("update")
            .filter(({ state, awaitsControllerJoin }) => state.clusterId === clusterId && awaitsControllerJoin !== true)
            .map(nameOf)
            .filter((name) => nodeNames.includes(name));
    }

    /** Names of the nodes that are being removed and are of the same kind (worker or controller) as the given node. */
    removalsOfKind({ role }: NodeInputs, clusterId: string | undefined): string[] {
        return this.removalsIn(clusterId)
            .filter((node) => isController(node) === (role !== "worker"))
            .map(nameOf);
    }

    isRemovingController(host: string): boolean {
        return this.controllersWithAction("remove").some(({ inputs }) => isSameAddress(inputs.host, host));
    }

    /** The controllers among `hosts` whose removal has begun, and which may therefore have stopped serving. */
    listPartlyRemoved(hosts: readonly string[]): string[] {
        return this.controllersWithAction("remove")
            .filter(
                ({ progress, inputs }) =>
                    progress.hasStartedChanges && hosts.some((host) => isSameAddress(host, inputs.host)),
            )
            .map(({ inputs }) => inputs.host);
    }

    /**
     * For an operation whose helper (`host`) is being removed. Waits until the removal has succeeded or failed, then
     * returns an error that explains why the helper cannot be used.
     */
    async waitForHelperRemoval(host: string, log: Log): Promise<ConnectionError> {
        const isRemoved = this.watchRemoval(host);
        await waitForOtherOperations(() => (this.isRemovingController(host) ? [host] : []), log);
        return helperRemovedError(host, isRemoved() ? "has removed" : "tried to remove");
    }

    hasRemoved(controller: string): boolean {
        return this.timesRemoved(controller) > 0;
    }

    /** The returned function reports whether this process has removed the controller since this call. */
    watchRemoval(host: string): () => boolean {
        const initialCount = this.timesRemoved(host);
        return () => this.timesRemoved(host) !== initialCount;
    }

    /** The hosts of the other controllers that are being added to this node's cluster. */
    listJoiningControllers(inputs: NodeInputs): string[] {
        return this.otherJoiningControllers(inputs).map((node) => node.inputs.host);
    }

    /**
     * True if a controller that has joined etcd may release the cluster lock before its Node is Ready. For example, c2
     * releases the lock early so that c3 can join while the Node of c2 starts. There are two conditions:
     * - Another controller is waiting to join, which means that it has no etcd member ID yet.
     * - No other controller is still starting. So c4 cannot join while both c2 and c3 are starting, and a fault that
     *   all new hosts share affects at most two controllers.
     */
    mayYieldLock(inputs: NodeInputs): boolean {
        const otherAdds = this.otherJoiningControllers(inputs);
        return (
            otherAdds.some(({ state }) => state.memberId === undefined) &&
            !otherAdds.some(({ isStarting }) => isStarting)
        );
    }

    /** Records that this machine is going to join, unless a different machine with the same machine ID came first. */
    claimMachine(host: HostFacts): void {
        if (host.machineId !== "" && this.findCloneAddress(host) === undefined)
            this.claimedMachines.set(host.machineId, host);
    }

    /** The address of a different machine that has claimed the same machine ID. */
    findCloneAddress(host: HostFacts): string | undefined {
        const claimant = this.claimedMachines.get(host.machineId);
        return claimant === undefined || isSameMachine(claimant, host) ? undefined : claimant.address;
    }

    /** True if `claimMachine` has recorded a machine with one of these addresses. */
    hasClaimed(hosts: readonly string[]): boolean {
        return this.claimedMachines.values().some((host) => haveCommonAddress(addressesOf(host), hosts));
    }

    /**
     * The other controllers that are being added to the same cluster. A new resource may not know its cluster ID yet,
     * so two nodes count as being in the same cluster if their `cluster.controllers` inputs share a host.
     */
    private otherJoiningControllers({ host, cluster }: NodeInputs): TrackedNode[] {
        const controllerHosts = new Set(cluster.controllers.map((controller) => controller.host));
        return this.controllersWithAction("add").filter(
            ({ inputs }) =>
                inputs.host !== host &&
                inputs.cluster.controllers.some((controller) => controllerHosts.has(controller.host)),
        );
    }

    /**
     * The other controllers that may join this node's cluster. Includes updates, because an update may remove and
     * rejoin its node.
     */
    private possibleConcurrentJoins({ inputs, state }: TrackedNode): TrackedNode[] {
        const updates = this.controllersWithAction("update").filter(
            (other) => other.state.clusterId === state.clusterId && other.awaitsControllerJoin !== true,
        );
        return [...this.otherJoiningControllers(inputs), ...updates];
    }

    private nodesWithAction(action: Action): TrackedNode[] {
        return [...this.actions].filter(([, nodeAction]) => nodeAction === action).map(([node]) => node);
    }

    private controllersWithAction(action: Action): TrackedNode[] {
        return this.nodesWithAction(action).filter(isController);
    }

    private removalsIn(clusterId: string | undefined): TrackedNode[] {
        return this.nodesWithAction("remove").filter(({ state }) => state.clusterId === clusterId);
    }

    private timesRemoved(host: string): number {
        return this.removalCounts.get(normalizeAddress(host)) ?? 0;
    }
}

/**
 * Detects whether other operations may have changed the cluster while the caller was reading it. Call this before
 * reading, and call the returned function afterwards. That function returns true only if `listOperations` was empty
 * both times.
 */
export function startIdleCheck(listOperations: () => readonly string[]): () => boolean {
    const wasIdle = listOperations().length === 0;
    return () => wasIdle && listOperations().length === 0;
}

/** Waits until `listOperations` is empty. Must not be called while holding a lock. */
export async function waitForOtherOperations(listOperations: () => readonly string[], log: Log): Promise<undefined> {
    const shouldLog = logThrottle();
    const started = performance.now();
    for (let names = listOperations(); names.length > 0; names = listOperations()) {
        if (shouldLog()) log.line(`waiting for this run's operations on ${shortList(names)}`);
        await sleep(pollInterval({ waited: performance.now() - started, lastPoll: 0 }, POLLING));
        await requireEngine("waiting for other operations");
    }
}

export function helperRemovedError(host: string, verbPhrase = "has removed"): ConnectionError {
    return new ConnectionError({
        stage: "using a helper controller",
        host,
        what: `this run ${verbPhrase} it`,
        advice: "Name another controller of this cluster in `cluster.controllers`.",
    });
}

function isController({ inputs }: TrackedNode): boolean {
    return inputs.role !== "worker";
}

function nameOf({ state, inputs }: TrackedNode): string {
    return state.nodeName ?? inputs.host;
}
