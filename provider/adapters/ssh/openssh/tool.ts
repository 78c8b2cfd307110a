import { execFile } from "node:child_process";
import { type Deadline, timerDelay } from "../../../basics/deadline";
import { ConnectionError, InputError } from "../../../basics/errors";

const STAGE = "reading the OpenSSH configuration";

export interface ToolResult {
    readonly exitCode: number;
    readonly stdout: string;
    readonly stderr: string;
}

/**
 * A fault on the local machine. It is not a ConnectionError, because it must not make the host count as unreachable.
 */
export function configError(host: string, what: string, advice: string): InputError {
    return new InputError({ stage: STAGE, host, what, advice });
}

/** Runs a local OpenSSH tool, without a shell. `host` is for error messages. */
export function runTool(
    tool: "ssh" | "ssh-keygen",
    args: readonly string[],
    host: string,
    deadline: Deadline,
): Promise<ToolResult> {
    return new Promise((resolve, reject) => {
        const timeout = Math.max(1, Math.ceil(timerDelay(deadline)));
        const child = execFile(tool, args, { timeout }, (error, stdout, stderr) => {
            const exitCode = error === null ? 0 : error.code;
            if (typeof exitCode === "number") return resolve({ exitCode, stdout, stderr });
            if (error?.killed === true) {
                const what = `\`${tool}\` timed out${deadline.input === undefined ? "" : ` (${deadline.input})`}`;
                return reject(new ConnectionError({ stage: STAGE, host, what }));
            }
            const advice =
                "`connection.openSsh` requires the OpenSSH client in the PATH of the machine that runs Pulumi.";
            reject(configError(host, `cannot run \`${tool}\` (${exitCode ?? error?.signal})`, advice));
        });
        child.stdin?.end();
    });
}

/** The last lines of a tool's diagnostics, joined into one. */
export function summarizeStderr(stderr: string): string {
    return stderr
        .trim()
        .split(/\s*\n\s*/)
        .slice(-4)
        .join("; ");
}
