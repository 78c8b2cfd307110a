import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { describe, it } from "mocha";
import { SCRIPT_NAMES, decodeResult, encodeScript } from "../../../provider/adapters/host/script-protocol";
import { decodeCommand, decodeScript, encodeResult } from "../../world/sim/servers/command-decoder";
import { buildCommandLine, type RootAccess } from "../../../provider/adapters/host/command-line";
import { buildScriptBody } from "../../../provider/adapters/host/scripts";
import { type Prerequisite, skipWithout } from "../../world/support/prerequisites";

const NASTY = "it's '\\'' $HOME `id` \\ \"x\"\n# end of values\nEVIL='1'\n";

const SHELLS: readonly (readonly [Prerequisite, readonly string[]])[] = [
    ["dash", []],
    ["bash", []],
    ["busybox", ["sh"]],
];

describe("the wire format of remote scripts", () => {
    it("round-trips every value", () => {
        const values = { A: "", B: "plain", C: NASTY, D: "'", E: "''", F: "ends with quote'" };
        const decoded = decodeScript(encodeScript("exists", values, "true"));
        assert.equal(decoded.name, "exists");
        assert.deepEqual(decoded.values, values);
    });

    it("rejects variable names and values that a shell cannot represent", () => {
        assert.throws(() => encodeScript("exists", { "a b": "" }, ""), /invalid script variable name/);
        assert.throws(() => encodeScript("exists", { A: "x\0y" }, ""), /NUL/);
    });

    it("refuses to read what is not a program", () => {
        assert.throws(() => decodeScript("echo hello\n"), /not a pulumi-mke program/);
        assert.throws(() => decodeScript("# pulumi-mke:x\nrm -rf /\n"), /must be lines/);
        assert.throws(() => decodeScript("# pulumi-mke:x\nA='b' rm\n# end of values\n"), /not quoted/);
    });

    it("finds the result between a noisy profile and a noisy logout", () => {
        const result = decodeResult(
            Buffer.concat([Buffer.from("Welcome!\n"), encodeResult(3, "a\nb"), Buffer.from("bye\n")]),
        );
        assert.deepEqual({ ...result, stdout: result?.stdout.toString() }, { exitCode: 3, stdout: "a\nb" });
    });

    it("finds no result where the end is missing", () => {
        const whole = encodeResult(0, "content");
        for (let length = 0; length < whole.length; length += 1) {
            assert.equal(decodeResult(whole.subarray(0, length)), undefined, `cut at ${length}`);
        }
    });

    for (const [shell, args] of SHELLS) {
        it(`passes nasty values through ${shell} and exact bytes and the exit code back`, function () {
            skipWithout(this, shell);
            const program = encodeScript("exists", { A: NASTY }, "printf '%s' \"$A\"; exit 7");
            const run = spawnSync(shell, [...args, "-s"], { input: program });
            const result = decodeResult(run.stdout);
            assert.equal(result?.exitCode, 7);
            assert.equal(result.stdout.toString(), NASTY);
        });

        it(`does nothing in ${shell} when the program was cut off on the way`, function () {
            skipWithout(this, shell);
            const program = encodeScript("exists", {}, "echo ran >&2");
            const cut = program.slice(0, program.indexOf("echo ran") + 12);
            const run = spawnSync(shell, [...args, "-s"], { input: cut, encoding: "utf8" });
            assert.doesNotMatch(run.stderr, /^ran$/m);
            assert.equal(decodeResult(Buffer.from(run.stdout)), undefined);
        });

        it(`has only programs that ${shell} can read`, function () {
            skipWithout(this, shell);
            for (const name of SCRIPT_NAMES) {
                execFileSync(shell, [...args, "-n"], { input: encodeScript(name, {}, buildScriptBody(name)) });
            }
        });
    }
});

describe("the command lines", () => {
    const tasks = [
        { kind: "program" },
        { kind: "send", path: "/usr/local/bin/k0s" },
        { kind: "send", path: "/backups/it's 02:00 $ä" },
        { kind: "take", path: "/usr/local/bin/.pulumi-mke-upload-x" },
    ] as const;
    const ways: RootAccess[] = ["root", "sudo", "sudo-with-password"];

    it("can be read back by the simulation", () => {
        for (const task of tasks) {
            for (const access of ways) {
                const { line, readyLine, sudoPrompt } = buildCommandLine(task, access, "abc123");
                assert.deepEqual(decodeCommand(line), { task, access, ready: readyLine, prompt: sudoPrompt }, line);
            }
        }
        assert.equal(decodeCommand("rm -rf /"), undefined);
    });

    it("reject an upload path with shell metacharacters", () => {
        for (const path of ["relative", "/a b", "/a;b", "/a'b", "/$x", "/a>b"]) {
            assert.throws(
                () => buildCommandLine({ kind: "take", path }, "root", "1"),
                /must not contain special characters/,
            );
        }
    });
});
