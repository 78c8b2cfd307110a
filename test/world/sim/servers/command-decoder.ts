/**
 * Decodes the commands and scripts that the provider sends to a host (`adapters/host/command-line.ts`,
 * `script-protocol.ts`). The decoder is strict: it accepts only the exact format that the provider generates.
 */
import { buildCommandLine, type RemoteTask, type RootAccess } from "../../../../provider/adapters/host/command-line";
import { SCRIPT_HEADER_PREFIX, type ScriptVariables } from "../../../../provider/adapters/host/script-protocol";

export interface DecodedCommand {
    /** `program` and `stream` run a script from standard input, `send` prints a file, and `take` writes a file. */
    readonly task: RemoteTask;
    readonly access: RootAccess;
    /** The line that the command prints once it runs as root. */
    readonly ready: string | undefined;
    /** The password prompt that sudo is told to use. */
    readonly prompt: string | undefined;
}

/** Captures the sudo variant, the password prompt, the ready line with its nonce, and the task's shell command. */
const COMMAND_LINE =
    /^(?:env LC_ALL=C (?:(sudo -n)|sudo -S -p (\S+)) )?sh -c '(?:echo (pulumi-mke-ready-(\S+)); )?([^']+)'$/;

/** Parses the output of `buildCommandLine`. Returns undefined for any other command. */
export function decodeCommand(line: string): DecodedCommand | undefined {
    const [, passwordlessSudo, prompt, ready, nonce = "", taskCommand] = COMMAND_LINE.exec(line) ?? [];
    if (taskCommand === undefined) return undefined;
    let access: RootAccess = "root";
    if (passwordlessSudo !== undefined) access = "sudo";
    if (prompt !== undefined) access = "sudo-with-password";
    const encodedPath = /%s (\S*) \| base64 -d\)"$/.exec(taskCommand)?.[1];
    const path = /\/[\w/.+@%=-]*$/.exec(taskCommand)?.[0] ?? "/";
    const tasks: readonly RemoteTask[] = [
        { kind: "program" },
        { kind: "stream" },
        { kind: "send", path: encodedPath === undefined ? path : Buffer.from(encodedPath, "base64").toString() },
        { kind: "take", path },
    ];
    const task = tasks.find((candidate) => buildCommandLine(candidate, access, nonce).line === line);
    return task === undefined ? undefined : { task, access, ready, prompt };
}

export interface DecodedScript {
    readonly name: string;
    readonly values: ScriptVariables;
    readonly body?: string;
}

const END_OF_VALUES = "# end of values\n";
/** Matches `KEY='value'` and a newline. The shell writes a quote inside the value as `'\''`. */
const ASSIGNMENT = /^([A-Z][A-Z0-9_]*)=(?:'([^']*(?:'\\''[^']*)*)'\n)?/;

/** Parses the name and the variables from the output of `encodeScript`. Throws on any other text. */
export function decodeScript(text: string): DecodedScript {
    const headerEnd = text.indexOf("\n");
    if (headerEnd < 0 || !text.startsWith(SCRIPT_HEADER_PREFIX)) throw new Error("not a pulumi-mke program");
    const values: Record<string, string> = {};
    let unparsed = text.slice(headerEnd + 1);
    while (!unparsed.startsWith(END_OF_VALUES)) {
        const [assignment = "", key, quotedValue] = ASSIGNMENT.exec(unparsed) ?? [];
        if (key === undefined) throw new Error("a script's variables must be lines KEY='value'");
        if (quotedValue === undefined) throw new Error(`the value of ${key} is not quoted correctly`);
        values[key] = quotedValue.replaceAll("'\\''", "'");
        unparsed = unparsed.slice(assignment.length);
    }
    return { name: text.slice(SCRIPT_HEADER_PREFIX.length, headerEnd), values, body: unparsed };
}

/** Frames a script's output and exit code as the real shell wrapper does. */
export function encodeResult(exitCode: number, stdout: string | Buffer): Buffer {
    return Buffer.concat([
        Buffer.from("===== pulumi-mke begin\n"),
        Buffer.from(stdout),
        Buffer.from(`\n===== pulumi-mke end ${exitCode}\n`),
    ]);
}
