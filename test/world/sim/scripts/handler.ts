/** The types shared by the functions that simulate the provider's host scripts. */
import type { SimHost } from "../model/host";

export interface ScriptOutput {
    readonly exitCode: number;
    readonly stdout: string | Buffer;
    readonly stderr: string;
}

/** Simulates one script of `provider/adapters/host/scripts`, and returns the script's standard output. */
export type ScriptHandler = (host: SimHost, values: ScriptArguments) => string | Buffer | Promise<string | Buffer>;

/** The variables passed to a script. Reading a missing variable throws, because that is a bug in the simulation or the adapter. */
export class ScriptArguments {
    constructor(
        private readonly scriptName: string,
        readonly all: Readonly<Record<string, string>>,
    ) {}

    get(name: string): string {
        const value = this.all[name];
        if (value === undefined) throw new Error(`the script ${this.scriptName} needs ${name}`);
        return value;
    }

    lines(name: string): string[] {
        return this.get(name)
            .split("\n")
            .filter((line) => line !== "");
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
