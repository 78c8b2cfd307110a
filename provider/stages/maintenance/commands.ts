import type { Deadline } from "../../basics/deadline";
import { runExclusively, runCommands } from "../hooks";
import type { HostContext } from "../operation";
import { type TimeLimit, loggedStage, onlyIf, stage } from "../stage";

const RUN_STAGE = "running the maintenance commands";
const WAIT_STAGE = "waiting for earlier commands";
const VERIFY_STAGE = "verifying the maintenance";

type CommandListName = "commands" | "verify";

const maintenanceTimeout: TimeLimit = ({ maintenance }) => maintenance.timeout;
const ifConfigured = (listName: CommandListName) => (machine: HostContext) => commandsOf(machine, listName).length > 0;

export const runMaintenanceCommands = onlyIf(
    ifConfigured("commands"),
    loggedStage(RUN_STAGE, maintenanceTimeout, bodyOf("commands", RUN_STAGE)),
);

/** Runs before the maintenance is marked complete, so that a failure stops the rollout to other nodes. */
export const runVerification = onlyIf(
    ifConfigured("verify"),
    loggedStage(VERIFY_STAGE, maintenanceTimeout, bodyOf("verify", VERIFY_STAGE)),
);

function commandsOf({ inputs }: HostContext, listName: CommandListName): readonly string[] {
    return inputs.maintenance?.[listName] ?? [];
}

function bodyOf(listName: CommandListName, stage: string) {
    const errorContext = { stage, commandsInput: `maintenance.${listName}`, timeoutInput: "maintenance.timeout" };
    return (machine: HostContext, deadline: Deadline): Promise<string> =>
        runCommands(machine, commandsOf(machine, listName), errorContext, deadline);
}

/** Waits for a command that may still be running from an abandoned maintenance. */
export const waitForCommands = stage(
    WAIT_STAGE,
    ({ timeouts }) => timeouts.hook,
    async ({ target }: HostContext, deadline: Deadline) => {
        // ":" is the shell's no-op. It runs only once the earlier command has finished.
        await runExclusively(target, ":", { stage: WAIT_STAGE, deadline });
    },
);
