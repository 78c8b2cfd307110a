import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { mock } from "node:test";
import { after, describe, it } from "mocha";
import type { RawObject } from "../../provider/model/raw-object";
import { hostsFromFile } from "../../sdk";
import { sdk } from "../../sdk/program-sdk";
import { HostsFolder } from "../cli/command";
import { assertInputs, errorsOf, k0sctl, KEY, read, SSH, warningsOf, withFields } from "./files";

const LEGACY = { mode: "prefer-legacy", environment: { V: "secret" } } as const;
const DATA_DIR = "installFlags: [--data-dir=/srv/k0s]";

describe("a hosts file that 0.2.0 accepted", () => {
    const folder = new HostsFolder();
    after(() => folder.remove());

    const cases: readonly (readonly [text: string, asReleased: RawObject, warning: RegExp])[] = [
        [withFields(DATA_DIR), { dataDir: undefined }, /changes dataDir, which replaces/],
        [withFields(`${DATA_DIR}, typo: 1`), { dataDir: undefined }, /changes dataDir.*\n.*unknown field "typo"/],
        [k0sctl(`role: controller, ${SSH}, installFlags: [--enable-worker]`), { role: "controller" }, /changes role/],
        [
            withFields(`installFlags: [--profile a, '--x="b"']`),
            { installFlags: ['--x="b"'] },
            /installFlags, which may restart/,
        ],
        [withFields("environment: { A: $V }"), { environment: { A: "$V" } }, /changes environment/],
        [
            withFields("files: [{ data: a, dst: /a, perm: 420 }]"),
            { files: { "/a": { content: "a", mode: "0420" } } },
            /changes files/,
        ],
        [k0sctl("role: controller, openSSH: { address: c1 }"), { connection: {} }, /changes connection/],
        [k0sctl(SSH), { host: "192.0.2.1", role: undefined }, /^.*role is required.*$/],
        ["controllers: [{ host: a, name: 101 }]", { host: "a" }, /changes name, which replaces/],
    ];
    for (const [text, asReleased, warning] of cases) {
        it(`keeps its inputs and warns: ${warning.source}`, () => {
            const file = read(text, LEGACY);
            assertInputs(file, asReleased);
            assert.equal(file.nodes[0]?.name, file.nodes[0]?.args.host);
            assert.match(warningsOf(file), warning);
            assert.match(warningsOf(file), /strict: true/);
            assert.doesNotMatch(warningsOf(file), /secret/);
        });
    }

    it("has no warning if both readings agree", () => {
        assert.equal(warningsOf(read(withFields("installFlags: [--debug, --data-dir=/var/lib/k0s]"), LEGACY)), "");
    });

    it("does not replace a node after an unrelated edit that 0.2.0 would reject", () => {
        for (const edit of ["environment: { A: 4 }", "environment: { A: ${V} }"]) {
            assert.ok(read(withFields(edit), LEGACY).nodes[0]?.args["environment"]);
            assert.match(errorsOf(withFields(`${DATA_DIR}, ${edit}`), LEGACY), /strict: true.*changes dataDir/);
        }
    });

    it("is corrected on the command line, and still loads there if it has errors", () => {
        assertInputs(read(withFields(DATA_DIR), { mode: "prefer-strict" }), { dataDir: "/srv/k0s" });
        assert.match(warningsOf(read(k0sctl(SSH), { mode: "prefer-strict" })), /role is required/);
    });

    it("keeps a host with reset: true in hostsFromFile unless strict is set, and logs a warning either way", () => {
        const path = folder.file("k0sctl.yaml");
        writeFileSync(folder.file("id"), KEY);
        writeFileSync(path, k0sctl(`role: controller, ${SSH}`, "role: worker, ssh: { address: w1 }, reset: true"));
        const logged: string[] = [];
        const warn = mock.method(sdk.log, "warn", async (message: string) => void logged.push(message));
        try {
            assert.equal(hostsFromFile(path).workers[0]?.name, "w1");
            assert.match(logged.splice(0).join(), /^k0sctl.yaml:6:\d+: .*strict: true.*reset: true/);
            assert.deepEqual(hostsFromFile(path, { strict: true }).workers, []);
            assert.match(logged.join(), /reset: true is left out/);
        } finally {
            warn.mock.restore();
        }
    });
});
