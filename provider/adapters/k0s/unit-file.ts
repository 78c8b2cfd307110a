import { splitCommandLine, unescapeDoubleQuoted } from "../host/unit-command";
import { shellQuote } from "../../basics/shell";
import type { NodeKind } from "../../model/inputs";

export type InitSystem = "systemd" | "openrc";

/** Where `k0s install` writes the definition of a service, according to the source of k0s 1.36.3. */
export function unitPath(init: InitSystem, role: NodeKind): string {
    return init === "systemd" ? `/etc/systemd/system/k0s${role}.service` : `/etc/init.d/k0s${role}`;
}

/** Matches the lines that hold the service's command: systemd's `ExecStart=` and OpenRC's `command_args="…"`. */
const COMMAND_PATTERNS: Readonly<Record<InitSystem, RegExp>> = {
    systemd: /^(?<before>ExecStart=)(?<command>[^\n]*\S)(?<after>[ \t]*)$/gm,
    openrc: /^(?<before>command_args=")(?<command>[^\n]*)(?<after>"[ \t]*)$/gm,
};

/**
 * The service's arguments, without the binary. Undefined unless the file has exactly one single-line command. Unlike
 * the host probe, this does not redact secrets.
 */
export function parseServiceArgs(content: string, init: InitSystem): string[] | undefined {
    const command = findCommand(content, init);
    if (command === undefined) return undefined;
    const args = parseCommand(init, command);
    return init === "systemd" ? args.slice(1) : args;
}

/**
 * Why an edit of the file's arguments would be unsafe or have no effect. `effectiveArgs` is the service's command as
 * the probe reports it.
 */
export function findUneditableReason(
    content: string,
    init: InitSystem,
    kind: NodeKind,
    [, ...effectiveArgs]: readonly string[],
): string | undefined {
    const args = parseServiceArgs(content, init) ?? [];
    // `k0s install` writes all flags as `--name=value`. Other forms could be misparsed.
    if (args[0] !== kind || !args.slice(1).every((flag) => flag.startsWith("--")))
        return "is not in the format that `k0s install` writes";
    // A drop-in may override the command. Compare by prefix, because the probe truncates a flag that contains a secret.
    const isEffective =
        args.length === effectiveArgs.length && args.every((arg, index) => arg.startsWith(effectiveArgs[index] ?? " "));
    return isEffective ? undefined : `does not contain the command that k0s${kind} is started with`;
}

/** Whether the file sets the variable, as `k0s install --env` does. */
export function setsVariable(content: string, name: string, value: string): boolean {
    return listAssignments(content).findLast((assignment) => assignment.startsWith(`${name}=`)) === `${name}=${value}`;
}

export function listVariableNames(content: string): string[] {
    return listAssignments(content).flatMap((assignment) => /^[A-Za-z_]\w*(?==)/.exec(assignment)?.[0] ?? []);
}

function listAssignments(content: string): string[] {
    const lines = content.replaceAll("\\\n", " ").matchAll(/^(?:Environment=|export )(.*)$/gm);
    return [...lines].flatMap(([, line = ""]) => splitCommandLine(line));
}

/** Whether a systemd drop-in sets anything besides variables and the command. */
export function hasOtherDirectives(content: string): boolean {
    return /^[ \t]*(?!Environment=|ExecStart=)[A-Za-z]+[ \t]*=/m.test(content.replaceAll("\\\n", " "));
}

/** Replaces the service's arguments. The rest of the file, and the quoting of unchanged arguments, are preserved. */
export function replaceServiceArgs(content: string, init: InitSystem, args: readonly string[]): string {
    const command = findCommand(content, init) ?? "";
    const rawWords = splitRawWords(command);
    const binary = init === "systemd" ? rawWords.slice(0, 1) : [];
    const rawWordByArg = new Map(
        rawWords.slice(binary.length).map((word) => [parseCommand(init, word)[0] ?? "", word]),
    );
    const newWords = [...binary, ...args.map((arg) => rawWordByArg.get(arg) ?? ARG_QUOTERS[init](arg))];
    // Use a callback, because `$` is special in a replacement string.
    return content.replace(COMMAND_PATTERNS[init], (_line, before: string, _command: string, after: string) => {
        return `${before}${newWords.join(" ")}${after}`;
    });
}

/** Quotes an argument as `k0s install` does, and also escapes the init system's special characters. */
const ARG_QUOTERS: Readonly<Record<InitSystem, (arg: string) => string>> = {
    systemd: (arg) =>
        arg
            .replace(/[\\"']/g, "\\$&")
            .replace(/[%$]/g, "$&$&")
            .replaceAll(" ", "\\x20")
            .replaceAll("\t", "\\x09"),
    openrc: (arg) => shellQuote(arg.replace(/[\\"$`]/g, "\\$&")),
};

function parseCommand(init: InitSystem, command: string): string[] {
    return splitCommandLine(init === "systemd" ? command : unescapeDoubleQuoted(command));
}

/** Escapes an argument so that systemd reads it literally. */
export function escapeSystemdArg(arg: string): string {
    return ARG_QUOTERS.systemd(arg);
}

function findCommand(content: string, init: InitSystem): string | undefined {
    const lines = [...content.matchAll(COMMAND_PATTERNS[init])];
    if (lines.length !== 1) return undefined;
    const command = lines[0]?.groups?.["command"];
    // A command with a line continuation (an odd number of trailing backslashes) cannot be replaced.
    const hasLineContinuation = /(^|[^\\])(\\\\)*\\$/.test(command ?? "");
    return hasLineContinuation ? undefined : command;
}

/** Splits a command into words, keeping their quotes and escapes. */
function splitRawWords(command: string): string[] {
    return command.match(/(?:\\.|"(?:\\.|[^"\\])*"|'[^']*'|[^\s"'\\])+/g) ?? [];
}
