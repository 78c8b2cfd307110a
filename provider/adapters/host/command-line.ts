import { NAME_PREFIX } from "./program";

/**
 * The command lines a host sees. They hold plain words only, so that sh, bash, csh and fish as login shells read them
 * alike; all else travels on standard input. Other than programs there are two: one sends a file's content, one takes it.
 *
 *     [sudo -n] sh -c 'read -r first; case …'                     a program, where its first line arrives
 *     [sudo -n] sh -c 'echo <ready>; exec cat <path>'             a file's content follows the line <ready>
 *     [sudo -n] sh -c 'echo <ready>; test -f <path> && exec cat ><path>'
 *                                                                 takes a file's content once it has said <ready>; the file
 *                                                                 was begun by a program, so there is none on another machine
 *     sudo -S -p <prompt> sh -c 'echo <ready>; exec …'            any of these, where a sudo password is known
 *
 * sudo speaks English in all of them, because its words are read.
 */

export type RemoteTask = { readonly kind: "program" } | { readonly kind: "send" | "take"; readonly path: string };

export type RootAccess = "root" | "sudo" | "sudo-with-password";

export interface CommandLine {
    readonly line: string;
    /** Printed on stdout, as a line, when the task starts. undefined: it starts at once. */
    readonly ready: string | undefined;
    /** Printed on stderr when sudo wants its password. Nothing else may be answered to. */
    readonly prompt: string | undefined;
}

/** Safe to stand unquoted inside single quotes in every shell. */
const PLAIN_PATH = /^\/[A-Za-z0-9/._+@%=-]*$/;

/** Exit code of a command that did not find its program's first line on standard input: something had read it before. */
export const INPUT_TAKEN = 93;

/**
 * Start files of a login shell may read standard input too. What they leave of a program is run only where that is all of it: half
 * a program would do anything. `read` takes no more than the line.
 */
const PROGRAM = `read -r first; case "$first" in "${NAME_PREFIX}"*) exec sh -s ;; esac; exit ${INPUT_TAKEN}`;

const SUDO = "env LC_ALL=C sudo";

export function isPlainPath(path: string): boolean {
    return PLAIN_PATH.test(path);
}

/** `nonce`: letters and digits, new for each command, so that no banner can be taken for an answer. */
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
