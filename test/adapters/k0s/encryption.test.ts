import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { parseEncryptionKeys, parseEncryptionKeyName } from "../../../provider/adapters/k0s/encryption";
import { type EncryptionKeys, findKeyConflicts } from "../../../provider/model/settings/encryption";

const aescbc = (name: string, secret = name): object => ({ aescbc: { keys: [{ name, secret }] } });
const keysOf = (resource: string, ...providers: object[]): EncryptionKeys =>
    parseEncryptionKeys(JSON.stringify({ resources: [{ resources: [resource], providers }] }));

describe("an EncryptionConfiguration", () => {
    const current = keysOf("secrets", aescbc("a"), { identity: {} });

    it("may add keys after those of the current one", () => {
        assert.deepEqual(findKeyConflicts(current, keysOf("secrets", aescbc("a"), aescbc("b"), { identity: {} })), []);
    });

    it("conflicts if it drops a key, changes a key's secret, or writes with another key", () => {
        const conflictsOf = (...providers: object[]): string[] =>
            findKeyConflicts(current, keysOf("secrets", ...providers));
        assert.deepEqual(conflictsOf(aescbc("a")), ["secrets: it lacks identity"]);
        assert.deepEqual(conflictsOf(aescbc("a", "other"), { identity: {} }), ["secrets: it lacks aescbc:a"]);
        assert.deepEqual(conflictsOf({ identity: {} }, aescbc("a")), ["secrets: aescbc:a must be its first key"]);
    });

    it("conflicts if a wildcard encrypts what the current one stores as plaintext", () => {
        assert.deepEqual(findKeyConflicts(current, keysOf("*.", aescbc("a"), { identity: {} })), [
            "*.: identity must be its first key",
        ]);
    });

    it("names its keys as stored values do", () => {
        const keys = keysOf("secrets", { kms: { name: "vault" } }, aescbc("a"), { identity: {} }).get("secrets");
        const stored = ["k8s:enc:kms:v2:vault:...", "k8s:enc:aescbc:v1:a:...", "k8s\0..."];
        assert.deepEqual(
            keys?.map(({ name }) => name),
            stored.map((value) => parseEncryptionKeyName(Buffer.from(value))),
        );
    });
});
