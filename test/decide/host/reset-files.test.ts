import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { classifyFiles } from "../../../provider/decide/host/reset-files";
import { lastFlagValue } from "../../../provider/model/machine/flags";

const NONE = { args: [], references: [], created: [], isLastController: false };

describe("classifying files for a reset", () => {
    it("finds paths in plain, two-word and nested flags", () => {
        const args = [
            "/bin/k0s",
            "--token-file=/d/a b",
            "-c",
            "/d/c",
            "--kubelet-extra-args=--config=/d/k --v=2 --x /d/x",
        ];
        assert.deepEqual(classifyFiles({ ...NONE, args }).disposable, ["/d/a b", "/d/c", "/d/k", "/d/x"]);
    });

    it("preserves a log and its rotations even if pulumi-mke created it", () => {
        const references = [
            { path: "/d/audit.log", from: "spec.api.extraArgs.audit-log-path", use: "output" },
        ] as const;
        const files = classifyFiles({ ...NONE, references, created: ["/d/audit.log"] });
        assert.deepEqual(files, { disposable: ["/d"], logs: ["/d/audit"], encryptionKeyFiles: [] });
    });

    it("deletes no file of a last controller whose configuration is unreadable", () => {
        const unreadable = { ...NONE, references: undefined, created: ["/d/key"] };
        assert.deepEqual(classifyFiles(unreadable).disposable, ["/d/key"]);
        assert.deepEqual(classifyFiles({ ...unreadable, isLastController: true }).disposable, []);
    });

    it("reads the last value of a flag in either form", () => {
        assert.equal(lastFlagValue(["--config=/a", "-c", "/b", "--configs=/c"], "--config", "-c"), "/b");
    });
});

describe("a log that a join created", () => {
    it("is not disposable, even if the configuration cannot be read", () => {
        const created = ["/var/lib/k0s/audit.log", "/var/lib/k0s/oidc.yaml"];
        const { disposable } = classifyFiles({ args: [], references: undefined, created, isLastController: false });
        assert.deepEqual(disposable, ["/var/lib/k0s/oidc.yaml"]);
    });
});
