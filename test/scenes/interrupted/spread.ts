import type { KillPoint } from "../../world/support/test-cluster";

/** Of the changes whose kind was seen before, one in so many is taken as well. */
const ONE_IN = 36;

/** What is left of a change without the machine, address and member that it is about. */
function kindOf({ change }: KillPoint): string {
    return change.replace(/\b10\.77\.0\.\d+/g, "ADDRESS").replace(/\b[cw]\d\b/g, "NODE");
}

/**
 * Chooses where operations are killed, one operation after the other: each kind of change in the first operation that makes it,
 * and a few more of each.
 */
export function spread(): (moments: readonly KillPoint[]) => KillPoint[] {
    const seen = new Set<string>();
    let operations = 0;
    return (moments) => {
        const offset = operations++ % ONE_IN;
        return moments.filter((moment, index) => {
            const kind = kindOf(moment);
            const isNew = !seen.has(kind);
            seen.add(kind);
            return isNew || index % ONE_IN === offset;
        });
    };
}

export function everywhere(moments: readonly KillPoint[]): readonly KillPoint[] {
    return moments;
}
