import { defined } from "../basics/defined";
import { ACCEPT_DEGRADED } from "../model/health";
import type { Connection, ControllerAddress, DrainInputs, NodeInputs, NodeKind } from "../model/inputs";
import { normalAddress, shareAddress } from "../model/addresses";
import { REMOVE_UNREACHABLE } from "../model/intent";
import { type Bag, bagOf, holdsUnknown, isMissing } from "../model/bag";
import { nodeKey } from "../model/owner";
import { controllersIn } from "./known-controllers";
import type { NodeOutputs } from "../state/outputs";

/**
 * The removal settings (such as `onUnreachable`) and SSH credentials in the current program. Pulumi passes only the
 * stored outputs to `delete`. Without this class, no edit to the program could permit the removal of a replaced node,
 * and the removal would use SSH keys that may have been rotated.
 */
export class Permissions {
    private readonly currentInputs = new Map<string, Bag>();
    /** The current credentials of controllers, by host. */
    private readonly logins = new Map<string, Connection>();
    private readonly granted = new Set<string>();

    /** Records a resource's current inputs under its `owner`, the input that identifies the resource. */
    remember(kind: NodeKind, inputs: Bag): void {
        const { owner } = inputs;
        if (typeof owner === "string") this.currentInputs.set(nodeKey(kind, owner), inputs);
        if (kind === "controller") loginsIn(inputs).forEach((login, host) => this.logins.set(host, login));
    }

    /**
     * Returns a node's stored inputs, overridden by the current removal settings and credentials of the same resource.
     */
    addedTo(kind: NodeKind, inputs: NodeInputs): NodeInputs {
        const now = this.currentInputs.get(nodeKey(kind, inputs.owner));
        const controllers = inputs.cluster.controllers.map((controller) =>
            withLogin(controller, this.logins.get(controller.host)),
        );
        const current = { ...inputs, cluster: { ...inputs.cluster, controllers } };
        return now === undefined ? current : withCurrentSettings(current, now);
    }

    /**
     * Records that a replacement node was permitted to remove this unreachable node, so that Pulumi's later delete is
     * permitted too.
     */
    grant(clusterId: string, peerAddress: string): void {
        this.granted.add(`${clusterId} ${normalAddress(peerAddress)}`);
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
            shareAddress([host, peerAddress], namedUnreachable()) ||
            this.granted.has(`${clusterId} ${normalAddress(peerAddress)}`)
        );
    }
}

/** The hosts in `PULUMI_MKE_REMOVE_UNREACHABLE`. */
export function namedUnreachable(): string[] {
    return listInEnvironment(REMOVE_UNREACHABLE);
}

/** The hosts and Node names that the user accepts in this run although they fail a health check. */
export function namedDegraded(): string[] {
    return listInEnvironment(ACCEPT_DEGRADED);
}

function listInEnvironment(name: string): string[] {
    return (process.env[name] ?? "").split(/[\s,]+/).filter((host) => host !== "");
}

/** True if the user permits removing dead nodes in this run. */
export function mayRemoveDead({ onUnreachable }: NodeInputs): boolean {
    return onUnreachable === "remove-from-cluster" || namedUnreachable().length > 0;
}

/**
 * Overrides the stored permissions, limits and credentials with those in `now`, except for values that are missing or
 * unknown.
 */
export function withCurrentSettings(stored: NodeInputs, now: Bag): NodeInputs {
    const logins = loginsIn(now);
    const controllers = stored.cluster.controllers.map((controller) =>
        withLogin(controller, logins.get(controller.host)),
    );
    const [lock, preflight] = [known(now["lock"], "adoptStale"), known(now["preflight"], "maxNotReadyWorkers")];
    return {
        ...withLogin(stored, logins.get(stored.host)),
        ...known(now, "onUnreachable"),
        ...known(now, "allowStrandedWorkers"),
        ...known(now, "waitFor"),
        cluster: { ...stored.cluster, ...known(now["cluster"], "minControllers"), controllers },
        ...(lock && { lock: { ...stored.lock, ...lock } }),
        ...(preflight && { preflight: { ...stored.preflight, ...preflight } }),
    };
}

/**
 * Overrides the stored `drain` settings with those in `now`. If `now` comes from the node's own resource (`isOwn`)
 * rather than its former component, omitting `deleteLocalData` revokes that permission.
 */
export function currentDrain(stored: DrainInputs, now: Bag | undefined, isOwn: boolean): DrainInputs {
    const { deleteLocalData: _, ...withoutPermission } = stored;
    return ["enabled", "timeout", "onFailure", "deleteBlockedPodsAfter", "deleteLocalData"].reduce<DrainInputs>(
        (drain, name) => ({ ...drain, ...known(now, name) }),
        isOwn && now !== undefined ? withoutPermission : stored,
    );
}

function known(settings: unknown, name: string): Bag | undefined {
    const value = bagOf(settings)[name];
    return isMissing(value) || holdsUnknown(value) ? undefined : { [name]: value };
}

function loginsIn({ host, connection, cluster }: Bag): Map<string, Connection> {
    return new Map(controllersIn(cluster, [{ host, connection }]).map((login) => [login.host, login.connection]));
}

/**
 * Replaces the connection settings but keeps the stored SSH host key, so that a removal cannot act on a different
 * machine.
 */
export function withLogin<T extends ControllerAddress>(before: T, login: Connection | undefined): T {
    if (login === undefined) return before;
    const { hostKey: _, ...connection } = login;
    const { hostKey } = before.connection;
    return { ...before, connection: { ...connection, ...defined({ hostKey }) } };
}
