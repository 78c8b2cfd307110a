/**
 * Builds the command lines that run a script or transfer a file as root over SSH. sshd passes a command line to the
 * user's login shell, so the lines use only syntax that sh, bash, csh and fish parse alike. Scripts, uploads and the
 * sudo password are sent on standard input.
 */
import { SCRIPT_HEADER_PREFIX } from "./script-protocol";

/**
 * What the host does:
 * - `program`: runs the shell script that arrives on standard input.
 * - `stream`: runs the script on the first line of standard input, and leaves the rest to that script.
 * - `send` (a download): prints the file at `path`.
 * - `take` (an upload): writes standard input to the file at `path`. An earlier script must have created the file. If a
 *   different machine has taken over the address since then, the file is missing and the upload fails.
 */
export type RemoteTask =
    | { readonly kind: "program" }
    | { readonly kind: "stream" }
    | { readonly kind: "send" | "take"; readonly path: string };

export type RootAccess = "root" | "sudo" | "sudo-with-password";

export interface CommandLine {
    readonly line: string;
    /**
     * The command prints this line on stdout once it runs as root. The caller waits for the line before transferring a
     * script or file, so that sudo cannot read that data as a password. Undefined if the caller need not wait.
     */
    readonly readyLine: string | undefined;
    /** sudo's password prompt on stderr. The password must not be sent in response to anything else. */
    readonly sudoPrompt: string | undefined;
}

/** Paths that need no escaping inside a single-quoted command, in any shell. */
const SHELL_SAFE_PATH = /^\/[A-Za-z0-9/._+@%=-]*$/;

/** The exit code if the script's first line is missing, because something else has consumed standard input. */
export const STDIN_CONSUMED_EXIT_CODE = 93;

/**
 * A login shell's startup files may consume part of standard input, and a partial script could do anything. So the
 * script runs only if its first line arrives. `read` consumes no more than that line.
 */
const RUN_SCRIPT_COMMAND = `read -r first; case "$first" in "${SCRIPT_HEADER_PREFIX}"*) exec sh -s ;; esac; exit ${STDIN_CONSUMED_EXIT_CODE}`;

/** sudo runs in the C locale, because its messages are parsed. */
const SUDO = "env LC_ALL=C sudo";

export function isShellSafePath(path: string): boolean {
    return SHELL_SAFE_PATH.test(path);
}

/** `nonce`: alphanumeric and unique per command, so that a login banner cannot be mistaken for the command's output. */
export function buildCommandLine(task: RemoteTask, access: RootAccess, nonce: string): CommandLine {
    if (task.kind === "program" && access !== "sudo-with-password") {
        const shell = `sh -c '${RUN_SCRIPT_COMMAND}'`;
        return { line: access === "root" ? shell : `${SUDO} -n ${shell}`, readyLine: undefined, sudoPrompt: undefined };
    }
    const readyLine = `pulumi-mke-ready-${nonce}`;
    const shell = `sh -c 'echo ${readyLine}; ${innerCommand(task)}'`;
    if (access === "root") return { line: shell, readyLine, sudoPrompt: undefined };
    if (access === "sudo") return { line: `${SUDO} -n ${shell}`, readyLine, sudoPrompt: undefined };
    const sudoPrompt = `pulumi-mke-password-${nonce}`;
    return { line: `${SUDO} -S -p ${sudoPrompt} ${shell}`, readyLine, sudoPrompt };
}

function innerCommand(task: RemoteTask): string {
    if (task.kind === "program") return "exec sh -s";
    if (task.kind === "stream") return 'read -r line && script=$(printf %s "$line" | base64 -d) && eval "$script"';
    const { kind, path } = task;
    if (kind === "send" && !isShellSafePath(path))
        return `exec cat -- "$(printf %s ${Buffer.from(path).toString("base64")} | base64 -d)"`;
    if (!isShellSafePath(path))
        throw new Error(`a path in a command line must not contain special characters: ${path}`);
    return kind === "send" ? `exec cat ${path}` : `test -f ${path} && exec cat >${path}`;
}
