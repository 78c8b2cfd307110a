/**
 * Decodes the commands and scripts that the provider sends to a host (`adapters/host/command-line.ts`,
 * `script-protocol.ts`). The decoder is strict: it accepts only the exact format that the provider generates.
 */
import { buildCommandLine, type RemoteTask, type RootAccess } from "../../../../provider/adapters/host/command-line";
import { SCRIPT_HEADER_PREFIX, type ScriptVariables } from "../../../../provider/adapters/host/script-protocol";

export interface DecodedCommand {
    /** `program` runs a script from standard input, `send` prints a file, and `take` writes a file. */
    readonly task: RemoteTask;
    readonly access: RootAccess;
    /** The line that the command prints once it runs as root. */
    readonly ready: string | undefined;
    /** The password prompt that sudo is told to use. */
    readonly prompt: string | undefined;
}

const LINE = /^(?:env LC_ALL=C (?:(sudo -n)|sudo -S -p (\S+)) )?sh -c '(?:echo (pulumi-mke-ready-(\S+)); )?([^']+)'$/;

/** Parses the output of `buildCommandLine`. Returns undefined for any other command. */
export function decodeCommand(line: string): DecodedCommand | undefined {
    const parts = LINE.exec(line);
    if (parts === null) return undefined;
    const [, sudo, prompt, ready, nonce = "", inner = ""] = parts;
    const access = prompt !== undefined ? "sudo-with-password" : sudo !== undefined ? "sudo" : "root";
    const path = /(\/\S*)$/.exec(inner)?.[1] ?? "/";
    const tasks: readonly RemoteTask[] = [{ kind: "program" }, { kind: "send", path }, { kind: "take", path }];
    const task = tasks.find((candidate) => buildCommandLine(candidate, access, nonce).line === line);
    return task === undefined ? undefined : { task, access, ready, prompt };
}

export interface DecodedScript {
    readonly name: string;
    readonly values: ScriptVariables;
    /** The text after the variables, including the result framing. */
    readonly body: string;
}

const END_OF_VALUES = "# end of values\n";
const KEY = /^[A-Z][A-Z0-9_]*$/;

/** Parses the output of `encodeScript`. Throws on any other text. */
export function decodeScript(text: string): DecodedScript {
    const firstEnd = text.indexOf("\n");
    if (firstEnd < 0 || !text.startsWith(SCRIPT_HEADER_PREFIX)) throw new Error("not a pulumi-mke program");
    const values: Record<string, string> = {};
    let offset = firstEnd + 1;
    while (!text.startsWith(END_OF_VALUES, offset)) {
        const { key, value, next } = readAssignment(text, offset);
        values[key] = value;
        offset = next;
    }
    return {
        name: text.slice(SCRIPT_HEADER_PREFIX.length, firstEnd),
        values,
        body: text.slice(offset + END_OF_VALUES.length),
    };
}

/** Frames a script's output and exit code as the real shell wrapper does. */
export function encodeResult(exitCode: number, stdout: string | Buffer): Buffer {
    return Buffer.concat([
        Buffer.from("===== pulumi-mke begin\n"),
        Buffer.from(stdout),
        Buffer.from(`\n===== pulumi-mke end ${exitCode}\n`),
    ]);
}

function readAssignment(text: string, start: number): { key: string; value: string; next: number } {
    const equals = text.indexOf("='", start);
    const key = text.slice(start, Math.max(start, equals));
    if (!KEY.test(key)) throw new Error("a program's values must be lines KEY='value'");
    let value = "";
    let offset = equals + 2;
    for (;;) {
        const quote = text.indexOf("'", offset);
        if (quote < 0) throw new Error(`the value of ${key} does not end`);
        value += text.slice(offset, quote);
        if (text.startsWith("'\\''", quote)) {
            value += "'";
            offset = quote + 4;
        } else if (text[quote + 1] === "\n") {
            return { key, value, next: quote + 2 };
        } else {
            throw new Error(`the value of ${key} is not quoted as it should be`);
        }
    }
}
