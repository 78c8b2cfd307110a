import { NAME_PREFIX } from "./program";

/**
 * The three kinds of remote command line. They use only syntax that sh, bash, csh and fish parse alike; all other data is sent on
 * standard input.
 *
 * - `program` runs a script, if its first line arrives intact.
 * - `send` prints a `ready` line, followed by a file's content.
 * - `take` prints a `ready` line, then writes its input to an existing file.
 *
 * An earlier script creates the file for `take`, so the command fails on a different machine. sudo runs with `-n`, or with `-S -p
 * <prompt>` if a password is known, and always in the C locale, because its messages are parsed.
 */

export type RemoteTask = { readonly kind: "program" } | { readonly kind: "send" | "take"; readonly path: string };

export type RootAccess = "root" | "sudo" | "sudo-with-password";

export interface CommandLine {
    readonly line: string;
    /** The line that the task prints on stdout when it starts. Undefined if there is none to wait for. */
    readonly ready: string | undefined;
    /** sudo's password prompt on stderr. The password must not be sent in response to anything else. */
    readonly prompt: string | undefined;
}

/** Paths that need no escaping inside a single-quoted command, in any shell. */
const PLAIN_PATH = /^\/[A-Za-z0-9/._+@%=-]*$/;

/** The exit code if the script's first line is missing, because something else has consumed standard input. */
export const STDIN_CONSUMED_EXIT_CODE = 93;

/**
 * A login shell's startup files may consume part of standard input, and a partial script could do anything. So the script runs only if
 * its first line arrives. `read` consumes no more than that line.
 */
const PROGRAM = `read -r first; case "$first" in "${NAME_PREFIX}"*) exec sh -s ;; esac; exit ${STDIN_CONSUMED_EXIT_CODE}`;

const SUDO = "env LC_ALL=C sudo";

export function isPlainPath(path: string): boolean {
    return PLAIN_PATH.test(path);
}

/** `nonce`: alphanumeric and unique per command, so that a login banner cannot be mistaken for the command's output. */
export function commandFor(task: RemoteTask, access: RootAccess, nonce: string): CommandLine {
    if (task.kind === "program" && access !== "sudo-with-password") {
        const shell = `sh -c '${PROGRAM}'`;
        return { line: access === "root" ? shell : `${SUDO} -n ${shell}`, ready: undefined, prompt: undefined };
    }
    const ready = `pulumi-mke-ready-${nonce}`;
    const shell = `sh -c 'echo ${ready}; ${innerCommand(task)}'`;
    if (access === "root") return { line: shell, ready, prompt: undefined };
    if (access === "sudo") return { line: `${SUDO} -n ${shell}`, ready, prompt: undefined };
    const prompt = `pulumi-mke-password-${nonce}`;
    return { line: `${SUDO} -S -p ${prompt} ${shell}`, ready, prompt };
}

function innerCommand(task: RemoteTask): string {
    if (task.kind === "program") return "exec sh -s";
    const { kind, path } = task;
    if (!isPlainPath(path)) throw new Error(`a path in a command line must not contain special characters: ${path}`);
    return kind === "send" ? `exec cat ${path}` : `test -f ${path} && exec cat >${path}`;
}
