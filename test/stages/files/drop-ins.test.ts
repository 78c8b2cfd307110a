import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { summarizeDropIn } from "../../../provider/adapters/k0s/containerd-config";
import { findDropInProblem } from "../../../provider/decide/host/drop-ins";
import { checkDropIns, type DropInChange } from "../../../provider/stages/files/drop-ins";
import { buildOperation } from "../../world/support/fake-operation";

const OLD = "v1.35.7+k0s.0";
const NEW = "v1.36.3+k0s.2";
const PATH = "/etc/k0s/containerd.d/a.toml";
const LEGACY_CRI = '[plugins."io.containerd.grpc.v1.cri".registry]\n';
const TYPO = "level = info\n";

describe("a containerd drop-in", () => {
    const SYNTAX = /not valid TOML/;
    const LEGACY = /containerd 1 format/;
    const VALID = /^$/;
    const CASES: readonly (readonly [content: string, version: string, expected: RegExp, flag?: string])[] = [
        ["", NEW, VALID],
        ["version = 3\r\n", NEW, VALID],
        ["\ufeffversion = 3\n", NEW, /byte order mark/],
        ["\ufeffversion = 3\n", NEW, VALID, "--cri-socket=remote:/run/c.sock"],
        ["\ufeffa = {\n  b = 1\n}\n", OLD, VALID],
        ['\na = { b = "c"\n}\n', NEW, /inline table \(line 2\)/, "--ignore-pre-flight-checks"],
        ['a = { b = [\n{ c = 1 },\n], d = """\n{""" } # {\n', NEW, VALID],
        ["a = 07:32\n", NEW, SYNTAX],
        ["a = 1979-05-27T07:32:00-07:00\n", NEW, VALID],
        ["version = 3\n", OLD, /no effect before k0s 1.36/],
        [`version = 3\n${LEGACY_CRI}`, OLD, /must have `version = 2`/],
        [`version = 2\n${LEGACY_CRI}`, OLD, VALID],
        ['disabled_plugins = [\n  "io.containerd.grpc.v1.cri",\n]\n', NEW, VALID],
        ['a = { b = [1,], c = \',}\' } # ,}\nd = \'\\e\'\ne = "\\\\e"\nf = """,\n}"""\n', NEW, VALID],
        ["version = 2\n", NEW, LEGACY],
        [LEGACY_CRI, NEW, LEGACY],
        ['plugins = { "io.containerd.grpc.v1.cri" = {} }\n', NEW, LEGACY],
        [LEGACY_CRI, NEW, VALID, "--ignore-pre-flight-checks"],
        [LEGACY_CRI, NEW, LEGACY, "--cri-socket=remote:/run/c.sock"],
        ['version = "3"\n', NEW, /must have `version = 3`/],
        ["version = 3.0\n", NEW, /must have `version = 3`/],
        [TYPO, OLD, SYNTAX],
        [TYPO, NEW, SYNTAX, "--ignore-pre-flight-checks"],
        [TYPO, OLD, VALID, "--cri-socket=remote:/run/c.sock"],
        ["# TOML 1.1\na = {\n  b = 1, # last\n}\n", NEW, /not valid TOML \(line 3\)/],
        ['a = "\\x41"\n', OLD, SYNTAX],
    ];
    for (const [content, version, expected, flag] of CASES) {
        it(`${JSON.stringify(content)} matches ${String(expected)} on k0s ${version} ${flag ?? ""}`, async () => {
            const k0s = { version, flags: flag === undefined ? [] : [flag] };
            assert.match(findDropInProblem(PATH, await summarizeDropIn(content), k0s)?.what ?? "", expected);
        });
    }

    /** Returns "refused", "warned" or "passed". */
    async function check(change: Partial<DropInChange>, onHost?: string): Promise<string> {
        const { operation, files, lines } = buildOperation({ name: "w1" });
        if (onHost !== undefined) files.set(PATH, onHost);
        const desired = { [PATH]: { content: TYPO, mode: "0600", owner: "root", group: "root" } };
        const defaults = { version: NEW, files: desired, existingPaths: [], startsK0s: false, isUpdate: true };
        try {
            await checkDropIns(operation, { ...defaults, ...change });
        } catch (error) {
            assert.equal((error as Error).name, "RefusedError");
            return "refused";
        }
        return lines.some((line) => line.includes(PATH)) ? "warned" : "passed";
    }

    it("with a syntax error is not written to a node of any version", async () => {
        assert.deepEqual([await check({ version: OLD }), await check({}, "version = 3\n")], ["refused", "refused"]);
    });

    it("that the host already has causes only a warning, unless k0s restarts", async () => {
        assert.deepEqual([await check({}, TYPO), await check({ startsK0s: true }, TYPO)], ["warned", "refused"]);
    });

    it("that the parser of k0s 1.35 may tolerate blocks neither a join nor a restart", async () => {
        assert.equal(await check({ version: OLD, startsK0s: true, isUpdate: false }), "warned");
        assert.equal(await check({ version: OLD, startsK0s: true }, TYPO), "warned");
    });

    it("of version 3 is refused before k0s 1.36 only if it would stop containerd", async () => {
        const write = (content: string): Promise<string> =>
            check({ version: OLD, files: { [PATH]: { content, mode: "0600", owner: "root", group: "root" } } });
        assert.deepEqual(
            [await write("version = 3\n"), await write(`version = 3\n${LEGACY_CRI}`)],
            ["warned", "refused"],
        );
    });

    it("is skipped if its source does not exist yet", async () => {
        const files = { [PATH]: { source: "/nowhere/a.toml", mode: "0600", owner: "root", group: "root" } };
        assert.equal(await check({ files }), "passed");
    });
});
