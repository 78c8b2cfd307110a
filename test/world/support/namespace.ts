/** Runs the shell scripts that the provider sends to hosts ("host scripts") in private mount and PID namespaces. */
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
import { BUSYBOX_ONLY, ISOLATE_MOUNTS } from "./mount-isolation";
import { skipWithout } from "./prerequisites";

/** A `before` hook that skips the tests if mount namespaces are unavailable. */
export function requireNamespaces(this: Context): void {
    skipWithout(this, "mount namespaces");
}

const SYSTEM_TOOLS = { before: "", after: "" };
/** Shell commands that swap the system's tools before each host script, and restore them afterwards. */
let tools = SYSTEM_TOOLS;

/** Declares the tests twice: with this machine's tools, and with only busybox, as on Alpine. */
export function describeWithBothToolsets(title: string, tests: () => void): void {
    describe(title, () => {
        before(requireNamespaces);
        tests();
    });
    describe(`${title}, with busybox alone @long`, () => {
        before(function () {
            skipWithout(this, "mount namespaces", "busybox");
            tools = BUSYBOX_ONLY;
        });
        after(() => void (tools = SYSTEM_TOOLS));
        tests();
    });
}

/** The result of one step. Only host scripts report an exit code and stderr. */
export interface StepResult {
    readonly exitCode: number | undefined;
    readonly stdout: string;
    readonly stderr: string;
}

/** Mocha's timeout cannot interrupt `spawnSync`. */
const TIMEOUT_MS = 170_000;
const STEP_SEPARATOR = "\n===== next\n";
const STDERR_SEPARATOR = "\n===== stderr\n";

/**
 * Runs the shell commands `prepare`, the host script, and the shell commands `inspect`. Returns the script's result,
 * and the lines that `inspect` printed.
 */
export function runInNamespace(name: ScriptName, values: ScriptVariables, prepare: string, inspect: string) {
    const [, result, inspection] = runStepsInNamespace([prepare, [name, values], inspect]);
    assert.ok(result && inspection, "the shell in the namespace exited before the last step");
    return { ...result, seen: inspection.stdout.split("\n").filter((line) => line !== "") };
}

/** Runs shell commands and host scripts in order in one namespace, and returns the result of each step. */
export function runStepsInNamespace(
    steps: readonly (string | readonly [ScriptName, ScriptVariables])[],
    { isolatesNetwork = false } = {},
): StepResult[] {
    const script = steps.map((step) => {
        if (typeof step === "string") return `${step}\nprintf '${STEP_SEPARATOR}'`;
        const [name, values] = step;
        const encoded = encodeScript(name, values, buildScriptBody(name));
        return `${tools.before}
sh -s 2>/run/stderr <<'END OF PROGRAM'
${encoded}
END OF PROGRAM
${tools.after}
printf '${STDERR_SEPARATOR}'; cat /run/stderr; printf '${STEP_SEPARATOR}'`;
    });
    // The PID namespace keeps scripts from killing other processes, and ensures that no process outlives the test.
    const namespaces = ["--mount", "--pid", ...(isolatesNetwork ? ["--net"] : [])];
    const run = spawnSync("unshare", [...namespaces, "--fork", "--kill-child", "--mount-proc", "sh", "-s"], {
        input: [ISOLATE_MOUNTS, ...script].join("\n"),
        encoding: "utf8",
        timeout: TIMEOUT_MS,
        maxBuffer: 64 * 1024 * 1024,
    });
    assert.equal(run.status, 0, run.error?.message ?? run.stderr);
    return run.stdout.split(STEP_SEPARATOR).slice(0, steps.length).map(parseStepOutput);
}

function parseStepOutput(text: string): StepResult {
    const [rawStdout = "", stderr = ""] = text.split(STDERR_SEPARATOR);
    const result = decodeResult(Buffer.from(rawStdout));
    return { exitCode: result?.exitCode, stdout: result?.stdout.toString() ?? rawStdout, stderr };
}
