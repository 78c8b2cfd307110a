import { splitCommandLine, unescaped } from "../host/unit-command";
import { shellQuote } from "../../basics/shell";
import type { NodeKind } from "../../model/inputs";

export type Init = "systemd" | "openrc";

/** Where `k0s install` writes the definition of a service, according to the source of k0s 1.36.3. */
export function unitPath(init: Init, role: NodeKind): string {
    return init === "systemd" ? `/etc/systemd/system/k0s${role}.service` : `/etc/init.d/k0s${role}`;
}

/** Matches the lines that hold the service's command: systemd's `ExecStart=` and OpenRC's `command_args="…"`. */
const COMMANDS: Readonly<Record<Init, RegExp>> = {
    systemd: /^(?<before>ExecStart=)(?<command>[^\n]*\S)(?<after>[ \t]*)$/gm,
    openrc: /^(?<before>command_args=")(?<command>[^\n]*)(?<after>"[ \t]*)$/gm,
};

/**
 * The service's arguments, without the binary. Undefined unless the file has exactly one single-line command. Unlike the host probe,
 * this does not redact secrets.
 */
export function argumentsIn(content: string, init: Init): string[] | undefined {
    const command = commandIn(content, init);
    if (command === undefined) return undefined;
    const args = splitAs(init, command);
    return init === "systemd" ? args.slice(1) : args;
}

/** Replaces the service's arguments. The rest of the file, and the quoting of unchanged arguments, are preserved. */
export function withArguments(content: string, init: Init, args: readonly string[]): string {
    const command = commandIn(content, init) ?? "";
    const spelled = wordsIn(command);
    const program = init === "systemd" ? spelled.slice(0, 1) : [];
    const known = new Map(spelled.slice(program.length).map((word) => [splitAs(init, word)[0] ?? "", word]));
    const words = [...program, ...args.map((arg) => known.get(arg) ?? QUOTES[init](arg))];
    // Use a callback, because `$` is special in a replacement string.
    return content.replace(COMMANDS[init], (_line, before: string, _command: string, after: string) => {
        return `${before}${words.join(" ")}${after}`;
    });
}

/** Quotes an argument as `k0s install` does, and also escapes the init system's special characters. */
const QUOTES: Readonly<Record<Init, (arg: string) => string>> = {
    systemd: (arg) =>
        arg
            .replace(/[\\"']/g, "\\$&")
            .replace(/[%$]/g, "$&$&")
            .replaceAll(" ", "\\x20")
            .replaceAll("\t", "\\x09"),
    openrc: (arg) => shellQuote(arg.replace(/[\\"$`]/g, "\\$&")),
};

function splitAs(init: Init, command: string): string[] {
    return splitCommandLine(init === "systemd" ? command : unescaped(command));
}

/** Escapes an argument so that systemd reads it literally. */
export function wordOfUnit(arg: string): string {
    return QUOTES.systemd(arg);
}

function commandIn(content: string, init: Init): string | undefined {
    const lines = [...content.matchAll(COMMANDS[init])];
    const command = lines[0]?.groups?.["command"];
    // A command with a line continuation cannot be replaced.
    return lines.length !== 1 || /(^|[^\\])(\\\\)*\\$/.test(command ?? "") ? undefined : command;
}

/** Splits a command into words, keeping their quotes and escapes. */
function wordsIn(command: string): string[] {
    return command.match(/(?:\\.|"(?:\\.|[^"\\])*"|'[^']*'|[^\s"'\\])+/g) ?? [];
}
