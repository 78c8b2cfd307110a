/** Dispatches each of the provider's host scripts to the function that simulates it. */
import type { ScriptName } from "../../../../provider/adapters/host/script-protocol";
import type { SimHost } from "../model/host";
import type { DecodedScript } from "../servers/command-decoder";
import { FILE_SCRIPTS } from "./files";
import { checkMachineIdentity, GUARD_VARIABLES } from "./guard";
import { joinLines, ScriptArguments, ScriptFailure, type ScriptHandler, type ScriptOutput } from "./handler";
import { K0S_SCRIPTS } from "./k0s";
import { MANAGED_FILE_SCRIPTS } from "./managed-files";
import { checkReset } from "./preserve";
import { probe } from "./probe";
import { fence, restore } from "./restore";
import { SERVICE_SCRIPTS } from "./service";
import { VOLUME_COPY_SCRIPTS } from "./volume-copy";
import { VOLUME_SCRIPTS } from "./volumes";

const HANDLERS: Readonly<Record<ScriptName, ScriptHandler>> = {
    ...FILE_SCRIPTS,
    ...K0S_SCRIPTS,
    ...MANAGED_FILE_SCRIPTS,
    ...SERVICE_SCRIPTS,
    ...VOLUME_COPY_SCRIPTS,
    ...VOLUME_SCRIPTS,
    "check-reset": checkReset,
    probe,
    restore,
    fence,
};

/** The event log omits variables with secrets or bulk data, and those that every mutating script has. */
const UNLOGGED_VARIABLES = new Set(["CONTENT", "URL", ...GUARD_VARIABLES]);

/** Applies a script's effect to the simulated host. An unknown script is logged as an invariant violation. */
export async function runScript(host: SimHost, script: DecodedScript): Promise<ScriptOutput> {
    const { name, values } = script;
    const { events } = host.world;
    if (!Object.hasOwn(HANDLERS, name)) {
        const message = `the simulation does not know the script ${name}`;
        events.add("problem", message, { host: host.name });
        return failure(127, message);
    }
    const refusal = checkMachineIdentity(host, script);
    if (refusal !== undefined) {
        events.add("refused", name, { host: host.name });
        return refusal;
    }
    events.beforeScript?.();
    const loggedValues = Object.entries(values).filter(([key]) => !UNLOGGED_VARIABLES.has(key));
    events.add("program", name, { host: host.name, values: Object.fromEntries(loggedValues) });
    const injectedError = host.failingScripts.get(name);
    if (injectedError !== undefined) return failure(1, injectedError);
    try {
        const handler = HANDLERS[name as ScriptName];
        const stdout =
            (await host.world.runAtomically(() => handler(host, new ScriptArguments(values, script.body)))) ?? "";
        return { exitCode: 0, stdout: typeof stdout === "string" ? stdout : joinLines(stdout), stderr: "" };
    } catch (error) {
        if (error instanceof ScriptFailure) return failure(error.exitCode, error.message);
        events.add("problem", `the simulated ${name} failed: ${(error as Error).stack}`, { host: host.name });
        return failure(126, (error as Error).message);
    }
}

function failure(exitCode: number, message: string): ScriptOutput {
    return { exitCode, stdout: "", stderr: `${message}\n` };
}
