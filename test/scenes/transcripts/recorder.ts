/** Runs Pulumi commands, and compares what they print with the text files in this folder. */
import assert from "node:assert/strict";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Engine } from "../../world/support/engine";
import { root } from "../../world/support/root";
import { TRANSCRIPTS } from "./files";

const RECORD_VARIABLE = "RECORD_TRANSCRIPTS";

/** What differs between runs, machines and versions. */
const VARIABLE_TEXT: readonly (readonly [RegExp, string])[] = [
    [/\b\d+\.\d s\b/g, "N s"],
    [/\b(for|since|ago|after) \d+ (s|min)\b(?! the)/g, "$1 N $2"],
    [/\b\d+ s earlier\b/g, "N s earlier"],
    [/\d{4}-\d\d-\d\dT[\d:.-]+Z/g, "TIME"],
    [/127\.0\.0\.1:\d+/g, "127.0.0.1:PORT"],
    [/SHA256:[\w+/]{43}/g, "SHA256:FINGERPRINT"],
    [/\b[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}\b/g, "UUID"],
    [/-[\da-z]{8,10}-[\da-z]{5}\b/g, "-HASH"],
    [/\b[\da-f]{13,16}\b/g, "ID"],
    [/\S*\/docs\//g, "docs/"],
];

export class Recorder {
    private readonly transcripts = new Map<string, string>();

    constructor(private readonly engine: Engine) {}

    /**
     * Starts the file `name`.txt. Returns a function that runs a command and appends its output. `isConcurrent`: several
     * nodes join or leave, in any order.
     */
    scene(
        name: string,
        situation: string,
        { isConcurrent = false } = {},
    ): (command: string, action: () => Promise<unknown>) => Promise<void> {
        this.transcripts.set(name, `# ${situation}\n`);
        return async (command, action) => {
            const start = this.engine.output.length;
            const error = await action().then(() => undefined, String);
            assert.match(error ?? "code: 0", /\bcode: -?\d+/, "the command did not run");
            const printed = this.diagnosticsOf(this.engine.output.slice(start).join(""));
            const blocks = isConcurrent ? printed.map(withoutOrderOfNodes) : printed;
            const diagnostics =
                error !== undefined && command.endsWith("pulumi preview") ? findingsOfFailedPreview(blocks) : blocks;
            // The code of a failure depends on the version of the CLI.
            const exit = `exit code: ${error === undefined ? "0" : "not 0"}`;
            this.transcripts.set(
                name,
                [this.transcripts.get(name), `$ ${command}`, ...diagnostics, exit, ""].join("\n"),
            );
        };
    }

    /** Compares all scenes with their files, or writes the files. */
    finish(): void {
        const pathOf = (name: string): string => join(root, TRANSCRIPTS, `${name}.txt`);
        if (process.env[RECORD_VARIABLE] === "1")
            for (const [name, text] of this.transcripts) writeFileSync(pathOf(name), text);
        const read = (path: string): string => readFileSync(path, "utf8");
        const recorded = [...this.transcripts.keys()].map(pathOf).filter(existsSync);
        assert.equal(
            [...this.transcripts.values()].join("\n"),
            recorded.map(read).join("\n"),
            `the output differs from ${TRANSCRIPTS}. If that is intended, run this test with ${RECORD_VARIABLE}=1`,
        );
    }

    /** The blocks of the section "Diagnostics", one for each resource. */
    private diagnosticsOf(output: string): string[] {
        const [, section = ""] = /^Diagnostics:\n((?:(?: .*)?\n)*)/m.exec(output) ?? [];
        const lines = section
            .split("\n")
            .map((line) => line.trimEnd())
            .filter((line) => line !== "");
        const text = lines.map(normalize).join("\n");
        return text
            .split(/\n(?= {2}\S)/)
            .filter((block) => block !== "")
            .map(withFailureLast)
            .sort();
    }
}

/** Pulumi prints its own messages and the provider's standard output in random order. */
function withFailureLast(block: string): string {
    return block.replace(/(\n {4}error: update failed)(\n.*)/s, "$2$1");
}

/** The summary after a controller's join or removal depends on how far the other nodes are. */
function withoutOrderOfNodes(block: string): string {
    return block.replace(
        /^( {4}\S+: cluster, N s earlier: serving, with) \d+ of \d+ (etcd voters healthy).*(\n {6}.*)+/gm,
        "$1 N of N $2; …\n      (the hosts that have joined, were erased and are still to leave)",
    );
}

function normalize(line: string): string {
    return VARIABLE_TEXT.reduce((text, [pattern, placeholder]) => text.replace(pattern, placeholder), line);
}

/**
 * A preview stops at its first error, so chance decides which other resources it has reached. The error of a delete
 * appears under any of them. Returns only the blocks with a warning, and then the errors.
 */
function findingsOfFailedPreview(blocks: readonly string[]): string[] {
    const parts = blocks.map((block) => block.split(/\n(?= {4}error: )/));
    const warnings = parts.map(([start = ""]) => start).filter((block) => /^ {4}warning: /m.test(block));
    return [...warnings, "  (the resource that Pulumi was checking):", ...parts.flatMap((part) => part.slice(1))];
}
