import assert from "node:assert/strict";
import { chmodSync, mkdirSync, truncateSync, writeFileSync } from "node:fs";
import { after, describe, it } from "mocha";
import { loadHostsFile } from "../../provider/hosts-file/read";
import type { RawObject } from "../../provider/model/raw-object";
import { HostsFolder } from "../cli/command";
import { assertInputs, errorsOf, k0sctl, KEY, read, SSH, warningsOf, withFields } from "./files";

const PLAIN = withFields("");
const VERSION = "  k0s: { version: 1.36.3+k0s.2 }\n";
const flags = (...list: string[]): string => withFields(`installFlags: ${JSON.stringify(list)}`);
const own = (fields: string): string => `controllers: [{ host: 192.0.2.1, ${fields} }]`;

describe("reading a hosts file", () => {
    const mapped: Readonly<Record<string, readonly [string, RawObject]>> = {
        "--enable-worker": [
            k0sctl(`role: controller, ${SSH}, installFlags: [--enable-worker]`),
            { role: "controller+worker" },
        ],
        "directory flags": [
            flags("--data-dir /srv/k0s/", "--kubelet-root-dir='/srv/k'"),
            { dataDir: "/srv/k0s", kubeletRootDir: "/srv/k", installFlags: undefined },
        ],
        "flags with spaces and quotes": [
            flags("--profile small", '--disable-components="a,b"', "--labels zone=a"),
            { installFlags: ["--profile=small", "--disable-components=a,b"], labels: { zone: "a" } },
        ],
        "kubelet arguments": [
            flags('--kubelet-extra-args="--node-ip 192.0.2.9 --max-pods=9 --node-labels=a=b --hostname-override=N"'),
            {
                privateAddress: "192.0.2.9",
                labels: { a: "b" },
                nodeName: "n",
                installFlags: ["--kubelet-extra-args=--max-pods=9"],
            },
        ],
        "YAML 1.1 scalars": [
            withFields("noTaints: yes, reset: off, environment: { A: 1.10, B: true, N: 010, D: }"),
            { installFlags: ["--no-taints"], environment: { A: "1.10", B: "true", N: "010", D: "" } },
        ],
        "URL tokens": [
            withFields("k0sDownloadURL: 'https://example.org/%v%x'") + VERSION,
            { k0s: { downloadUrl: "https://example.org/v1.36.3%2Bk0s.2", version: "v1.36.3+k0s.2" } },
        ],
        "a relative k0s binary": [withFields("k0sBinaryPath: k0s"), { k0s: { localPath: "/here/k0s" } }],
        "an empty label": [own("labels: { a: }"), { labels: { a: "" } }],
        "a dollar sign in our own format": [own("environment: { A: $$B }"), { environment: { A: "$$B" } }],
    };
    for (const [what, [text, inputs]] of Object.entries(mapped)) {
        it(`maps ${what}`, () => {
            assertInputs(read(text), inputs);
            assert.equal(warningsOf(read(text)), "");
        });
    }

    it("reads every spelling of a file mode", () => {
        for (const perm of ["0640", "0o640", "416", '"640"']) {
            assertInputs(read(withFields(`files: [{ data: a, dst: /opt/a, perm: ${perm} }]`)), {
                files: { "/opt/a": { content: "a", mode: "0640" } },
            });
        }
    });

    it("gives the same nodes for other encodings, line endings and letter case", () => {
        const utf16 = (): Buffer => Buffer.from(`\ufeff${PLAIN}`, "utf16le");
        const texts = [
            `\ufeff${PLAIN}`,
            PLAIN.replaceAll("\n", "\r"),
            PLAIN.replace("Cluster", "cluster"),
            `---\n${PLAIN}---\n`,
        ];
        for (const content of [utf16(), utf16().swap16(), ...texts])
            assert.deepEqual(read(content).nodes, read(PLAIN).nodes);
    });

    it("rejects bytes that it cannot decode with only one message, on how to save the file", () => {
        const utf32 = Buffer.from([...Buffer.from(PLAIN)].flatMap((byte) => [byte, 0, 0, 0]));
        const utf16 = Buffer.from(`\ufeff${PLAIN}`, "utf16le");
        const withMark = Buffer.concat([Buffer.from([0xff, 0xfe, 0, 0]), utf32]);
        for (const content of [utf16.subarray(2), utf16.subarray(0, -1), utf32, withMark])
            assert.match(errorsOf(content), /^f:\d+:\d+: the file is not UTF-8.*save it as UTF-8$/);
    });

    it("accepts a replacement character in valid UTF-8", () => {
        assert.deepEqual(read(`${PLAIN}# B\ufffdro`).nodes, read(PLAIN).nodes);
    });

    it("substitutes environment variables", () => {
        const text =
            withFields('environment: { A: "$S ${S} $$S ${E:-d} [${E-d}] ${U=$S} ${S+w} [${U:+w}]" }') + "# $U\n";
        assertInputs(read(text, { environment: { S: "s", E: "" } }), { environment: { A: "s s $S d [] s w []" } });
    });

    it("keeps a numeric name", () => assert.equal(read(own("name: 101")).nodes[0]?.name, "101"));

    it("follows hundreds of aliases, and reports a shared error once", () => {
        const workers = Array.from({ length: 300 }, (_, i) => `role: worker, ssh: { <<: *s, address: w${i} }`);
        const text = k0sctl("role: controller, ssh: &s { address: c1, port: 2222 }", ...workers);
        assert.deepEqual(read(text).nodes[300]?.args["connection"], { port: 2222 });
        assert.match(warningsOf(read(text)), /^f:5:\d+: keyPath is not set.*295 more\)$/);
        assert.match(errorsOf(text.replace("2222", "0")), /^f:5:\d+: connection.port .*$/);
        assert.match(errorsOf(`${text}  k0s: { version: newest }`), /^f:306:10: k0s.version .*$/);
    });

    it("reads mkectl's hosts.yaml, nested or flat, with controllers from the caller", () => {
        const connection = { privateKey: KEY };
        for (const ssh of [SSH, "address: 192.0.2.1, keyPath: id"]) {
            const { nodes } = read(`hosts: [{ role: worker, ${ssh} }]`, { controllers: ["c1"] });
            const args = { host: "192.0.2.1", connection, cluster: { controllers: ["c1"], connection } };
            assert.deepEqual(nodes, [{ kind: "worker", name: "192.0.2.1", args }]);
        }
    });

    const warned: readonly (readonly [string, RegExp])[] = [
        [flags("--force"), /^f:5:\d+: flag ignored: --force/],
        [withFields("privateInterface: eth1"), /privateInterface is ignored/],
        [withFields("k0sDownloadURL: 'https://example.org/%p'"), /%p depends on/],
        [withFields("files: [{ data: a, dst: /opt/a, dirPerm: 0700 }]"), /dirPerm is ignored/],
        [
            withFields("files: [{ src: 'https://u:secret@example.org/a?secret', dst: /a }]"),
            /https:..example.org.a is skipped/,
        ],
        [`${PLAIN}---\nkind: ClusterConfig\n---\nkind: Pod`, /^f:7:1: ClusterConfig .*\nf:9:1: the "Pod" manifest/],
    ];
    for (const [text, warning] of warned)
        it(`warns: ${warning.source}`, () => assert.match(warningsOf(read(text)), warning));

    const nested = Array.from({ length: 30 }, (_, i) => `a${i + 1}: &a${i + 1} [*a${i}, *a${i}]`);
    const rejected: readonly (readonly [string | Buffer, RegExp])[] = [
        [k0sctl(SSH), /^f:5:7: role is required/],
        [flags("--single"), /role single/],
        [flags('--profile="a'), /unbalanced quotes/],
        [withFields("installFlags: --debug"), /installFlags must be a list/],
        [PLAIN.replace("keyPath", "keypath"), /"keypath" in ssh; did you mean keyPath/],
        [withFields("dataDir: ${DIR}"), /^f:5:\d+: the environment variable DIR is not set/],
        [withFields("files: [{ data: a, dst: /a, perm: 644 }]"), /perm 644 is mode 01204/],
        [withFields("files: [{ src: 'a/*', dstDir: /a }]"), /no files found/],
        [k0sctl("role: worker, winRM: { address: a }"), /Windows/],
        [k0sctl("role: worker, localhost: { enabled: true }"), /localhost connections/],
        [`${PLAIN}---\n${PLAIN}`, /^f:7:1: only one YAML document/],
        ["controllers: [a]\n---\nworkers: [b]", /^f:3:1: only one YAML document/],
        ["hosts: [{ address: a }]", /has no roles/],
        [`hosts: [{ role: worker, ${SSH} }]`, /--controller/],
        ["controllers:\n- { host: a, name: n }\n- { host: b, name: n }", /^f:3:14: name is already used on line 2$/],
        [
            own("drain: { protection: standard }"),
            /^f:1:\d+: drain.protection must be "strict" or "none", got "standard"/,
        ],
        [own("drain: { deleteLocalData: true }"), /^f:1:\d+: drain.deleteLocalData is not an input/],
        [own("drain: { onFailure: fail }"), /^f:1:\d+: drain.onFailure is not an input/],
        [own("defaults: v1"), /^f:1:\d+: defaults is not an input/],
        [own("cluster: { id: a }"), /cluster cannot be set on a host/],
        [own("connection: { user: 'a ' }, timeouts: { ready: 5m }, labels: { a: 7 }"), /space\n.*seconds.*\n.*quotes$/],
        [Buffer.from(`${PLAIN}# Büro`, "latin1"), /^f:6:4: the file is not UTF-8/],
        ["controllers:\u00a0[a]", /f:1:13: replace the no-break space/],
        [`\`\`\`yaml\n${PLAIN}\`\`\``, /code fence/],
        ["controllers: [a]\ncontrollers: [b]", /^f:2:1: Map keys must be unique/],
        ["controllers: [a]\nworkers: *w", /^f:2:10: .* no anchor/],
        [["a0: &a0 x", ...nested].join("\n"), /limit of 2000000 values/],
        [
            `---\n${["a0: &a0 x", ...nested.slice(0, 16)].join("\n")}\n`.repeat(20),
            /^f:\d{2,}:.* limit of 2000000 values/,
        ],
        ["---\n".repeat(10_001), /limit of 10000 documents/],
        [`workers: [${"a,".repeat(20_001)}]`, /the limit is 20000/],
    ];
    for (const [text, error] of rejected) it(`rejects: ${error.source}`, () => assert.match(errorsOf(text), error));

    describe("from disk", () => {
        const folder = new HostsFolder();
        const path = folder.file("k0sctl.yaml");
        after(() => folder.remove());

        it("expands directories and globs, keeping each file's mode", () => {
            mkdirSync(folder.file("up/sub"), { recursive: true });
            const [hidden, script] = Object.entries({ "up/.a": "0640", "up/sub/b.sh": "0755" }).map(([name, mode]) => {
                writeFileSync(folder.file(name), "");
                chmodSync(folder.file(name), mode);
                return { source: folder.file(name), mode };
            });
            writeFileSync(folder.file("id"), KEY);
            writeFileSync(path, withFields("files: [{ src: up, dstDir: /d }, { src: './up/**/*.sh', dstDir: /g }]"));
            assertInputs(loadHostsFile(path), {
                files: { "/d/.a": hidden, "/d/sub/b.sh": script, "/g/sub/b.sh": script },
            });
        });

        it("rejects a file over the size limit", () => {
            writeFileSync(path, PLAIN);
            truncateSync(path, 200e6);
            assert.throws(() => loadHostsFile(path), /limit of 8 MiB/);
        });
    });
});
