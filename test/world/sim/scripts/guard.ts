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
export const GUARD_VARIABLES = ["ON_MARKER", "ON_MACHINE", "ON_TOKENS"];
const REFUSED_EXIT_CODE = 86;

/** Simulates `on_machine`. Returns the refusal, or undefined if the script may run on this host. */
export function checkMachineIdentity(host: SimHost, { values }: DecodedScript): ScriptOutput | undefined {
    const { ON_MARKER: markerPath, ON_MACHINE: machineId = "", ON_TOKENS: tokens = "" } = values;
    if (markerPath === undefined) return undefined;
    const token = /"token"\s*:\s*"([^"]*)"/.exec(host.files.text(markerPath) ?? "")?.[1] ?? "";
    const isExpectedMachine = machineId === "" || machineId === host.machineId;
    const isExpectedNode = tokens === "" || tokens.split("\n").includes(`=${token}`);
    if (isExpectedMachine && isExpectedNode) return undefined;
    return { exitCode: REFUSED_EXIT_CODE, stdout: `another-machine\t${host.machineId}\t${token}\n`, stderr: "" };
}

/** Returns true for a mutating script that has no identity check. */
export function isUnguarded({ name, values }: DecodedScript): boolean {
    return !isReadOnlyScript(name as ScriptName) && values["ON_MARKER"] === undefined;
}
