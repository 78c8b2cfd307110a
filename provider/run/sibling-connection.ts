import { type Bag, bagOf, isBag } from "../model/bag";
import { type Connection, kindOf, type NodeInputs } from "../model/inputs";
import { lifecycleIn } from "../model/intent";

/** The most common connection settings in the node's component, else among its kind, else among all checked inputs. */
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
