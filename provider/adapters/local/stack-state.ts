import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { engineAddress } from "../../basics/engine";
import { asString, objectOrEmpty } from "../../model/raw-object";
import { parseStackExport, type StackState, type UnreadableState } from "../../model/program/stack-state";
import { readEngineDirectory } from "./engine-arguments";

const EXPORT_TIMEOUT_SECONDS = 30;
/** Must stay below the longest string of Node.js, just under 512 MiB: beyond it, `execFile` crashes the process. */
export const MAX_STATE_MIB = 500;

/** Exports `stack`, or else the selected one. Secrets stay encrypted. Undefined if Pulumi did not start this process. */
export async function exportStack(stack: string | undefined): Promise<StackState | UnreadableState | undefined> {
    if (engineAddress(process.argv) === undefined) return undefined;
    const args = ["stack", "export", "--non-interactive", ...(stack === undefined ? [] : [`--stack=${stack}`])];
    const env = { ...process.env, PULUMI_SKIP_UPDATE_CHECK: "true" };
    // The directory selects the backend, and Pulumi starts the provider in another one if the project has a `main`.
    const cwd = readEngineDirectory() ?? process.cwd();
    const options = { cwd, env, timeout: EXPORT_TIMEOUT_SECONDS * 1000, maxBuffer: MAX_STATE_MIB * 2 ** 20 };
    try {
        return parseStackExport((await promisify(execFile)("pulumi", args, options)).stdout);
    } catch (error) {
        return { unreadable: describeExportFailure(error) };
    }
}

export function describeExportFailure(error: unknown): string {
    const { code, killed, stderr } = objectOrEmpty(Object.assign({}, error));
    if (code === "ENOENT") return "`pulumi` is not on PATH";
    if (code === "ERR_CHILD_PROCESS_STDIO_MAXBUFFER") return `it is larger than ${MAX_STATE_MIB} MiB`;
    if (killed === true) return `\`pulumi stack export\` did not finish within ${EXPORT_TIMEOUT_SECONDS} s`;
    // A backend's URL may contain credentials.
    const line = /^error: (.*)/m.exec(asString(stderr) ?? "")?.[1]?.replace(/:\/\/\S+/g, "://…");
    return `\`pulumi stack export\` failed: ${line ?? String(code)}`;
}
