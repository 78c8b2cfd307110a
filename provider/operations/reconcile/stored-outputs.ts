import { exportStack } from "../../adapters/local/stack-state";
import { rowLog } from "../../basics/diagnostics";
import { stackOfOwner, buildUrn } from "../../model/program/owner";
import type { RawObject } from "../../model/raw-object";
import type { StackState, StoredResource, UnreadableState } from "../../model/program/stack-state";
import type { Run } from "../../run/run";

const statesByRun = new WeakMap<Run, Promise<StackState | UnreadableState>>();

/** The state of `owner`'s stack. One export serves the whole run, which warns once if it fails. */
export function readStackState(run: Run, owner: string): Promise<StackState | UnreadableState> {
    const state = statesByRun.get(run) ?? exportOrWarn(stackOfOwner(owner));
    statesByRun.set(run, state);
    return state;
}

async function exportOrWarn(stack: string): Promise<StackState | UnreadableState> {
    const state = await exportStack(stack);
    if (state === undefined) return { unreadable: "Pulumi did not start this process" };
    const rootName = stack.split("/").slice(1).join("-");
    if ("unreadable" in state)
        rowLog({ name: "pulumi-mke", urn: buildUrn(stack, "pulumi:pulumi:Stack", rootName) }, "info").warn(
            `the stack's state cannot be read, so this run may overlook nodes that the program does not declare: ${state.unreadable}`,
        );
    return state;
}

/** Undefined if the state cannot be read. */
export async function readStoredResources(run: Run, owner: string): Promise<readonly StoredResource[] | undefined> {
    const state = await readStackState(run, owner);
    return "unreadable" in state ? undefined : state.resources;
}

/** The outputs of the resources that `owner`'s stack has in this cluster. Undefined if the state cannot be read. */
export async function readStoredOutputs(
    run: Run,
    owner: string,
    clusterId: string | undefined,
): Promise<RawObject[] | undefined> {
    return (await readStoredResources(run, owner))
        ?.map(({ outputs }) => outputs)
        .filter((outputs) => outputs["clusterId"] === clusterId);
}
