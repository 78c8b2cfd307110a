import type { Deadline } from "../../basics/deadline";
import { runExclusively, runCommands } from "../hooks";
import type { Machine } from "../operation";
import { type Limit, milestone, onlyIf, stage } from "../stage";

const RUNNING = "running the maintenance commands";
const WAITING = "waiting for earlier commands";
const VERIFYING = "verifying the maintenance";

type List = "commands" | "verify";

const limit: Limit = ({ maintenance }) => maintenance.timeout;
const has = (list: List) => (machine: Machine) => commandsOf(machine, list).length > 0;

export const runMaintenanceCommands = onlyIf(
    has("commands"),
    milestone(RUNNING, limit, (machine: Machine, deadline: Deadline) => run(machine, "commands", RUNNING, deadline)),
);

/** Runs before the maintenance is marked complete, so that a failure stops the rollout to other nodes. */
export const runVerification = onlyIf(
    has("verify"),
    milestone(VERIFYING, limit, (machine: Machine, deadline: Deadline) => run(machine, "verify", VERIFYING, deadline)),
);

function commandsOf({ inputs }: Machine, list: List): readonly string[] {
    return inputs.maintenance?.[list] ?? [];
}

function run(machine: Machine, list: List, stage: string, deadline: Deadline): Promise<string> {
    const described = { stage, input: `maintenance.${list}`, limit: "maintenance.timeout" };
    return runCommands(machine, commandsOf(machine, list), described, deadline);
}

/** Waits for a command that may still be running from an abandoned maintenance. */
export const waitForCommands = stage(
    WAITING,
    ({ timeouts }) => timeouts.hook,
    async ({ target }: Machine, deadline: Deadline) => {
        // ":" is the shell's no-op. It runs only once the earlier command has finished.
        await runExclusively(target, ":", { stage: WAITING, deadline });
    },
);
