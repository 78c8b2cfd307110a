import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { engineAddress } from "../../basics/engine";
import { asString, objectOrEmpty } from "../../model/raw-object";
import { parseStackExport, type StackState, type UnreadableState } from "../../model/program/stack-state";

const EXPORT_TIMEOUT_SECONDS = 30;
const MAX_STATE_BYTES = 2 ** 29;

/** Runs the Pulumi CLI on PATH. Secrets stay encrypted. Undefined if Pulumi did not start this process. */
export async function exportStack(stack: string): Promise<StackState | UnreadableState | undefined> {
    if (engineAddress(process.argv) === undefined) return undefined;
    const args = ["stack", "export", "--non-interactive", `--stack=${stack}`];
    const env = { ...process.env, PULUMI_SKIP_UPDATE_CHECK: "true" };
    const options = { env, timeout: EXPORT_TIMEOUT_SECONDS * 1000, maxBuffer: MAX_STATE_BYTES };
    try {
        return parseStackExport((await promisify(execFile)("pulumi", args, options)).stdout);
    } catch (error) {
        return { unreadable: describeExportFailure(error) };
    }
}

export function describeExportFailure(error: unknown): string {
    const { code, killed, stderr } = objectOrEmpty(Object.assign({}, error));
    if (code === "ENOENT") return "`pulumi` is not on PATH";
    if (killed === true) return `\`pulumi stack export\` did not finish within ${EXPORT_TIMEOUT_SECONDS} s`;
    // A backend's URL may contain credentials.
    const line = /^error: (.*)/m.exec(asString(stderr) ?? "")?.[1]?.replace(/:\/\/\S+/g, "://…");
    return `\`pulumi stack export\` failed: ${line ?? String(code)}`;
}
