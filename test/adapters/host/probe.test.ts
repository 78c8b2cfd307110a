import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { inspect } from "node:util";
import { afterEach, beforeEach, describe, it } from "mocha";
import { decodeResult, encodeScript } from "../../../provider/adapters/host/script-protocol";
import { buildScriptBody } from "../../../provider/adapters/host/scripts";
import { CommandError } from "../../../provider/basics/errors";
import { caFingerprint, parseHostProbe, parseScopedProbe } from "../../../provider/adapters/host/probe";
import type { HostFacts } from "../../../provider/model/host";
import { splitCommandLine } from "../../../provider/adapters/host/unit-command";
import { runStepsInNamespace } from "../../world/support/namespace";
import { type Prerequisite, skipWithout } from "../../world/support/prerequisites";
import { probeOutput, base64 } from "../../world/support/probe-output";
import { etcdWalHeader } from "../../world/sim/k0s/etcd-log";

const MARKER = {
    version: 1,
    owner: "o/p/s/c2",
    token: "t",
    role: "controller",
    nodeName: "c2",
    clusterId: "u",
    machineId: "m",
};

const parse = (changes?: Parameters<typeof probeOutput>[0]): HostFacts =>
    parseHostProbe(probeOutput(changes), "c2", "/var/lib/k0s");

describe("the host probe's parser", () => {
    it("reads a host without k0s", () => {
        const facts = parse();
        assert.equal(facts.hostName, "C2");
        assert.deepEqual(facts.addresses, ["10.0.0.12", "fe80::1"]);
        assert.deepEqual(facts.os, {
            id: "ubuntu",
            idLike: ["debian", "other"],
            name: "Ubuntu 24.04 LTS",
        });
        assert.equal(facts.arch, "amd64");
        assert.equal(facts.memoryMiB, 4000);
        assert.equal(facts.diskFreeMiB, 20000);
        assert.equal(facts.cgroupVersion, 2);
        assert.deepEqual(facts.units, { controller: undefined, worker: undefined });
        assert.deepEqual(facts.status, { state: "unresponsive", reason: "no socket /run/k0s/status.sock" });
        assert.equal(facts.binary, undefined);
        assert.deepEqual(facts.ca, { pki: undefined, kubelet: undefined, unreadable: false });
        assert.equal(facts.marker, undefined);
    });

    it("reads a running controller, and takes the version from its status", () => {
        const facts = parse({
            "unit-controller": "yes active running 2",
            "unit-controller-command-b64": base64('/opt/my\\x20k0s "controller" "--labels=a=\\"b\\"" "100%%"'),
            "status-silent": undefined,
            "status-role": "controller",
            "status-workloads": "true",
            "status-single-node": "false",
            "status-version": "v1.36.3+k0s.2",
            "status-data-dir": "/var/lib/k0s",
            "status-kubelet-root-dir": "",
            "status-invocation-id": "abc",
            "binary-path": "/opt/my k0s",
        });
        assert.deepEqual(facts.units.controller, {
            enabled: true,
            activeState: "active",
            subState: "running",
            restarts: 2,
            args: ["/opt/my k0s", "controller", '--labels=a="b"', "100%"],
        });
        assert.equal(facts.status.state === "responding" && facts.status.role, "controller");
        assert.equal(facts.status.state === "responding" && facts.status.kubeletRootDir, undefined);
        assert.deepEqual(facts.binary, { path: "/opt/my k0s", version: "v1.36.3+k0s.2" });
    });

    it("cuts a flag with a secret to its name, and drops a token that is an argument", () => {
        const args = parse({
            "unit-worker": "no failed failed 0",
            "unit-worker-command-b64": base64(
                '/k0s "worker" "--registry-token=(cut)" "(cut)" "--token-file=/etc/k0s/k0stoken"',
            ),
        }).units.worker?.args;
        assert.deepEqual(args, ["/k0s", "worker", "--registry-token", "--token-file=/etc/k0s/k0stoken"]);
    });

    it("reads etcd's data directories from k0s.yaml, or reports them as unknown", () => {
        const directoriesIn = (text: string): readonly string[] | undefined =>
            parse({ "k0s-config-b64": base64(text) }).data.etcdDirectories;
        const etcd = (args: string): string => `spec: { storage: { etcd: { ${args} } } }`;
        assert.deepEqual(parse({}).data.etcdDirectories, []);
        assert.deepEqual(directoriesIn("spec: {}"), []);
        assert.deepEqual(directoriesIn(etcd("extraArgs: { data-dir: /srv/etcd }")), ["/srv/etcd"]);
        assert.deepEqual(directoriesIn(etcd('rawArgs: ["--data-dir=/srv/etcd"]')), ["/srv/etcd"]);
        assert.deepEqual([directoriesIn("a: ["), directoriesIn("")], [undefined, undefined]);
    });

    it("lists entries of the data directory as foreign unless k0s or pulumi-mke created them", () => {
        const names = ["pki", "etcd", "images", "lost+found", "kubelet.conf", "backup of mine", ".pulumi-mke-file-x"];
        const { data } = parse({ "data-dir": "yes", "data-entries-b64": base64(names.join("\n")) });
        assert.deepEqual(data.foreignEntries, ["backup of mine"]);
    });

    it("lists entries of a separate kubelet root as foreign unless the kubelet created them", () => {
        const names = ["pods", "plugins_registry", "cpu_manager_state", "config.json"];
        const { data } = parse({ "kubelet-entries-b64": base64(names.join("\n")) });
        assert.deepEqual(data.foreignKubeletEntries, ["config.json"]);
    });

    it("does not list the marker's files as foreign, unless the marker came from a cloned disk", () => {
        const put = { files: ["/var/lib/k0s/a.cfg", "/var/lib/k0s/d/b"], directories: [], selinux: [], units: [] };
        const foreign = (machineId: string): readonly string[] =>
            parse({
                "machine-id": "this",
                "data-dir": "yes",
                "data-entries-b64": base64("a.cfg\nd\na.cfg.old"),
                "marker-b64": base64(JSON.stringify({ ...MARKER, machineId, put })),
            }).data.foreignEntries;
        assert.deepEqual(foreign("this"), ["a.cfg.old"]);
        assert.deepEqual(foreign("another"), ["a.cfg", "d", "a.cfg.old"]);
    });

    it("identifies a CA by its public key, and reports an unreadable one", () => {
        const directory = mkdtempSync(join(tmpdir(), "mke-ca-"));
        try {
            const [key, certificate] = [join(directory, "key"), join(directory, "crt")];
            const subject = ["-subj", "/CN=ca", "-keyout", key, "-out", certificate];
            execFileSync("openssl", ["req", "-x509", "-newkey", "rsa:2048", "-nodes", ...subject], { stdio: "ignore" });
            const pem = execFileSync("cat", [certificate], { encoding: "utf8" });
            const der = execFileSync("openssl", ["pkey", "-in", key, "-pubout", "-outform", "DER"]);
            const sum = execFileSync("sha256sum", { input: der, encoding: "utf8" }).slice(0, 64);
            assert.equal(caFingerprint(pem), `sha256:${sum}`);
            const good = parse({ "ca-pki-b64": base64(pem), "ca-kubelet-b64": base64(pem) }).ca;
            assert.deepEqual(good, { pki: `sha256:${sum}`, kubelet: `sha256:${sum}`, unreadable: false });
            assert.deepEqual(parse({ "ca-pki-b64": "" }).ca, { pki: undefined, kubelet: undefined, unreadable: true });
        } finally {
            rmSync(directory, { recursive: true });
        }
    });

    it("parses the marker, and fails clearly if it is malformed", () => {
        assert.deepEqual(parse({ "marker-b64": base64(JSON.stringify(MARKER)) }).marker, MARKER);
        const odd = [{ files: ["/a"] }, { files: ["a"], directories: [], selinux: [], units: [] }, { files: [1] }];
        const odder = odd.map((put) => JSON.stringify({ ...MARKER, put }));
        for (const text of ["", "not json", "null", '{"version":2}', '{"version":1}', ...odder]) {
            assert.throws(() => parse({ "marker-b64": base64(text) }), /cannot read the marker/);
        }
    });

    it("honours only a k0sctl lock that is fresh", () => {
        assert.deepEqual(parse({ "k0sctl-lock": "7 laptop-123" }).k0sctlLock, { holder: "laptop-123", ageSeconds: 7 });
        assert.equal(parse({ "k0sctl-lock": "31 laptop-123" }).k0sctlLock, undefined);
    });

    it("fails on whatever it does not understand", () => {
        const wrong = [
            probeOutput({ format: "2" }),
            probeOutput({ "new-key": "x" }),
            probeOutput({ cpus: "many" }),
            probeOutput({ cpus: ["1", "2"] }),
            probeOutput({ init: "runit" }),
            probeOutput({ end: undefined }),
            probeOutput({ "status-silent": undefined }),
            probeOutput({ "ca-pki-b64": "!!" }),
            probeOutput({ "unit-worker": "perhaps" }),
            `${probeOutput()}\nsh: something went wrong`,
        ];
        for (const text of wrong) {
            assert.throws(() => parseHostProbe(text, "c2", "/var/lib/k0s"), CommandError, text.slice(-60));
        }
    });

    it("splits command lines of systemd and OpenRC", () => {
        assert.deepEqual(splitCommandLine('-/usr/bin/k0s "worker" "--x=a b"'), ["/usr/bin/k0s", "worker", "--x=a b"]);
        assert.deepEqual(splitCommandLine("/usr/bin/k0s 'worker' '--x=a b' ''"), [
            "/usr/bin/k0s",
            "worker",
            "--x=a b",
            "",
        ]);
    });
});

const SHELLS: readonly (readonly [Prerequisite, readonly string[]])[] = [
    ["dash", []],
    ["bash", ["--posix"]],
    ["busybox", ["sh"]],
];

describe("the host probe, run on this machine", () => {
    let directory: string;
    beforeEach(() => (directory = mkdtempSync(join(tmpdir(), "mke-probe-"))));
    afterEach(() => rmSync(directory, { recursive: true, force: true }));

    function probe(shell: string, args: readonly string[], path?: string, more = {}): HostFacts {
        return parseHostProbe(runProbe(shell, args, path, more), "here", join(directory, "data"));
    }

    function runProbe(shell: string, args: readonly string[], path?: string, more = {}): string {
        const values = {
            ...more,
            DATA_DIR: join(directory, "data"),
            K0S: join(directory, "k0s"),
            KUBELET_ROOT_DIR: join(directory, "kubelet"),
            MARKER: join(directory, "node.json"),
        };
        const env = path === undefined ? process.env : { ...process.env, PATH: path };
        const run = spawnSync(shell, [...args, "-s"], {
            input: encodeScript("probe", values, buildScriptBody("probe")),
            env,
        });
        const result = decodeResult(run.stdout);
        assert.equal(result?.exitCode, 0, run.stderr.toString());
        return result.stdout.toString();
    }

    for (const [shell, args] of SHELLS) {
        it(`reports an installation without its secrets under ${shell}`, function () {
            skipWithout(this, shell);
            mkdirSync(join(directory, "data/etcd/member/snap"), { recursive: true });
            writeFileSync(join(directory, "data/etcd/member/snap/db"), "");
            mkdirSync(join(directory, "data/etcd/member/wal"));
            const log = (name: string): string => join(directory, `data/etcd/member/wal/${name}`);
            writeFileSync(log("0000000000000000-0000000000000000.wal"), etcdWalHeader(1n, 2n));
            writeFileSync(log("0000000000000001-000000000000a000.wal"), etcdWalHeader(0xf03n, 0xabcn));
            writeFileSync(log("1.tmp"), "");
            mkdirSync(join(directory, "data/pki"));
            writeFileSync(join(directory, "data/pki/ca.crt"), "not a certificate");
            writeFileSync(join(directory, "data/mine"), "");
            mkdirSync(join(directory, "kubelet/pods"), { recursive: true });
            writeFileSync(join(directory, "kubelet/notes"), "");
            const conf = `- cluster:\n    certificate-authority-data: ${base64("no")}\n    server: https://10.0.0.1:6443\n`;
            writeFileSync(join(directory, "data/kubelet.conf"), `${conf}    client-key-data: c2VjcmV0\n`);
            writeFileSync(join(directory, "node.json"), JSON.stringify(MARKER));
            writeFileSync(join(directory, "k0s"), "#!/bin/sh\necho v1.36.3+k0s.2\n", { mode: 0o755 });
            const facts = probe(shell, args);
            assert.equal(facts.data.etcdDatabase, true);
            assert.deepEqual(facts.data.etcdIds, { memberId: 0xf03n, clusterId: 0xabcn });
            assert.equal(facts.data.kubeletConf, true);
            assert.deepEqual(facts.data.foreignEntries, ["mine"]);
            assert.deepEqual(facts.data.foreignKubeletEntries, ["notes"]);
            assert.equal(facts.ca.unreadable, true);
            assert.equal(facts.apiServer, "https://10.0.0.1:6443");
            assert.deepEqual(facts.marker, MARKER);
            assert.deepEqual(facts.binary, { path: join(directory, "k0s"), version: "v1.36.3+k0s.2" });
            const output = runProbe(shell, args, undefined, { SCOPE: "status" });
            assert.deepEqual(parseScopedProbe("status", output, "here", ""), {
                machineId: facts.machineId,
                status: facts.status,
            });
            assert.doesNotMatch(output, /^(binary|marker|cpus)/m);
            assert.ok(facts.cpus >= 1 && facts.diskFreeMiB > 0 && facts.os.id !== "");
            assert.ok(!inspect(facts, { depth: null }).includes("c2VjcmV0"));
        });

        it(`reports a blank host under ${shell}`, function () {
            skipWithout(this, shell);
            const facts = probe(shell, args);
            assert.deepEqual(facts.data, {
                dir: join(directory, "data"),
                exists: false,
                pki: false,
                etcdDatabase: false,
                etcdDirectories: [],
                etcdMember: false,
                kubeletConf: false,
                foreignEntries: [],
                foreignKubeletEntries: [],
            });
            assert.equal(facts.marker, undefined);
        });
    }

    it("succeeds while a join writes kubelet.conf", function () {
        skipWithout(this, "mount namespaces");
        const whenCaIsRead = `#!/bin/sh
text=$(cat)
[ "$text" != 'the CA' ] || : >/srv/kubelet.conf
printf %s "$text" | /usr/bin/base64 "$@"`;
        const [, answer] = runStepsInNamespace([
            `mkdir -p /run/k0s/kubelet /srv; printf 'the CA' >/run/k0s/kubelet/ca.crt
            cat >/run/fake/base64 <<'EOT'\n${whenCaIsRead}\nEOT
            chmod +x /run/fake/base64`,
            [
                "probe",
                { DATA_DIR: "/srv", K0S: "/srv/k0s", KUBELET_ROOT_DIR: "/srv/kubelet", MARKER: "/srv/node.json" },
            ],
        ]);
        assert.deepEqual([answer?.exitCode, answer?.stderr], [0, ""]);
        assert.match(answer?.stdout ?? "", /^kubelet-conf\tno$[^]*^api-server\t$/m, "it came in between");
    });

    it("works with the tools of busybox alone", function () {
        skipWithout(this, "busybox");
        const bin = join(directory, "bin");
        mkdirSync(bin);
        execFileSync("busybox", ["--install", "-s", bin]);
        const facts = probe(join(bin, "sh"), [], bin);
        assert.ok(facts.cpus >= 1 && facts.memoryMiB > 0 && facts.addresses.length > 0);
    });
});
