import { defined } from "../basics/defined";
import { nodeNameOf } from "../decide/host/names";
import type { RemovePlan } from "../decide/plans/plan";
import { isOtherMachine } from "../decide/state/identity";
import type { HostFacts } from "../model/host";
import type { FoundOutputs, NodeOutputs } from "../state/outputs";
import { type Addition, addUnder } from "./add-node";
import type { Situation } from "./look";
import type { Session } from "./session";
import { takeOut } from "./take-out";
import { type LockedSession, whileAway } from "./under-lock";

/** A rebuild that was decided on. */
export interface Rebuild {
    readonly removal: RemovePlan;
    /** Why, in sentences, for the log. */
    readonly drift: readonly string[];
}

/**
 * Takes out what is left of the node and adds its host again, under the lock that is held
 * (safety.md 12). If it is killed between the two, the next update finds a blank host and continues with the add. For a worker
 * with another name, it returns the add: two machines may have swapped names, so neither may keep its old lock while it waits.
 */
export async function rebuildNode(
    adding: Addition,
    olds: NodeOutputs,
    { situation, plan: { removal, drift } }: { readonly situation: Situation; readonly plan: Rebuild },
    locked: LockedSession,
): Promise<FoundOutputs | Addition> {
    const { session } = locked;
    const { host } = situation;
    const nodeName = host === undefined ? olds.nodeName : nameAgain(session, olds, host);
    const again = addingAgain(adding, olds, host);
    const takeOutFirst = async (on: LockedSession): Promise<void> => {
        session.log.line(`rebuild: ${drift.join("; ")}`, "quiet");
        await takeOut(adding.node, olds, { situation, plan: removal }, on, "rebuild");
    };
    if (nodeName === olds.nodeName) {
        return whileAway(locked, situation, async () => {
            const away: LockedSession = { ...locked, isAway: true };
            await takeOutFirst(away);
            return addUnder(again, away);
        });
    }
    await takeOutFirst(locked);
    return { ...again, node: { ...again.node, state: { ...olds, hostKey: host?.hostKey } } };
}

/** For the second half, in which everything is looked at and decided afresh. */
function addingAgain({ node, failed }: Addition, olds: NodeOutputs, host: HostFacts | undefined): Addition {
    const { token, installedBinary, machineId } = olds;
    const isNew = host !== undefined && isOtherMachine(host, defined({ machineId }));
    return {
        node,
        failed,
        isRepair: true,
        mark: { token, origin: "rebuilt", ...(!isNew && { installedBinary }) },
        knowledge: { state: { token } },
        remembered: isNew ? {} : olds,
    };
}

/** The name that a worker's lock goes by in the second half: a new machine may have another one. */
export function nameAgain({ inputs }: Session, { machineId, nodeName }: NodeOutputs, host: HostFacts): string {
    const isNew = inputs.role === "worker" && isOtherMachine(host, defined({ machineId }));
    return isNew ? nodeNameOf(host, inputs) : nodeName;
}
