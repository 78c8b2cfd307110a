import { type Bag, bagOf, isBag } from "../model/bag";
import { type Connection, nodeKindOf, type NodeInputs } from "../model/inputs";
import { parseLifecycle } from "../model/intent";

/**
 * Guesses the current SSH settings for a host that the program no longer lists. Returns the most common `connection` in
 * the node's component, or else among nodes of its kind (controller or worker), or else among all nodes.
 */
export function guessConnection(
    { role, owner }: Pick<NodeInputs, "role" | "owner">,
    checkedInputs: readonly Bag[],
): Connection | undefined {
    const candidates = checkedInputs.filter(({ connection }) => isBag(connection));
    const isInComponent = ({ lifecycle }: Bag): boolean => {
        const { component } = parseLifecycle(lifecycle);
        return component !== undefined && owner.startsWith(component);
    };
    const groupsByPreference = [
        candidates.filter(isInComponent),
        candidates.filter((inputs) => nodeKindOf(inputs["role"]) === nodeKindOf(role)),
        candidates,
    ];
    const counts = new Map<string, number>();
    for (const { connection } of groupsByPreference.find((group) => group.length > 0) ?? []) {
        const connectionJson = JSON.stringify({ ...bagOf(connection), hostKey: undefined });
        counts.set(connectionJson, (counts.get(connectionJson) ?? 0) + 1);
    }
    const [[connectionJson] = []] = [...counts].sort(([, a], [, b]) => b - a);
    return connectionJson === undefined ? undefined : (JSON.parse(connectionJson) as Connection);
}
