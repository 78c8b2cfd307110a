import { readEnvList } from "../basics/env-list";
import { omitUndefined } from "../basics/omit-undefined";
import { ACCEPT_DEGRADED_ENV } from "../model/checks/health";
import type { Connection, ControllerAddress, NodeInputs, NodeKind } from "../model/inputs";
import { normalizeAddress, haveCommonAddress } from "../model/addresses";
import { REMOVE_UNREACHABLE_ENV } from "../model/program/intent";
import type { RawObject } from "../model/raw-object";
import { nodeKey } from "../model/program/owner";
import { parseControllers } from "./known-controllers";
import type { NodeOutputs } from "../state/outputs";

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
            for (const [host, connection] of listConnections(inputs)) this.connectionsByHost.set(host, connection);
    }

    /** The inputs that Pulumi has last shown for a resource. Empty if it has shown none. */
    inputsOf(kind: NodeKind, owner: string): RawObject {
        return this.currentInputs.get(nodeKey(kind, owner)) ?? {};
    }

    /** Returns a node's stored inputs with the current credentials: of its resource, and then of its former component. */
    withCurrentCredentials(kind: NodeKind, stored: NodeInputs, componentSettings: RawObject = {}): NodeInputs {
        const own = new Map([this.inputsOf(kind, stored.owner), componentSettings].flatMap(listConnections));
        const controllers = stored.cluster.controllers.map((controller) =>
            withCredentials(controller, own.get(controller.host) ?? this.connectionsByHost.get(controller.host)),
        );
        return { ...withCredentials(stored, own.get(stored.host)), cluster: { ...stored.cluster, controllers } };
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

function listConnections({ host, connection, cluster }: RawObject): (readonly [host: string, Connection])[] {
    return parseControllers(cluster, [{ host, connection }]).map((entry) => [entry.host, entry.connection]);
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
