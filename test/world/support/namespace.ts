import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { after, before, describe, type Context } from "mocha";
import {
    decodeResult,
    encodeScript,
    type ScriptName,
    type ScriptVariables,
} from "../../../provider/adapters/host/script-protocol";
import { buildScriptBody } from "../../../provider/adapters/host/scripts";
import { BUSYBOX_ALONE, ENTER } from "./own-mounts";
import { skipWithout } from "./real-parts";

/** For `before`: leaves the tests out where there are none. */
export function needNamespaces(this: Context): void {
    skipWithout(this, "mount namespaces");
}

/** Shell text with which the programs' own tools take the place of this machine's, and go again. */
let tools = { before: "", after: "" };

/** Tests that run on a host with the tools of this machine, and again on one that has nothing but busybox, as Alpine. */
export function describeHosts(title: string, tests: () => void): void {
    describe(title, () => {
        before(needNamespaces);
        tests();
    });
    describe(`${title}, with busybox alone @long`, () => {
        before(function () {
            skipWithout(this, "mount namespaces", "busybox");
            tools = BUSYBOX_ALONE;
        });
        after(() => void (tools = { before: "", after: "" }));
        tests();
    });
}

/** What a program did: `said` is its answer. */
export interface Answer {
    readonly exitCode: number | undefined;
    readonly said: string;
    readonly stderr: string;
}

/** Mocha's own limit does not end what it waits for here. */
const LONGEST = 170_000;
const NEXT = "\n===== next\n";
const STDERR = "\n===== stderr\n";

/** Runs a program between two texts for the shell. `seen`: lines that the second one prints. */
export function inNamespace(
    name: ScriptName,
    values: ScriptVariables,
    prepare: string,
    look: string,
): Answer & { readonly seen: string[] } {
    const [, answer, seen] = inTurn([prepare, [name, values], look]) as [Answer, Answer, Answer];
    return { ...answer, seen: seen.said.split("\n").filter((line) => line !== "") };
}

/** Runs shell texts and programs one after the other in one namespace, and answers what each of them said. */
export function inTurn(steps: readonly (string | readonly [ScriptName, ScriptVariables])[]): Answer[] {
    const script = steps.map((step) => {
        if (typeof step === "string") return `${step}\nprintf '${escaped(NEXT)}'`;
        const [name, values] = step;
        const program = encodeScript(name, values, buildScriptBody(name));
        return `${tools.before}
sh -s 2>/run/stderr <<'END OF PROGRAM'
${program}
END OF PROGRAM
${tools.after}
printf '${escaped(STDERR)}'; cat /run/stderr; printf '${escaped(NEXT)}'`;
    });
    // With processes of its own as well: what a program ends there is not somebody else's, and nothing runs on.
    const run = spawnSync("unshare", ["-m", "-p", "-f", "--kill-child", "--mount-proc", "sh", "-s"], {
        input: [ENTER, ...script].join("\n"),
        encoding: "utf8",
        timeout: LONGEST,
        maxBuffer: 64 * 1024 * 1024,
    });
    assert.equal(run.status, 0, run.stderr);
    return run.stdout.split(NEXT).slice(0, steps.length).map(answerIn);
}

function answerIn(output: string): Answer {
    const [stdout = "", stderr = ""] = output.split(STDERR);
    const result = decodeResult(Buffer.from(stdout));
    return { exitCode: result?.exitCode, said: result?.stdout.toString() ?? stdout, stderr };
}

function escaped(text: string): string {
    return text.replaceAll("\n", "\\n");
}
