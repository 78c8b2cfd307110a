/**
 * Simulates the identity check that precedes each mutating script, in case the host's address now leads to another
 * machine or node. The check compares the machine ID, and the token in the marker: the file on the host in which the
 * provider records which node the host is. This token is unrelated to k0s's join tokens.
 */
import { isReadOnlyScript, type ScriptName } from "../../../../provider/adapters/host/script-protocol";
import type { SimHost } from "../model/host";
import type { DecodedScript } from "../servers/command-decoder";
import type { ScriptOutput } from "./handler";

/**
 * The variables of `on_machine` in `provider/adapters/host/scripts/prelude.sh`: the marker's path, the expected machine
 * ID, and one line `=<token>` for each accepted token. An empty ID or token list is not compared.
 */
const GUARD_VARIABLES = ["ON_MARKER", "ON_MACHINE", "ON_TOKENS"] as const;
const REFUSED_EXIT_CODE = 86;

/** Simulates `on_machine`. Returns the refusal, or undefined if the script may run on this host. */
export function checkMachineIdentity(host: SimHost, { values }: DecodedScript): ScriptOutput | undefined {
    const { ON_MARKER: marker, ON_MACHINE: machineId = "", ON_TOKENS: tokens = "" } = values;
    if (marker === undefined) return undefined;
    const token = tokenIn(host.files.text(marker) ?? "");
    const isMachine = machineId === "" || machineId === host.machineId;
    if (isMachine && (tokens === "" || tokens.split("\n").includes(`=${token}`))) return undefined;
    return { exitCode: REFUSED_EXIT_CODE, stdout: `another-machine\t${host.machineId}\t${token}\n`, stderr: "" };
}

/** Returns true for a mutating script that has no identity check. */
export function isUnguarded({ name, values }: DecodedScript): boolean {
    return !isReadOnlyScript(name as ScriptName) && values["ON_MARKER"] === undefined;
}

/** Returns the script's variables without those of the identity check. */
export function withoutGuardVariables(values: DecodedScript["values"]): [string, string][] {
    return Object.entries(values).filter(([key]) => !(GUARD_VARIABLES as readonly string[]).includes(key));
}

function tokenIn(text: string): string {
    return /"token"\s*:\s*"(?<token>[^"]*)"/.exec(text)?.groups?.["token"] ?? "";
}
