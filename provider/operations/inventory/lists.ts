/** Gathers the lists of the inventory (decide/inventory). The state is read at most once per run. */
import type { Declared } from "../../decide/inventory/inventory";
import { listStoredNodes, type StoredNodes } from "../../decide/inventory/stored-nodes";
import type { StackState, UnreadableState } from "../../model/program/stack-state";
import type { Run } from "../../run/run";
import { readStackState } from "../reconcile/stored-outputs";

export function declaredOf({ program }: Run): Declared {
    const { batchCount, isComplete, hasFailed } = program;
    return {
        nodes: program.nodes(),
        index: program.nodeIndex(),
        groups: program.groups(),
        batchCount,
        isComplete,
        hasFailed,
    };
}

const nodesByState = new WeakMap<StackState, StoredNodes>();

/** The nodes in the state of `owner`'s stack. */
export async function readStoredNodes(run: Run, owner: string): Promise<StoredNodes | UnreadableState> {
    const state = await readStackState(run, owner);
    if ("unreadable" in state) return state;
    const stored = nodesByState.getOrInsertComputed(state, () => listStoredNodes(state));
    // A stack of the same name may exist on another backend.
    const isOtherStack = stored.nodes.length === 0 && run.program.hasStoredNodes;
    return isOtherStack ? { unreadable: "`pulumi stack export` does not show the nodes of this run" } : stored;
}
