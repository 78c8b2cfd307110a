import { type Bag, bagOf, isBag } from "../model/bag";
import { type Connection, kindOf, type NodeInputs } from "../model/inputs";
import { lifecycleIn } from "../model/intent";

/**
 * Guesses the current SSH settings for a host that the program no longer lists. Returns the most common `connection` in
 * the node's component, or else among nodes of its kind (controller or worker), or else among all nodes.
 */
export function siblingConnection(
    { role, owner }: Pick<NodeInputs, "role" | "owner">,
    checkedInputs: readonly Bag[],
): Connection | undefined {
    const all = checkedInputs.filter(({ connection }) => isBag(connection));
    const isInComponent = ({ lifecycle }: Bag): boolean => {
        const { component } = lifecycleIn(lifecycle);
        return component !== undefined && owner.startsWith(component);
    };
    const groups = [all.filter(isInComponent), all.filter((one) => kindOf(one["role"]) === kindOf(role)), all];
    const counts = new Map<string, number>();
    for (const { connection } of groups.find((group) => group.length > 0) ?? []) {
        const text = JSON.stringify({ ...bagOf(connection), hostKey: undefined });
        counts.set(text, (counts.get(text) ?? 0) + 1);
    }
    const [[text] = []] = [...counts].sort(([, a], [, b]) => b - a);
    return text === undefined ? undefined : (JSON.parse(text) as Connection);
}
