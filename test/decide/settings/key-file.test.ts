import assert from "node:assert/strict";
import { describe, it } from "mocha";
import {
    findKeyFileProblems,
    type KeyFileFlags,
    listUnknownProviders,
} from "../../../provider/decide/settings/key-file";

const base64 = (bytes: number): string => Buffer.alloc(bytes, "k").toString("base64");
const PLAIN = { identity: {} };
const HEADER = { apiVersion: "apiserver.config.k8s.io/v1", kind: "EncryptionConfiguration" };
const withProviders = (...providers: unknown[]) => ({ ...HEADER, resources: [{ resources: ["secrets"], providers }] });
const withKey = (type: string, key: object) =>
    withProviders({ [type]: { keys: [{ name: "a", secret: base64(32), ...key }] } });
const kms = (settings: object = {}) => ({
    kms: { apiVersion: "v2", name: "a", endpoint: "unix:///kms.sock", ...settings },
});
const withResources = (...lists: string[][]) => ({
    ...HEADER,
    resources: lists.map((resources) => ({ resources, providers: [PLAIN] })),
});
const V1 = kms({ apiVersion: undefined, name: "a:b", cachesize: -1 });

const problemsOf = (file: unknown, flags: Partial<KeyFileFlags> = {}): string =>
    findKeyFileProblems(file, { reloadsAutomatically: false, enablesKmsV1: false, ...flags }).join("\n");

describe("the validation of an EncryptionConfiguration", () => {
    const valid: Record<string, readonly [file: unknown, flags?: Partial<KeyFileFlags>]> = {
        "an AES key of 16 bytes": [withKey("aesgcm", { secret: base64(16) })],
        "an AES key of 24 bytes": [withKey("aescbc", { secret: base64(24) })],
        "a secret that ends in a line break": [withKey("secretbox", { secret: `${base64(32)}\n` })],
        "the legacy kind": [{ ...withProviders(PLAIN), apiVersion: "v1", kind: "EncryptionConfig" }],
        "a null beside a provider": [withProviders({ ...PLAIN, aescbc: null })],
        "KMS v2 with a timeout": [withProviders(kms({ timeout: "1m0.5s" }))],
        "one KMS v1 name twice": [withProviders(V1, V1), { enablesKmsV1: true }],
        "wildcards after their exceptions": [withResources(["events"], ["events"], ["*.", "*.apps"], ["*.*"])],
    };
    for (const [title, [file, flags]] of Object.entries(valid))
        it(`accepts ${title}`, () => assert.equal(problemsOf(file, flags), ""));

    const invalid: Record<string, readonly [file: unknown, problem: RegExp, flags?: Partial<KeyFileFlags>]> = {
        "broken YAML": [undefined, /must be a YAML object/],
        "a missing apiVersion": [{ ...withProviders(PLAIN), apiVersion: undefined }, /^apiVersion must be/],
        "the legacy kind in the group": [{ ...withProviders(PLAIN), kind: "EncryptionConfig" }, /^kind must be/],
        metadata: [{ ...withProviders(PLAIN), metadata: {} }, /^the file must have no fields other than/],
        "no resources": [HEADER, /^resources must be a non-empty list$/],
        "no providers": [withProviders(), /providers must be a non-empty list$/],
        "no keys": [withProviders({ aescbc: { keys: [] } }), /keys must be a non-empty list$/],
        "an identity that is null": [withProviders({ identity: null }), /exactly one provider/],
        "two providers in one entry": [withProviders({ ...PLAIN, ...kms() }), /exactly one provider/],
        "an AES key of 20 bytes": [
            withKey("aesgcm", { secret: base64(20) }),
            /^resources\[0].providers\[0].aesgcm.keys\[0].secret must have 16 or 24 or 32 bytes, but has 20$/,
        ],
        "a secretbox key of 16 bytes": [withKey("secretbox", { secret: base64(16) }), /must have 32 bytes/],
        "a secret without padding": [withKey("aescbc", { secret: base64(32).slice(0, -1) }), /base64/],
        "a secret with a space": [withKey("aescbc", { secret: `${base64(32)} ` }), /base64/],
        "a number as a name": [withKey("aescbc", { name: 1 }), /name must be a non-empty string/],
        "a secret as a field's name": [
            withKey("aescbc", { [`secret:${base64(32)}`]: null }),
            /other than name, secret$/,
        ],
        "KMS v1 without its feature gate": [withProviders(V1), /feature gate KMSv1$/],
        "KMS v3": [withProviders(kms({ apiVersion: "v3" })), /must be v1 or v2$/],
        "a cache in KMS v2": [withProviders(kms({ cachesize: 1000 })), /cachesize must be omitted/],
        "a cache of 0": [
            withProviders(kms({ apiVersion: "v1", cachesize: 0 })),
            /other than 0$/,
            { enablesKmsV1: true },
        ],
        "a colon in a KMS v2 name": [withProviders(kms({ name: "a:b" })), /without a colon$/],
        "a KMS endpoint without a scheme": [withProviders(kms({ endpoint: "/kms.sock" })), /unix:$/],
        "a KMS timeout of 0": [withProviders(kms({ timeout: "0s" })), /positive duration/],
        "one KMS v2 name twice": [withProviders(kms(), kms()), /providers\[1].kms.name must differ/],
        "one KMS v1 name twice with reload": [
            withProviders(V1, V1),
            /must differ/,
            { enablesKmsV1: true, reloadsAutomatically: true },
        ],
        "a capital letter": [withResources(["Secrets"]), /lower-case/],
        "a bare wildcard": [withResources(["*"]), /wildcard/],
        "a wildcard group": [withResources(["secrets.*"]), /wildcard/],
        "the group of events": [withResources(["*.events.k8s.io"]), /without the group/],
        "a resource without an API": [withResources(["serviceipallocations"]), /can encrypt/],
        "a resource twice in a list": [withResources(["secrets", "secrets"]), /covered/],
        "an overlap in a list": [withResources(["secrets", "*."]), /resources\[0] must not be covered by \S+\[1]$/],
        "an exception after its wildcard": [
            withResources(["*.*"], ["events"]),
            /^resources\[1]\S+ must not be covered/,
        ],
    };
    for (const [title, [file, problem, flags]] of Object.entries(invalid))
        it(`rejects ${title}, without quoting a secret`, () => {
            assert.match(problemsOf(file, flags), problem);
            assert.ok(!problemsOf(file, flags).includes(base64(12)));
        });

    it("lists a provider that it does not know, and does not reject it", () => {
        const file = withProviders(PLAIN, { future: { keys: [] } });
        assert.deepEqual([problemsOf(file), listUnknownProviders(file)], ["", ["resources[0].providers[1]"]]);
    });
});
