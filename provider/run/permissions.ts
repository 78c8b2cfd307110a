import { readEnvList } from "../basics/env-list";
import { omitUndefined } from "../basics/omit-undefined";
import { ACCEPT_DEGRADED_ENV } from "../model/checks/health";
import type { Connection, ControllerAddress, NodeInputs, NodeKind, PoolInputs } from "../model/inputs";
import { normalizeAddress, haveCommonAddress } from "../model/addresses";
import { REMOVE_UNREACHABLE_ENV } from "../model/program/intent";
import { type RawObject, objectOrEmpty, containsUnknown, isMissing } from "../model/raw-object";
import { resolveMaxUnavailable } from "../model/rollout/pool";
import { nodeKey } from "../model/program/owner";
import { parseControllers } from "./known-controllers";
import type { NodeOutputs } from "../state/outputs";
import { optionsOf } from "../model/options/defaults";

/**
 * Makes the current program's removal settings and SSH credentials available to `delete`.
 *
 * Pulumi passes only the stored outputs to `delete`. Suppose that host w1 dies, and the user changes `host` to w2 and
 * sets `onUnreachable: "remove-from-cluster"`. The delete of w1 would still see the stored "fail". It would also use
 * the stored SSH keys, which may have been rotated. So `diff` records the new inputs here, and `delete` reads them.
 */
export class RemovalPermissions {
    private readonly currentInputs = new Map<string, RawObject>();
    /** The current credentials of controllers, by host. */
    private readonly connectionsByHost = new Map<string, Connection>();
    /** The nodes passed to `grant`, as "<cluster ID> <peer address>". */
    private readonly grantedRemovals = new Set<string>();

    /** Records a resource's current inputs under its `owner`, the input that identifies the resource. */
    remember(kind: NodeKind, inputs: RawObject): void {
        const { owner } = inputs;
        if (typeof owner === "string") this.currentInputs.set(nodeKey(kind, owner), inputs);
        if (kind === "controller")
            indexConnectionsByHost(inputs).forEach((connection, host) => this.connectionsByHost.set(host, connection));
    }

    /**
     * Returns a node's stored inputs, overridden by the current removal settings and credentials of the same resource.
     */
    applyCurrentSettings(kind: NodeKind, inputs: NodeInputs): NodeInputs {
        const programInputs = this.currentInputs.get(nodeKey(kind, inputs.owner));
        const controllers = inputs.cluster.controllers.map((controller) =>
            withCredentials(controller, this.connectionsByHost.get(controller.host)),
        );
        const withNewCredentials = { ...inputs, cluster: { ...inputs.cluster, controllers } };
        return programInputs === undefined
            ? withNewCredentials
            : withCurrentSettings(withNewCredentials, programInputs);
    }

    /**
     * Permits deleting the node at `peerAddress` although its host is unreachable. For example, the join of c2 first
     * removes the dead controller c1 from the cluster. Pulumi's later delete of c1's resource must then succeed.
     */
    grant(clusterId: string, peerAddress: string): void {
        this.grantedRemovals.add(`${clusterId} ${normalizeAddress(peerAddress)}`);
    }

    /**
     * True if this run may remove the node from the cluster while its host is unreachable, whatever its inputs specify.
     */
    isGranted({
        clusterId = "",
        host,
        peerAddress = host,
    }: Pick<NodeOutputs, "clusterId" | "host" | "peerAddress">): boolean {
        return (
            haveCommonAddress([host, peerAddress], unreachableHostsFromEnv()) ||
            this.grantedRemovals.has(`${clusterId} ${normalizeAddress(peerAddress)}`)
        );
    }
}

/** The hosts in `PULUMI_MKE_REMOVE_UNREACHABLE`. */
export function unreachableHostsFromEnv(): string[] {
    return readEnvList(REMOVE_UNREACHABLE_ENV);
}

/** The hosts and Node names that the user accepts in this run although they fail a health check. */
export function acceptedDegradedFromEnv(): string[] {
    return readEnvList(ACCEPT_DEGRADED_ENV);
}

/** True if the user permits removing dead nodes in this run. */
export function mayRemoveDead({ onUnreachable }: NodeInputs): boolean {
    return onUnreachable === "remove-from-cluster" || unreachableHostsFromEnv().length > 0;
}

/**
 * Overrides the stored permissions, limits and credentials with those in `programInputs`, except for values that are
 * missing or unknown.
 */
export function withCurrentSettings(stored: NodeInputs, programInputs: RawObject): NodeInputs {
    const connections = indexConnectionsByHost(programInputs);
    const controllers = stored.cluster.controllers.map((controller) =>
        withCredentials(controller, connections.get(controller.host)),
    );
    const lock = pickIfKnown(programInputs["lock"], "adoptStale");
    const preflight = pickIfKnown(programInputs["preflight"], "maxNotReadyWorkers");
    return {
        ...withCredentials(withCurrentLimit(stored, programInputs), connections.get(stored.host)),
        ...pickIfKnown(programInputs, "onUnreachable"),
        ...pickIfKnown(programInputs, "allowStrandedWorkers"),
        ...pickIfKnown(programInputs, "waitFor"),
        ...pickIfKnown(programInputs, "defaults"),
        cluster: { ...stored.cluster, ...pickIfKnown(programInputs["cluster"], "minControllers"), controllers },
        ...(lock && { lock: { ...stored.lock, ...lock } }),
        ...(preflight && { preflight: { ...stored.preflight, ...preflight } }),
    };
}

function withCurrentLimit(stored: NodeInputs, programInputs: RawObject): NodeInputs {
    // Without "v1", a delete keeps its stored concurrency. drain-settings.ts merges the other fields of `drain`.
    const drain = optionsOf(programInputs).followsPoolLimit && pickIfKnown(programInputs["drain"], "concurrency");
    return { ...stored, ...pickIfKnown(programInputs, "pool"), ...(drain && { drain: { ...stored.drain, ...drain } }) };
}

/**
 * For a dropped plain worker: the lowest limit that the program now gives its pool. `others` are the inputs of the
 * cluster's declared nodes.
 */
export function withLimitOfPeers(stored: NodeInputs, others: readonly RawObject[]): NodeInputs {
    const peers = others.filter(
        ({ pool }) => !containsUnknown(pool) && stored.pool && objectOrEmpty(pool)["name"] === stored.pool.name,
    );
    const limitOf = ({ pool }: RawObject): PoolInputs["maxUnavailable"] => (pool as PoolInputs).maxUnavailable;
    const countOf = (peer: RawObject): number => resolveMaxUnavailable(limitOf(peer), peers.length + 1);
    const [peer] = peers.sort((a, b) => countOf(a) - countOf(b));
    return peer === undefined || limitOf(peer) === stored.pool?.maxUnavailable
        ? stored
        : withCurrentLimit(stored, peer);
}

/** For a dropped plain node: a permission that concerns other stacks' locks holds if any declared node has it. */
export function withLockOfPeers(stored: NodeInputs, others: readonly RawObject[]): NodeInputs {
    const adoptStale = others.some(({ lock }) => objectOrEmpty(lock)["adoptStale"] === true);
    return adoptStale ? { ...stored, lock: { adoptStale } } : stored;
}

/** Raises each timeout to the longest in `programTimeouts`. None is lowered, as a slow host may have had its own. */
export function withLongestTimeouts(stored: NodeInputs, programTimeouts: readonly RawObject[]): NodeInputs {
    const entries = Object.entries(stored.timeouts).map(([name, seconds]: [string, number]) => {
        const values = programTimeouts.map((timeouts) => timeouts[name]).filter((value) => typeof value === "number");
        return [name, Math.max(seconds, ...new Set(values))] as const;
    });
    return { ...stored, timeouts: { ...stored.timeouts, ...Object.fromEntries(entries) } };
}

/** Returns `{ [name]: value }` for spreading, or undefined if the value is missing or Pulumi does not know it yet. */
function pickIfKnown(settings: unknown, name: string): RawObject | undefined {
    const value = objectOrEmpty(settings)[name];
    return isMissing(value) || containsUnknown(value) ? undefined : { [name]: value };
}

function indexConnectionsByHost({ host, connection, cluster }: RawObject): Map<string, Connection> {
    return new Map(
        parseControllers(cluster, [{ host, connection }]).map((controller) => [controller.host, controller.connection]),
    );
}

/**
 * Replaces the connection settings but keeps the stored SSH host key, so that a removal cannot act on a different
 * machine.
 */
export function withCredentials<T extends ControllerAddress>(stored: T, newConnection: Connection | undefined): T {
    if (newConnection === undefined) return stored;
    const { hostKey: _, ...connection } = newConnection;
    const { hostKey } = stored.connection;
    return { ...stored, connection: { ...connection, ...omitUndefined({ hostKey }) } };
}
