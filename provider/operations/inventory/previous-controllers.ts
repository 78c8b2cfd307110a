/**
 * If the program's controllers change from c1, c2, c3 to c4, c5, c6, Pulumi may create c4 before it shows the provider any
 * stored resource. Only the state then leads to c1. The same goes for c4 if that run erased c1, and the edit is reverted.
 */
import type { PreviousControllers } from "../../cluster/no-helper";
import { takeInventory } from "../../decide/inventory/inventory";
import { selectPreviousControllers } from "../../decide/inventory/previous-controllers";
import type { StoredNode } from "../../decide/inventory/stored-nodes";
import { omitUndefined } from "../../basics/omit-undefined";
import type { Connection, ControllerAddress, NodeInputs } from "../../model/inputs";
import type { DeclaredNode } from "../../model/program/manifest";
import { asNonEmptyString } from "../../model/raw-object";
import type { Run } from "../../run/run";
import { declaredOf, readStoredNodes } from "./lists";

/** The helpers of last resort, for a node none of whose listed controllers can be used. */
export async function readPreviousControllers(
    run: Run,
    inputs: NodeInputs,
    clusterId: string | undefined,
): Promise<PreviousControllers> {
    const stored = await readStoredNodes(run, inputs.owner);
    const successors = clusterId === undefined ? [] : listSuccessors(run, clusterId);
    if ("unreadable" in stored) return { candidates: successors, stack: "unknown" };
    const declared = declaredOf(run);
    const isComponentController = inputs.role !== "worker" && run.program.lifecycleOf(inputs).component !== undefined;
    const lists = { stored: stored.nodes, declared, inventory: takeInventory(declared, stored.nodes) };
    // A control plane has looked for its own controllers already, and must not join those of another.
    const controllers =
        clusterId === undefined && isComponentController ? [] : selectPreviousControllers(lists, clusterId);
    const { hostKey: _, ...connection } = inputs.cluster.controllers[0]?.connection ?? inputs.connection;
    const hidden = controllers.filter(({ host }) => host === undefined);
    const storedClusterId = controllers[0]?.clusterId;
    // Pulumi decrypts the addresses for a refresh, and for the `diff` of a node that stays.
    const listed = [inputs, ...inputs.cluster.controllers].map(({ host }) => host);
    const revealed = hidden.length > 0 ? run.controllers.findLinked(storedClusterId, listed) : [];
    const stack = stored.nodes.length > 0 ? "has-nodes" : "new";
    return {
        clusterId: storedClusterId,
        candidates: [
            ...controllers.flatMap((controller) => addressOf(controller, connection) ?? []),
            ...revealed,
            ...hidden.flatMap((node) => peerAddressOf(node, connection) ?? []),
            ...successors,
        ],
        stack: hidden.length > 0 && revealed.length === 0 ? "has-secret-hosts" : stack,
    };
}

/** A dropped node lists only the old controllers, which may reject its stored credentials. These have current ones. */
function listSuccessors({ outputs }: Run, clusterId: string): ControllerAddress[] {
    return outputs.listNewControllers(clusterId).map(({ host, connection, hostKey }) => ({
        host,
        connection: { ...omitUndefined({ hostKey }), ...connection },
    }));
}

/** The peer address is never encrypted. It may be private, and so lead to another machine: that requires a pinned key. */
function peerAddressOf(node: StoredNode, connection: Connection): ControllerAddress | undefined {
    const address = addressOf({ ...node, host: asNonEmptyString(node.resource?.outputs["peerAddress"]) }, connection);
    return address?.connection.hostKey === undefined ? undefined : address;
}

/** True if Pulumi has yet to pass a standalone worker, whose stored `cluster.controllers` would reveal secret addresses. */
export function awaitsWorkers({ program }: Run): boolean {
    return program
        .nodes()
        .some(
            ({ kind, component, progress }) => kind === "worker" && component === undefined && progress === "declared",
        );
}

/**
 * If a standalone controller's `host` is an output, only its `check` shows that its stored node is being replaced. A worker
 * with fewer dependencies gets its create first, and finds no previous controller until then.
 */
export function awaitsControllerAddresses({ program }: Run, { role }: NodeInputs): boolean {
    const isUnchecked = ({ kind, component, host, progress }: DeclaredNode): boolean =>
        kind === "controller" && component === undefined && host === undefined && progress === "declared";
    return role === "worker" && program.nodes().some(isUnchecked);
}

/** The stored credentials are encrypted. The current ones are offered only to a host that has the stored host key. */
export function addressOf({ host, resource }: StoredNode, connection: Connection): ControllerAddress | undefined {
    const hostKey = asNonEmptyString(resource?.outputs["hostKey"]);
    return host === undefined ? undefined : { host, connection: { ...connection, ...omitUndefined({ hostKey }) } };
}
