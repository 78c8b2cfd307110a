/**
 * Runs the user's `hooks`: shell commands on the host before and after a join, removal, upgrade or restart.
 *
 * Pulumi passes a delete the inputs from the state, so editing the program would not fix a broken removal hook. A
 * delete therefore also gets `currentHooks` as a fallback. These are the hooks that the program now sets on the node's
 * component (its control plane or worker pool).
 */
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { COMMAND_LOCK_PATH, type CommandResult, type Host } from "../adapters/host";
import { beginChange } from "../basics/cancel-scope";
import { Deadline } from "../basics/deadline";
import { requireEngine } from "../basics/engine";
import { type Advice, adviceText, CommandError, nothingChangedNote, recover } from "../basics/errors";
import { formatCount } from "../basics/text";
import type { HookInputs, NodeInputs } from "../model/inputs";
import { redactCommandOutput, redactSecrets } from "../model/options/secrets";
import type { InstallContext, HostContext } from "./operation";
import { type TimeLimit, loggedStage, onlyIf, stage } from "./stage";
import { unlessInterrupted } from "../basics/retry-scope";

type Hook = keyof HookInputs;
type HookContext = HostContext & Partial<Pick<InstallContext, "wasAlreadyChanged">>;

const hookTimeout: TimeLimit = ({ timeouts }) => timeouts.hook;
const ifConfigured = (hook: Hook) => (context: Pick<HostContext, "inputs">) => hasHook(context, hook);
const bodyOf = (hook: Hook) => (context: HookContext, deadline: Deadline) => runHook(context, hook, deadline);

export function hasHook({ inputs }: Pick<HostContext, "inputs">, hook: Hook): boolean {
    return (inputs.hooks[hook] ?? []).length > 0;
}

/** The hook that takes this node out of a load balancer, to name in advice. */
export function balancerHookOf(context: Pick<HostContext, "inputs">): Hook {
    return hasHook(context, "leaveBalancer") ? "leaveBalancer" : "beforeStop";
}

/** Milliseconds between attempts while an earlier command is still running on the host. */
const BUSY_INTERVAL = 2000;

const RERUN_ADVICE = "Fix the command or its prerequisites, then run `pulumi up` again to rerun the hook.";
const STORED_HOOK_ADVICE =
    "The hook is read from the state: to change it or its timeout, or to delete it, run `pulumi up` with this host in the program, then remove the node " +
    "again.";
const COMPONENT_ADVICE = "Or correct it in the component's `hooks`, where `[]` skips it, and run `pulumi up` again.";

/** What the user should do after each hook's failure. */
function adviceByHook({ currentHooks, wasAlreadyChanged = true }: HookContext): Record<Hook, Advice> {
    // `currentHooks` is set only if the hooks come from the state.
    const stopAdvice = adviceText(["k0s was not stopped.", currentHooks ? STORED_HOOK_ADVICE : RERUN_ADVICE]);
    return {
        beforeAdd: [nothingChangedNote(wasAlreadyChanged), RERUN_ADVICE],
        afterAdd: `The node has joined. ${RERUN_ADVICE}`,
        beforeRemove: [nothingChangedNote(wasAlreadyChanged), STORED_HOOK_ADVICE],
        afterRemove: adviceText(["The node has left the cluster.", STORED_HOOK_ADVICE]),
        beforeUpgrade: `k0s was not restarted, and the rollout has stopped. ${RERUN_ADVICE}`,
        afterUpgrade: "No further node is upgraded until this hook has passed.",
        leaveBalancer: stopAdvice,
        beforeStop: stopAdvice,
        afterStart: RERUN_ADVICE,
    };
}

/** Runs before the first change of a join. */
export const runBeforeAdd = onlyIf(
    ifConfigured("beforeAdd"),
    loggedStage("running beforeAdd", hookTimeout, bodyOf("beforeAdd")),
);

/** Runs before the join is marked complete, so the next run repeats a failed hook. */
export const runAfterAdd = onlyIf(
    ifConfigured("afterAdd"),
    loggedStage("running afterAdd", hookTimeout, bodyOf("afterAdd")),
);

/** Runs before the first change of a removal. */
export const runBeforeRemove = onlyIf(
    ifConfigured("beforeRemove"),
    stage("running beforeRemove", hookTimeout, bodyOf("beforeRemove")),
);

/** Runs while the host is still marked as owned by this resource, so the next run repeats a failed hook. */
export const runAfterRemove = onlyIf(
    ifConfigured("afterRemove"),
    loggedStage("running afterRemove", hookTimeout, bodyOf("afterRemove")),
);

/** Runs when a rolling upgrade reaches this node, before the backup and the drain. */
export const runBeforeUpgrade = onlyIf(
    ifConfigured("beforeUpgrade"),
    loggedStage("running beforeUpgrade", hookTimeout, bodyOf("beforeUpgrade")),
);

/**
 * Runs before the node's upgrade is marked complete, so a failure blocks the other nodes and the next run repeats the
 * hook.
 */
export const runAfterUpgrade = onlyIf(
    ifConfigured("afterUpgrade"),
    loggedStage("running afterUpgrade", hookTimeout, bodyOf("afterUpgrade")),
);

/** A hook that precedes a stop of k0s is skipped unless k0s is running and responsive. */
const ifRunning = (hook: Hook) => (context: HostContext) =>
    hasHook(context, hook) && context.hostFacts.status.state === "responding";

export const runLeaveBalancer = onlyIf(
    ifRunning("leaveBalancer"),
    loggedStage("running leaveBalancer", hookTimeout, bodyOf("leaveBalancer")),
);

export const runBeforeStop = onlyIf(
    ifRunning("beforeStop"),
    loggedStage("running beforeStop", hookTimeout, bodyOf("beforeStop")),
);

export const runAfterStart = onlyIf(
    ifConfigured("afterStart"),
    loggedStage(
        "running afterStart",
        hookTimeout,
        bodyOf("afterStart"),
        // This hook completes a restart, so it runs even if the Pulumi engine has exited.
        { runsAfterEngineExit: true },
    ),
);

/** The log message for removal hooks that are skipped because the host is unreachable or not owned by this resource. */
export function describeSkippedHooks({ hooks }: Pick<NodeInputs, "hooks">): string[] {
    const skipped = (["beforeRemove", "afterRemove"] as const).filter((hook) => hooks[hook].length > 0);
    return skipped.length === 0 ? [] : [`hooks skipped, because the host is left untouched: ${skipped.join(", ")}`];
}

/**
 * Runs a hook's commands from the node's inputs. If they fail and `currentHooks` has different
 * commands, runs those as well.
 */
async function runHook(context: HookContext, hook: Hook, deadline: Deadline): Promise<string> {
    const errorContext = {
        stage: `running ${hook}`,
        commandsInput: `hooks.${hook}`,
        timeoutInput: "timeouts.hook",
        advice: adviceByHook(context)[hook],
    };
    const storedCommands = context.inputs.hooks[hook] ?? [];
    const currentCommands = context.currentHooks?.[hook];
    return recover(runCommands(context, storedCommands, errorContext, deadline), ["command-failed"], (error) => {
        if (currentCommands === undefined) throw error;
        if (isDeepStrictEqual(currentCommands, storedCommands)) throw error.withAddedAdvice(COMPONENT_ADVICE);
        context.log.warn(`the stored ${error.details.what}; running the program's current hook instead`);
        const retryDeadline = Deadline.afterSeconds(context.inputs.timeouts.hook, "timeouts.hook");
        return runCommands(
            // It is unknown whether these commands are Pulumi secrets. `undefined` masks their words in the output.
            { ...context, hasSecretCommands: undefined },
            currentCommands,
            { ...errorContext, advice: RERUN_ADVICE },
            retryDeadline,
        );
    });
}

/** How errors refer to a list of commands. */
interface CommandErrorContext {
    readonly stage: string;
    /** The name of the input that holds the commands, such as `hooks.beforeAdd`. */
    readonly commandsInput: string;
    /** The name of the input that holds their timeout, such as `timeouts.hook`. */
    readonly timeoutInput: string;
    readonly advice?: Advice;
}

/** Runs the commands in order. Messages identify a command by its index, because its text may hold a secret. */
export async function runCommands(
    { target, inputs, log, hasSecretCommands }: HostContext,
    commands: readonly string[],
    { stage, commandsInput, timeoutInput, advice }: CommandErrorContext,
    deadline: Deadline,
): Promise<string> {
    // A user's command may change anything. Stop here if the run was cancelled, or else count the node as changed.
    beginChange(stage);
    const errorDetails = { stage, host: target.address, advice };
    for (const [index, command] of commands.entries()) {
        const name = `${commandsInput}[${index}]`;
        const run = (): Promise<CommandResult> => runExclusively(target, command, { stage, deadline });
        const result = unlessInterrupted(`${target.address} ${name}`, run);
        const { exitCode, output } = await recover(result, ["timeout"], () => {
            throw new CommandError({ ...errorDetails, what: `${name} did not finish within \`${timeoutInput}\`` });
        });
        const redacted = redactCommandOutput(redactSecrets(output, inputs), command, hasSecretCommands);
        if (exitCode !== 0)
            throw new CommandError({ ...errorDetails, what: `${name} failed`, exitCode, evidence: redacted });
        // For example, "beforeAdd[0]" for "hooks.beforeAdd[0]".
        const shortName = name.slice(name.indexOf(".") + 1);
        redacted
            .split("\n")
            .filter((line) => line.trim() !== "")
            .forEach((line) => log.line(`  ${shortName}: ${line}`));
    }
    return formatCount(commands.length, "command");
}

/**
 * Runs a command once no earlier command is running on the host. Commands outlive a dropped connection or a killed
 * Pulumi run.
 */
export async function runExclusively(
    target: Host,
    command: string,
    { stage, deadline }: { readonly stage: string; readonly deadline: Deadline },
): Promise<CommandResult> {
    const what = "a command of an earlier attempt is still running";
    for (;;) {
        const result = await target.runCommand(command, deadline);
        if (result !== "busy") return result;
        if (deadline.remaining < 2 * BUSY_INTERVAL) {
            const advice = `Wait for it, or end it: \`fuser -v ${COMMAND_LOCK_PATH}\` on the host shows its shell.`;
            throw new CommandError({ stage, host: target.address, what, advice });
        }
        deadline.reportStatus(what);
        await sleep(BUSY_INTERVAL);
        // Stop waiting if the Pulumi engine has exited.
        await requireEngine(stage);
    }
}
