import { formatMessage } from "../../basics/message";
import { readEngineArguments } from "../../adapters/local/engine-arguments";
import { exportStack } from "../../adapters/local/stack-state";
import { rowLog } from "../../basics/diagnostics";
import type { Log } from "../../basics/log";
import type { CommandFacts } from "../../model/program/manifest";
import { parseStackFlag } from "../../model/program/pulumi-command";
import { stackOfOwner, buildUrn } from "../../model/program/owner";
import type { RawObject } from "../../model/raw-object";
import type { StackState, StoredResource, UnreadableState } from "../../model/program/stack-state";
import type { Run } from "../../run/run";
import { migrateStackState } from "../../state/migrations";
import { readPulumiCommand } from "./pulumi-command";

/** The state of `owner`'s stack. One export serves the whole run, which warns once if it fails. */
export function readStackState(run: Run, owner: string): Promise<StackState | UnreadableState> {
    return (run.stackState ??= exportOrWarn(run, owner).then((state) => {
        run.commandFacts = toCommandFacts(state);
        return state;
    }));
}

export async function readCommandFacts(run: Run, owner: string): Promise<CommandFacts> {
    const state = await readStackState(run, owner);
    return run.commandFacts ?? toCommandFacts(state);
}

function toCommandFacts(state: StackState | UnreadableState): CommandFacts {
    return { command: readPulumiCommand(), resources: "resources" in state ? state.resources : undefined };
}

/** Logs on the row of `owner`'s stack, for a subject that has no resource. Each line begins with `name`. */
export function stackLog(owner: string, name: string): Log {
    const stack = stackOfOwner(owner);
    return rowLog({ name, urn: buildUrn(stack, "pulumi:pulumi:Stack", stack.split("/").slice(1).join("-")) }, "info");
}

/** After `pulumi stack rename`, a stored owner has the old name. So the program and the CLI are asked first. */
async function exportOwnStack(run: Run, owner: string): Promise<StackState | UnreadableState | undefined> {
    const declaredOwner = run.program.groups()[0]?.prefix;
    const args = declaredOwner === undefined ? readEngineArguments() : undefined;
    if (args === undefined) return exportStack(stackOfOwner(declaredOwner ?? owner));
    const named = parseStackFlag(args);
    const state = await exportStack(named);
    // No stack may be selected, or another one by now.
    const hasOwner = state && "resources" in state && state.resources.some(({ outputs }) => outputs["owner"] === owner);
    return named !== undefined || hasOwner === true ? state : exportStack(stackOfOwner(owner));
}

async function exportOrWarn(run: Run, owner: string): Promise<StackState | UnreadableState> {
    const state = await exportOwnStack(run, owner);
    if (state === undefined) return { unreadable: "Pulumi did not start this process" };
    if (!("unreadable" in state)) return migrateStackState(state);
    stackLog(owner, "pulumi-mke").warn(
        formatMessage({
            what: "the stack's state cannot be read, so this run may overlook nodes that the program does not declare",
            evidence: state.unreadable,
        }),
    );
    return state;
}

/** Undefined if the state cannot be read. */
export async function readStoredResources(run: Run, owner: string): Promise<readonly StoredResource[] | undefined> {
    return (await readCommandFacts(run, owner)).resources;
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
