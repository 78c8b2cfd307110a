/**
 * Splits a service's command line into its arguments. Accepts both formats that k0s writes. systemd's `ExecStart=` uses
 * double quotes, writes a space in the path as `\x20`, and doubles `%` and `$`. OpenRC's `command` and `command_args`
 * use single quotes.
 */
export function splitCommandLine(line: string): string[] {
    const args: string[] = [];
    // Undefined between arguments, as opposed to the empty argument `""`.
    let currentArg: string | undefined;
    let openQuote: string | undefined;
    for (let index = 0; index < line.length; index += 1) {
        const char = line.charAt(index);
        const escape = openQuote === "'" ? undefined : readEscapeAt(line, index);
        if (escape !== undefined) {
            currentArg = (currentArg ?? "") + escape.char;
            index += escape.length - 1;
        } else if (openQuote !== undefined) {
            if (char === openQuote) openQuote = undefined;
            else currentArg = (currentArg ?? "") + char;
        } else if (char === '"' || char === "'") {
            openQuote = char;
            currentArg ??= "";
        } else if (/\s/.test(char)) {
            if (currentArg !== undefined) args.push(currentArg);
            currentArg = undefined;
        } else {
            currentArg = (currentArg ?? "") + char;
        }
    }
    if (currentArg !== undefined) args.push(currentArg);
    return args.map((arg, index) => (index === 0 ? stripExecPrefix(arg) : arg));
}

/** If an escape sequence such as `%%`, `\"` or `\x20` starts at `index`, returns its character and its length. */
function readEscapeAt(line: string, index: number): { readonly char: string; readonly length: number } | undefined {
    const char = line.charAt(index);
    const nextChar = line.charAt(index + 1);
    if ((char === "%" || char === "$") && nextChar === char) return { char, length: 2 };
    if (char !== "\\" || nextChar === "") return undefined;
    const hex = /^x([0-9a-fA-F]{2})/.exec(line.slice(index + 1))?.[1];
    if (hex === undefined) return { char: nextChar, length: 2 };
    return { char: String.fromCharCode(parseInt(hex, 16)), length: 4 };
}

/** Removes the escapes of a double-quoted shell string, such as OpenRC's `command_args`. */
export function unescapeDoubleQuoted(text: string): string {
    return text.replace(/\\([\\"$`])/g, "$1");
}

/** systemd allows `-`, `@`, `:`, `+` and `!` before the program. */
function stripExecPrefix(binary: string): string {
    return binary.replace(/^[-@:+!]+(?=\/)/, "");
}

/** What the probe prints in place of a secret in a command. */
export const REDACTED = "(cut)";

/** Splits a command from the probe. Turns `--token=(cut)` into `--token`, and drops an argument that starts with `(cut)`. */
export function parseRedactedCommand(line: string): string[] {
    return splitCommandLine(line).flatMap((arg) => {
        const name = arg.replace(/[= ]?\(cut\).*$/s, "");
        return name === "" && arg !== "" ? [] : [name];
    });
}
