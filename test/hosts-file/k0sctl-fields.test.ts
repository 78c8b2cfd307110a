import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { readHostsFile } from "../../provider/hosts-file";
import type { RawObject } from "../../provider/model/raw-object";
import { assertInputs, errorsOf, k0sctl, KEY, read, SSH, warningsOf, withFields } from "./files";

const SUM = "ab".repeat(32);
const TAINT = "node-role.kubernetes.io/control-plane";
const ssh = (fields: string): string => k0sctl(`role: controller, ssh: { address: c1, keyPath: id, ${fields} }`);
const config = (spec: string, more = ""): string => withFields(`k0s: { config: { spec: { ${spec} } } }, ${more}`);
const peer = (address: string): string => `storage: { etcd: { peerAddress: ${address} } }`;

describe("the fields of k0sctl 0.35", () => {
    const mapped: Readonly<Record<string, readonly [text: string, inputs: RawObject, warning?: RegExp]>> = {
        "labels over those of the flags": [
            withFields("installFlags: ['--labels=a=1,b=1'], labels: { apply: [b=2, node-role.kubernetes.io/db=] }"),
            { labels: { a: "1", b: "2", "node-role.kubernetes.io/db": "" } },
        ],
        "taints over those of the flags, by key and effect": [
            withFields("installFlags: ['--taints=a=1:NoSchedule,a=1:NoExecute'], taints: { apply: [a=2:NoSchedule] }"),
            { taints: ["a=1:NoExecute", "a=2:NoSchedule"] },
        ],
        "a deleted label": [
            withFields("installFlags: ['--labels=a=1,b=1'], labels: { delete: [a] }"),
            { labels: { b: "1" } },
            /labels.delete is not enforced/,
        ],
        "deleted taints, with and without an effect": [
            withFields(
                "installFlags: ['--taints=a:NoSchedule,a:NoExecute,b:NoSchedule,b:NoExecute'], taints: { delete: [a, b:NoExecute] }",
            ),
            { taints: ["b:NoSchedule"], installFlags: undefined },
            /taints.delete is not enforced/,
        ],
        "the deleted control-plane taint": [
            withFields(`taints: { delete: [${TAINT}] }`),
            { installFlags: ["--no-taints"] },
            /becomes the flag --no-taints/,
        ],
        "the control-plane taint, which k0s adds itself": [
            withFields(`taints: { apply: ["${TAINT}:NoSchedule", a:NoSchedule] }`),
            { taints: ["a:NoSchedule"] },
        ],
        "that taint with noTaints": [
            withFields(`noTaints: true, taints: { apply: ["${TAINT}:NoSchedule"] }`),
            { taints: [`${TAINT}:NoSchedule`] },
        ],
        "a label of the kubelet": [
            withFields("labels: { apply: [kubernetes.io/os=linux] }"),
            { labels: undefined },
            /the kubelet sets it/,
        ],
        profile: [withFields("profile: big, installFlags: [--debug]"), { installFlags: ["--debug", "--profile=big"] }],
        "a host's configuration, with the types of YAML 1.1": [
            config("x: { a: yes, b: 'yes', c: 010, d: '1', e: 1.5, f: null, g: [off, '', 1.2.3] }"),
            {
                k0sConfig: {
                    spec: { x: { a: true, b: "yes", c: 8, d: "1", e: 1.5, f: null, g: [false, "", "1.2.3"] } },
                },
            },
        ],
        "etcd's peer address": [
            config(`${peer("10.0.0.1")}, api: { address: 10.0.0.1 }`),
            { privateAddress: "10.0.0.1", k0sConfig: undefined },
        ],
        "an automatic peer address": [
            config(peer("null"), "privateAddress: 10.0.0.2"),
            { privateAddress: "10.0.0.2", k0sConfig: undefined },
        ],
        "an API address that may not be etcd's": [
            config("api: { address: 10.0.0.1, onlyBindToAddress: true }"),
            { privateAddress: undefined, k0sConfig: { spec: { api: { onlyBindToAddress: true } } } },
            /spec.api.address is not converted/,
        ],
        "a host's SANs": [config("api: { sans: [a] }"), { k0sConfig: undefined }, /spec.api.sans is not converted/],
        "an upload's checksum": [
            withFields(`files: [{ src: a, dst: /a, perm: 0600, sha256: ${SUM.toUpperCase()} }]`),
            { files: { "/a": { source: "/here/a", sha256: SUM, mode: "0600" } } },
            /assumed to be a single file/,
        ],
        "ssh.options": [
            ssh("port: 22, options: { Port: 2222, Compression: false, Ciphers: [a, b], SendEnv: [A, B], MACs: null }"),
            {
                connection: {
                    user: "root",
                    openSsh: {
                        identityFile: "/here/id",
                        options: { Port: "2222", Compression: "no", Ciphers: "a,b", SendEnv: "A B" },
                    },
                },
            },
        ],
        "ssh.options without the configuration files": [
            ssh("user: ops, port: 23, ignoreSSHConfig: true, options: { ProxyJump: j }"),
            {
                connection: {
                    user: "ops",
                    port: 23,
                    openSsh: { configFile: "none", identityFile: "/here/id", options: { ProxyJump: "j" } },
                },
            },
        ],
        "a connection through a bastion, without its options": [
            ssh("options: { Compression: yes }, bastion: { address: j, keyPath: id, options: { MACs: a } }"),
            { connection: { privateKey: KEY, proxy: { host: "j", privateKey: KEY } } },
            /Compression is ignored.*\n.*MACs is ignored/,
        ],
    };
    for (const [what, [text, inputs, warning = /^$/]] of Object.entries(mapped)) {
        it(`translates ${what}`, () => {
            assertInputs(read(text), inputs);
            assert.match(warningsOf(read(text)), warning);
        });
    }

    it("exempts a host with ignoreSSHConfig from the option openSsh", () => {
        const text = ssh("ignoreSSHConfig: true");
        assertInputs(read(text), { connection: { privateKey: KEY } });
        assertInputs(read(text, { openSsh: true }), { connection: { privateKey: KEY, openSsh: false } });
    });

    const rejected: readonly (readonly [string, RegExp])[] = [
        [withFields("future: 1"), /unknown field "future" in hosts .*k0sctl up to 0\.35\.0/],
        [withFields("labels: { zone: a }"), /unknown field "zone" in labels/],
        [withFields("k0s: { version: 1.37.4 }"), /unknown field "version" in k0s/],
        [withFields("taints: [a:NoSchedule]"), /taints must be a map/],
        [withFields("labels: { apply: [a] }"), /must be key=value/],
        [withFields("labels: { apply: [a=1, a=2] }"), /labels lists a more than once/],
        [withFields("taints: { apply: [a=1:NoSchedule], delete: [a] }"), /taints lists a:NoSchedule more than once/],
        [withFields("taints: { delete: [a=1:NoSchedule] }"), /must be a key without a value/],
        [withFields("taints: { apply: [a:Never] }"), /^f:5:76: taints\[0\] must be/],
        [withFields("profile: a, installFlags: [--profile b]"), /profile cannot be combined with the flag/],
        [k0sctl(`role: controller, ${SSH}, profile: a`), /profile cannot be combined with role controller/],
        [k0sctl(`role: worker, ${SSH}, k0s: { config: { spec: { a: b } } }`), /requires a controller role/],
        [withFields("k0s: { config: text }"), /k0s.config must be a map/],
        [config("storage: { type: kine }"), /^f:5:112: k0sConfig.spec.storage.type must be etcd/],
        [config("a: $UNSET"), /variable UNSET is not set/],
        [config(peer("10.0.0.1"), "privateAddress: 10.0.0.2"), /peerAddress differs from privateAddress/],
        [withFields(`files: [{ data: a, dst: /a, sha256: ${SUM} }]`), /sha256 requires source/],
        [ssh("bastion: { address: j, options: { Port: 23 } }"), /Port cannot be combined with bastion/],
        [ssh("bastion: { address: j }, options: { hostname: other }"), /hostname cannot be combined with bastion/],
    ];
    for (const [text, error] of rejected) it(`rejects: ${error.source}`, () => assert.match(errorsOf(text), error));

    it("rejects one checksum for several files", () => {
        const text = withFields(`files: [{ src: 'a/*', dstDir: /a, sha256: ${SUM} }]`);
        const findFiles = () => ["a", "b"].map((path) => ({ path, mode: 0o644 }));
        const options = { name: "f", readKey: () => KEY, resolvePath: String, findFiles };
        assert.throws(() => readHostsFile(text, options), /several files, but has one sha256/);
    });
});
