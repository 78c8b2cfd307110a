import { withLogins } from "../inputs/controllers";
import type { GivenInputs, NodeInputs } from "../model/inputs";
import { unavailableLimit } from "../model/pool";
import type { Run } from "../run/run";
import type { NodeOutputs } from "../state/outputs";
import { checkSuccessor, servesNow } from "./check-successor";
import { logOf, type Node } from "./session";

/** Runs a removal. If it precedes the node's own successor, it waits for its turn and checks the successor first (safety.md 32). */
export async function beforeSuccessor(node: Node, old: NodeOutputs, removal: () => Promise<void>): Promise<void> {
    const { run } = node;
    const given = run.declarations.deletedFirst(old)?.successor;
    if (given === undefined) return removal();
    const successor = run.program.withRoomToReplace(withLogins(given as unknown as GivenInputs));
    const serves = await servesNow(node, old);
    const replace = async (): Promise<void> => {
        await checkSuccessor(run, old, successor, serves);
        await removal();
        run.removedFirst.add(successor.owner);
    };
    // A broken node does not wait: the healthy nodes ahead of it may be waiting for its removal.
    const limit = serves ? limitFor(run, successor) : undefined;
    if (limit === undefined) return replace();
    return run.turns.remove({ ...successor, clusterId: old.clusterId }, limit, logOf(successor), replace);
}

/** Undefined for a worker without `maxUnavailable`. */
function limitFor({ program }: Run, { owner, role, pool }: NodeInputs): number | undefined {
    if (role !== "worker") return 1;
    // The size of a pool of separate resources is not known here, so a percentage allows one at a time.
    return pool && unavailableLimit(pool.maxUnavailable, program.componentOf(owner)?.hosts.length ?? 0);
}
