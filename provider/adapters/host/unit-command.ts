/**
 * Splits a service's command line into its arguments. Accepts both formats that k0s writes. systemd's `ExecStart=` uses
 * double quotes, writes a space in the path as `\x20`, and doubles `%` and `$`. OpenRC's `command` and `command_args`
 * use single quotes.
 */
export function splitCommandLine(line: string): string[] {
    const args: string[] = [];
    let currentArg: string | undefined;
    let openQuote: string | undefined;
    for (let index = 0; index < line.length; index += 1) {
        const char = line.charAt(index);
        if (char === "\\" && openQuote !== "'" && index + 1 < line.length) {
            const [, hex] = /^x([0-9a-fA-F]{2})/.exec(line.slice(index + 1)) ?? [];
            currentArg = (currentArg ?? "") + (hex === undefined ? line.charAt(index + 1) : charFromHex(hex));
            index += hex === undefined ? 1 : 3;
        } else if (openQuote !== "'" && /^(%%|\$\$)$/.test(line.slice(index, index + 2))) {
            currentArg = (currentArg ?? "") + char;
            index += 1;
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

/** Removes the escapes of a double-quoted shell string, such as OpenRC's `command_args`. */
export function unescapeDoubleQuoted(text: string): string {
    return text.replace(/\\([\\"$`])/g, "$1");
}

/** systemd allows `-`, `@`, `:`, `+` and `!` before the program. */
function stripExecPrefix(binary: string): string {
    return binary.replace(/^[-@:+!]+(?=\/)/, "");
}

function charFromHex(hex: string): string {
    return String.fromCharCode(parseInt(hex, 16));
}
