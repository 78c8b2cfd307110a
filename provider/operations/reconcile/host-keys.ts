/**
 * The state pins each node's SSH host key. The pin also binds the other nodes' operations: if w1 lists c2 in
 * `cluster.controllers`, and another machine has c2's address, that machine gets no login (safety.md 4).
 *
 * known_hosts can confirm a changed key too, which is the SSH adapter's business.
 */
import { parseHostKey } from "../../adapters/ssh/host-key";
import { openHost } from "../../adapters/ssh/pool";
import type { HostOpener } from "../../cluster/shared-controller";
import type { StoredNode, StoredNodes } from "../../decide/inventory/stored-nodes";
import { haveCommonAddress } from "../../model/addresses";
import { ANY_HOST_KEY, type NodeInputs } from "../../model/inputs";
import type { KnownNode } from "../../model/outputs";
import { asKnownString, asNonEmptyString, objectOrEmpty } from "../../model/raw-object";
import type { Run } from "../../run/run";
import { readStoredNodes } from "../inventory/lists";

/** A stored node. */
export type PinnedNode = Pick<NodeInputs, "role" | "owner" | "host"> &
    Pick<KnownNode, "hostKey" | "peerAddress"> & { readonly onUnreachable?: unknown };

interface HostKeys {
    stored?: StoredNodes;
    supplied?: readonly PinnedNode[];
    readonly open: HostOpener;
}

const hostKeys = (run: Run): HostKeys => ({
    open: (host, connection) => openHost(host, connection, pinnedKeyAt(run, host)),
});

/** Call before the first connection. Pulumi may start w1's create before it has shown c2's state to the provider. */
export async function loadHostKeys(run: Run, owner: string): Promise<void> {
    const stored = await readStoredNodes(run, owner);
    if ("nodes" in stored) run.memoryOf(hostKeys).stored = stored;
}

/** For the functions and the command line, which read the state themselves. Returns the lookup of a pin. */
export function supplyHostKeys(run: Run, nodes: readonly PinnedNode[]): (address: string) => string | undefined {
    run.memoryOf(hostKeys).supplied = nodes;
    return (address) => pinnedKeyAt(run, address);
}

/** Opens the hosts of other nodes. The operations of a run share a controller only if they pass the same function. */
export function pinnedOpenerOf(run: Run): HostOpener {
    return run.memoryOf(hostKeys).open;
}

/** The fingerprint that the host at this address must present, if the stack has a node there. */
export function pinnedKeyAt(run: Run, address: string): string | undefined {
    const keys = new Set(listNodesAt(run, address).map((node) => expectedKeyOf(run, node)));
    // Several keys belong to a node and its successor, or to clusters in separate networks.
    return keys.size === 1 ? [...keys][0] : undefined;
}

/** True if the user has given up the node's machine, or puts a new node at its address. */
export function expectsNewMachine(run: Run, node: PinnedNode): boolean {
    const { program, permissions } = run;
    if (permitsRemoval(run, node) || permissions.isGranted(node)) return true;
    const resource = program.resourceOf(node);
    const isSuccessorDeclared = program
        .nodes()
        .some((other) => isAt(other, node.host) && (other !== resource || other.isReplacement === true));
    return isSuccessorDeclared || hasPendingCreate(run, node.host);
}

/** True if the resource's `onUnreachable` gives up its stored node at this address, even before Pulumi has shown it. */
export function permitsRemovalAt(run: Run, address: string, owner: string): boolean {
    return listNodesAt(run, address).some((node) => node.owner === owner && permitsRemoval(run, node));
}

function permitsRemoval({ program }: Run, node: PinnedNode): boolean {
    // Pulumi checks a component's later nodes only after its first.
    const component = program.components.find(program.resourceOf(node)?.component);
    const current = program.declarationOf(node)?.inputs ?? component?.settings;
    return (current?.["onUnreachable"] ?? node.onUnreachable) === "remove-from-cluster";
}

function expectedKeyOf(run: Run, node: PinnedNode): string | undefined {
    const { host, connection } = run.program.declarationOf(node)?.inputs ?? {};
    const declaredKey = host === node.host ? asKnownString(objectOrEmpty(connection)["hostKey"]) : undefined;
    if (declaredKey === undefined) return expectsNewMachine(run, node) ? undefined : node.hostKey;
    return declaredKey === ANY_HOST_KEY ? undefined : parseHostKey(declaredKey, node.host).fingerprint;
}

/** Pulumi keeps a pending create even after its retry has succeeded. The resource then has a node at that address. */
function hasPendingCreate(run: Run, address: string): boolean {
    const { nodes = [], pendingCreates = [] } = run.memoryOf(hostKeys).stored ?? {};
    const owners = nodes
        .filter((node) => isAt(node, address) && node.resource?.isPendingReplacement === false)
        .map(({ owner }) => owner);
    return pendingCreates.some((create) => isAt(create, address) && !owners.includes(create.owner));
}

/** An export hides a secret `host`, which only the outputs that Pulumi has shown to this run reveal. */
function listNodesAt(run: Run, address: string): PinnedNode[] {
    const { stored, supplied = [] } = run.memoryOf(hostKeys);
    const exported = (stored?.nodes ?? []).filter((node) => isAt(node, address)).map(toPinnedNode);
    const others = [...run.outputs.list(), ...supplied];
    return [...exported.map((node) => ({ ...node, host: address })), ...others.filter((node) => isAt(node, address))];
}

export function toPinnedNode({ kind, owner, host = "", resource }: StoredNode): PinnedNode {
    return {
        role: kind,
        owner,
        host,
        hostKey: asNonEmptyString(resource?.outputs["hostKey"]),
        peerAddress: asNonEmptyString(resource?.outputs["peerAddress"]),
        onUnreachable: resource?.outputs["onUnreachable"],
    };
}

function isAt({ host }: { readonly host?: string | undefined }, address: string): boolean {
    return host !== undefined && haveCommonAddress([host], [address]);
}
