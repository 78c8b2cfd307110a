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
 * The program's current removal permissions and credentials. A replaced node is deleted with the outputs of an earlier run, so without
 * these no edit could permit its removal, and it would need keys that are no longer valid.
 */
export class Permissions {
    private readonly said = new Map<string, Bag>();
    /** The current credentials of controllers, by host. */
    private readonly logins = new Map<string, Connection>();
    private readonly granted = new Set<string>();

    /** Keeps what checked inputs say; a resource is known by its owner. */
    remember(kind: NodeKind, inputs: Bag): void {
        const { owner } = inputs;
        if (typeof owner === "string") this.said.set(nodeKey(kind, owner), inputs);
        if (kind === "controller") loginsIn(inputs).forEach((login, host) => this.logins.set(host, login));
    }

    /** The inputs of a removal: those in state, and what the program of this process says of the same resource. */
    addedTo(kind: NodeKind, inputs: NodeInputs): NodeInputs {
        const now = this.said.get(nodeKey(kind, inputs.owner));
        const controllers = inputs.cluster.controllers.map((controller) =>
            withLogin(controller, this.logins.get(controller.host)),
        );
        const current = { ...inputs, cluster: { ...inputs.cluster, controllers } };
        return now === undefined ? current : withCurrentSettings(current, now);
    }

    /** A successor was permitted to remove this node, so the engine's delete is permitted too. */
    grant(clusterId: string, peerAddress: string): void {
        this.granted.add(`${clusterId} ${normalAddress(peerAddress)}`);
    }

    /** True if this run may remove the node without its host, whatever its inputs specify. */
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

/** Stored inputs with the permissions, limits and credentials of `now`. Values that it lacks or does not know yet stay as stored. */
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

/** Stored `drain` settings with the limits and permissions that the program specifies now. `isOwn`: for this very resource. */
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

/** The host key stays the one in state: the removal is about the machine that showed it. */
export function withLogin<T extends ControllerAddress>(before: T, login: Connection | undefined): T {
    if (login === undefined) return before;
    const { hostKey: _, ...connection } = login;
    const { hostKey } = before.connection;
    return { ...before, connection: { ...connection, ...defined({ hostKey }) } };
}
