/** Runs the scripts of a move, which may take hours. */
import { setTimeout as sleep } from "node:timers/promises";
import type { HostVolumes } from "../../adapters/host/host-volumes";
import { bestEffort } from "../../basics/best-effort";
import { throwIfCancelled } from "../../basics/cancel-scope";
import { Deadline } from "../../basics/deadline";
import { requireEngine } from "../../basics/engine";
import { isFailure, MAY_PASS, reasonOf, recover, RefusedError, UNREACHABLE } from "../../basics/errors";
import type { MovedVolume } from "../../decide/workloads/volumes";
import type { NodeObject } from "../../model/cluster";
import type { Operation } from "../operation";
import { plannedMovesOf } from "../workloads/record-workloads";
import { requireNoRivals } from "./rival-volumes";
import { isBrieflyNotReady } from "../../decide/dead-nodes/liveness";
import { readHeartbeatsOf } from "../../cluster/heartbeats";

/** The limit for a step that reads a whole volume. SSH's keepalives detect a dead host much earlier. */
export const VOLUME_SECONDS = 48 * 3600;
/** How long a running Node's host may take to respond. */
const RESPONSE_SECONDS = 60;
const MAX_ATTEMPTS = 10;
const RETRY_PAUSE_MS = 2000;
const WATCH_INTERVAL_MS = 2000;
const FLAP_MS = 12_000;

/** Connects first, so that an unreachable host does not use up the time of a long step. */
export async function reachVolumes({ cluster, inputs, volumesOf }: Operation, nodeName: string): Promise<HostVolumes> {
    const node = await cluster.kube.node(nodeName);
    const volumes = node && (await volumesOf(node));
    if (volumes === undefined)
        throw new RefusedError({
            stage: "moving volumes",
            what: `this run has no SSH access to Node ${nodeName}`,
            concern: "workloads",
        });
    await volumes.fileSystemOf("/", Deadline.afterSeconds(Math.min(RESPONSE_SECONDS, inputs.timeouts.connect)));
    return volumes;
}

/** Lists the Nodes. Every new Node is NotReady for a few seconds, so it waits for `target`, or else for any candidate. */
export async function readSteadyNodes(operation: Operation, target?: string): Promise<readonly NodeObject[]> {
    const { kube } = operation.cluster;
    const deadline = Deadline.after(FLAP_MS);
    const isAwaited = (name: string): boolean => (target === undefined ? name !== operation.nodeName : name === target);
    // `waitFor` would turn an API error, which the callers retry for much longer, into a timeout.
    for (;;) {
        const nodes = await kube.nodes();
        const notReady = nodes.filter(({ name, ready }) => isAwaited(name) && !ready);
        const heartbeats = await readHeartbeatsOf(kube, notReady);
        if (deadline.expired || !notReady.some((node) => isBrieflyNotReady(node, heartbeats))) return nodes;
        await sleep(WATCH_INTERVAL_MS);
    }
}

/** A dead host's Node stays Ready for almost a minute, so a host that this run has access to must also answer. */
export async function findUnreachable(operation: Operation, volumes: readonly MovedVolume[]): Promise<MovedVolume[]> {
    const responding = new Set<NodeObject | undefined>();
    for (const node of new Set(volumes.map(({ holder }) => holder))) {
        if (node === undefined) continue;
        const nodes = node.ready ? [node] : await readSteadyNodes(operation, node.name);
        if (!nodes.some(({ uid, ready }) => uid === node.uid && ready)) continue;
        const host = await operation.volumesOf(node);
        const deadline = Deadline.afterSeconds(Math.min(RESPONSE_SECONDS, operation.inputs.timeouts.api / 2));
        if (host === undefined || (await bestEffort(host.fileSystemOf("/", deadline))) !== undefined)
            responding.add(node);
    }
    return volumes.filter(({ holder }) => !responding.has(holder));
}

/**
 * Runs `work` on the hosts from `connect`, and repeats both if a connection drops during `work`. Ctrl-C, the engine's
 * exit, a lost lock and another PersistentVolume for a target's directory abort it.
 */
export async function persevere<Hosts>(
    operation: Operation,
    stage: string,
    connect: () => Promise<Hosts>,
    work: (hosts: Hosts, signal: AbortSignal) => Promise<void>,
): Promise<void> {
    for (let attempt = 1; ; attempt += 1) {
        await requireMayContinue(operation, stage);
        const hosts = await connect();
        const controller = new AbortController();
        try {
            await Promise.race([work(hosts, controller.signal), watch(operation, stage, controller.signal)]);
            return;
        } catch (error) {
            if (!isFailure(error, UNREACHABLE) || attempt === MAX_ATTEMPTS) throw error;
            operation.log.line(`${stage} … resuming: ${reasonOf(error)}`);
        } finally {
            controller.abort();
        }
        await sleep(RETRY_PAUSE_MS);
    }
}

async function watch(operation: Operation, stage: string, signal: AbortSignal): Promise<void> {
    for (;;) {
        await sleep(WATCH_INTERVAL_MS);
        if (signal.aborted) return;
        // A short outage of the API must not undo hours of copying. A long one expires the lock.
        await recover(requireMayContinue(operation, stage), MAY_PASS, () => undefined);
    }
}

async function requireMayContinue(operation: Operation, stage: string): Promise<void> {
    throwIfCancelled(stage, { isReversible: true });
    await requireEngine(stage);
    await operation.heldLock.assertHeld();
    await requireNoRivals(operation, plannedMovesOf(operation), stage);
}
