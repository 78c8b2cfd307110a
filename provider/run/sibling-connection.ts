import { asArray, type RawObject, objectOrEmpty, isObject } from "../model/raw-object";
import { type Connection, type ControllerAddress, nodeKindOf, type NodeInputs } from "../model/inputs";
import { borrowAccess, hasAccessToLend } from "../model/options/borrowed-access";
import { parseLifecycle } from "../model/program/intent";

/**
 * Guesses the current SSH settings for a host that the program no longer lists. For example, one change drops w1 and
 * rotates the SSH key of all hosts. The state of w1 has only the old key, so its delete needs the key of another node.
 *
 * `checkedInputs` holds the inputs of every node that Pulumi has passed to `check` so far. The result is the most
 * common `connection` in the first of these groups that is not empty:
 * 1. the nodes of the same component (control plane or worker pool)
 * 2. the nodes of the same kind (controller or worker)
 * 3. all nodes
 */
export function guessConnection(
    { role, owner }: Pick<NodeInputs, "role" | "owner">,
    checkedInputs: readonly RawObject[],
): Connection | undefined {
    const candidates = checkedInputs.filter(({ connection }) => isObject(connection));
    const isInComponent = ({ lifecycle }: RawObject): boolean => {
        const { component } = parseLifecycle(lifecycle);
        // `owner` identifies a node's resource. `component` is the prefix that all owners in one component share.
        return component !== undefined && owner.startsWith(component);
    };
    const groupsByPreference = [
        candidates.filter(isInComponent),
        candidates.filter((inputs) => nodeKindOf(inputs["role"]) === nodeKindOf(role)),
        candidates,
    ];
    return mostCommonConnection(groupsByPreference.find((group) => group.length > 0) ?? []);
}

/**
 * Gives a stored host the program's current `tunnel` and `openSsh.client`. For example, c1 was hardened after its
 * adoption, and one commit sets those inputs and replaces c1 with c4. The program's own settings for the host decide if
 * it has any; otherwise those of its siblings do. A host without a `role` is a controller.
 */
export function withBorrowedAccess<T extends ControllerAddress & Partial<Pick<NodeInputs, "role" | "owner">>>(
    stored: T,
    checkedInputs: readonly RawObject[],
): T {
    if (!checkedInputs.some(isLender)) return stored;
    const lenders = checkedInputs.flatMap(hostEntriesOf);
    const { host, role = "controller", owner = "" } = stored;
    const declared = [...checkedInputs, ...lenders].find((entry) => entry["host"] === host)?.["connection"];
    const lender = declared ?? guessConnection({ role, owner }, role === "worker" ? checkedInputs : lenders);
    return { ...stored, connection: borrowAccess(stored.connection, lender) };
}

/** Cached, because each operation of a large stack asks about every node. */
const isLenderByInputs = new WeakMap<RawObject, boolean>();

function isLender(inputs: RawObject): boolean {
    return isLenderByInputs.getOrInsertComputed(inputs, () =>
        hostEntriesOf(inputs).some(({ connection }) => hasAccessToLend(connection)),
    );
}

/** A node's own inputs, followed by the controllers that it lists. */
function hostEntriesOf(inputs: RawObject): RawObject[] {
    const { connection, controllers } = objectOrEmpty(inputs["cluster"]);
    const listed = asArray(controllers).map((entry) => (isObject(entry) ? entry : { host: entry }));
    return [inputs, ...listed.map((entry) => ({ connection, ...entry, role: "controller" }))];
}

function mostCommonConnection(nodeInputs: readonly RawObject[]): Connection | undefined {
    const counts = new Map<string, number>();
    for (const { connection } of nodeInputs) {
        // Leave out the host key, because it belongs to one machine.
        const connectionJson = JSON.stringify({ ...objectOrEmpty(connection), hostKey: undefined });
        counts.set(connectionJson, (counts.get(connectionJson) ?? 0) + 1);
    }
    const [mostCommonJson] = [...counts].sort(([, countA], [, countB]) => countB - countA).map(([json]) => json);
    return mostCommonJson === undefined ? undefined : (JSON.parse(mostCommonJson) as Connection);
}
