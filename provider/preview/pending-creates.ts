/** Without a live preview, only Pulumi's pending creates hint at the abandoned joins that `pulumi up` would remove. */
import { takeInventory } from "../decide/inventory/inventory";
import type { StoredNode } from "../decide/inventory/stored-nodes";
import { parseOwner } from "../model/program/owner";
import { declaredOf, readStoredNodes } from "../operations/inventory/lists";
import type { Run } from "../run/run";
import { describeRemoval } from "./effects";

/** One warning for each killed create that the program has dropped, as far as the run has seen it. */
export async function describeDroppedCreates(run: Run, owner: string): Promise<string[]> {
    const stored = await readStoredNodes(run, owner);
    if ("unreadable" in stored || stored.pendingCreates.length === 0) return [];
    const { standingOfJoin } = takeInventory(declaredOf(run), stored.nodes);
    const isDropped = (create: StoredNode): boolean =>
        !stored.nodes.some(({ host }) => host === create.host) &&
        standingOfJoin({ ...create, pendingCreate: create }) === "abandoned";
    return stored.pendingCreates
        .filter(isDropped)
        .map(
            ({ owner: name, host = "its host", kind }) =>
                `a run was killed while it created ${JSON.stringify(parseOwner(name).name)} on ${host}, which the program does not declare. ` +
                `If that join has left a node, it will be ${describeRemoval(kind === "worker" ? kind : undefined)} by \`pulumi up --refresh\`, ` +
                "or by any run that changes a node. Afterwards, `pulumi refresh --clear-pending-creates` ends this warning.",
        );
}
