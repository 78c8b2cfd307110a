/** The types shared by the functions that simulate the provider's host scripts. */
import type { ScriptName } from "../../../../provider/adapters/host/script-protocol";
import type { SimHost } from "../model/host";

export interface ScriptOutput {
    readonly exitCode: number;
    readonly stdout: string;
    readonly stderr: string;
}

/** A script's standard output: the exact text, a list of lines that each get a newline, or nothing. */
type Stdout = string | readonly string[] | undefined;

/** Simulates one script of `provider/adapters/host/scripts`. The header of each real script describes its contract. */
export type ScriptHandler = (host: SimHost, args: ScriptArguments) => Stdout | Promise<Stdout>;
export type ScriptHandlers = Partial<Record<ScriptName, ScriptHandler>>;

/** The shell variables that the provider passes to a script. */
export class ScriptArguments {
    constructor(
        readonly all: Readonly<Record<string, string>>,
        /** The script's text, which differs between releases. */
        readonly body = "",
    ) {}

    /** Throws if the variable is missing, because that is a bug in the simulation or the provider. */
    get(name: string): string {
        const value = this.all[name];
        if (value === undefined) throw new Error(`the script needs the variable ${name}`);
        return value;
    }

    /** Returns the variable's non-empty lines. */
    lines(name: string): string[] {
        return this.get(name).split("\n").filter(Boolean);
    }
}

/** Makes the script exit with this code and print the message on stderr. */
export class ScriptFailure extends Error {
    constructor(
        message: string,
        readonly exitCode = 1,
    ) {
        super(message);
    }
}

export function joinLines(lines: readonly string[]): string {
    return lines.map((line) => `${line}\n`).join("");
}
