import assert from "node:assert/strict";
import { chmodSync, mkdirSync, writeFileSync } from "node:fs";
import { Readable } from "node:stream";
import { mock } from "node:test";
import { after, afterEach, before, beforeEach, describe, it } from "mocha";
import { loadNodes } from "../../cli/load-nodes";
import { hostsFromFile, type HostsFromFileOptions } from "../../sdk";
import { sdk } from "../../sdk/program-sdk";
import { HostsFolder, pulumiMke } from "../cli/command";
import { k0sctl, KEY, SSH, withFields } from "./files";

const flags = (...list: string[]): string => withFields(`installFlags: ${JSON.stringify(list)}`);
const upload = (fields: string): string => withFields(`files: [{ ${fields} }]`);
const own = (fields: string): string => `controllers: [{ host: c1, ${fields} }]`;
const RETIRED = k0sctl(`role: controller, ${SSH}`, "role: worker, ssh: { address: w1 }, reset: true");

/** Release 0.15.0 deployed other nodes from these files. */
const MISREAD: Readonly<Record<string, readonly [text: string, line: RegExp]>> = {
    "reset: true": [RETIRED, /hosts.yaml:6:45: reset: true .* erases/],
    "reset: yes in an MkeConfig": [RETIRED.replace("true", "yes").replace("Cluster", "MkeConfig"), /:6:45: reset/],
    "--data-dir": [flags("--debug", "--data-dir /srv/hunter2"), /:5:101: --data-dir can replace/],
    "--kubelet-root-dir": [flags("--kubelet-root-dir=/srv/k"), /--kubelet-root-dir can replace/],
    "a flag that changes the role": [flags("--enable-worker=false"), /--enable-worker can replace/],
    "the kubelet's address": [flags("--kubelet-extra-args=--node-ip=192.0.2.9"), /--node-ip .* can replace/],
    "the kubelet's host name": [flags("--kubelet-extra-args=--hostname-override=n"), /override can replace/],
    "the kubelet's labels": [flags("--kubelet-extra-args=--node-labels=a=b"), /kubelet label/],
    "a taint after a space": [flags("--taints a=b:NoExecute"), /quotes or spaces/],
    "a value after a space": [flags("--profile hunter2"), /quotes or spaces .* restart/],
    "a quoted value": [flags('--profile="hunter2"'), /quotes or spaces/],
    "noTaints: yes": [withFields("noTaints: yes"), /noTaints/],
    "noTaints beside its flag": [withFields("noTaints: true, installFlags: [--no-taints]"), /noTaints/],
    "a variable": [withFields("environment: { A: $HOSTS_TEST }"), /:5:76: a variable/],
    "a variable as the address": [k0sctl("role: controller, ssh: { address: $HOSTS_TEST }"), /a variable/],
    "an escaped dollar sign": [upload("data: echo $$1, dst: /a"), /\$\$ is substituted/],
    "an environment variable without a value": [withFields("environment: { A: }"), /without a value/],
    "an uploaded directory": [upload("src: directory/, dstDir: /a, perm: 0644"), /upload/],
    "an uploaded glob": [upload("src: 'directory/*', dstDir: /a, perm: 0644"), /upload/],
    "both dst and dstDir": [upload("data: a, dst: /a, dstDir: /b"), /upload/],
    "both src and data": [upload("data: a, src: plain, dst: /a"), /upload/],
    "numeric data": [upload("data: 1, dst: /a"), /upload/],
    "a decimal mode": [upload("data: a, dst: /a, perm: 420"), /upload/],
    "a mode taken from the source": [upload("src: script, dst: /a"), /upload/],
    "a numeric resource name": [own("name: 101"), /:1:27: a name without quotes can replace/],
    "a label without a value": [own("labels: { a: }"), /without a value/],
};

const UNAFFECTED: Readonly<Record<string, string>> = {
    "ordinary flags": flags("--debug", '--labels="a=b"', "--taints=a:NoSchedule", "--kubelet-extra-args=--a=1 --b=2"),
    "flags that change nothing": flags("--enable-worker", "--data-dir=/var/lib/k0s", "--force"),
    "ordinary fields": withFields("reset: false, noTaints: true, dataDir: /srv/k0s, environment: { A: b$ }"),
    "ordinary uploads": withFields("files: [{ src: plain, dstDir: /a }, { src: script, dst: /b, perm: 0755 }]"),
    "variables in the login, hooks and comments":
        k0sctl("role: controller, ssh: { address: c1, user: $HOSTS_TEST }, hooks: { a: $1 }") + "# $HOME",
    "a lower-case kind": RETIRED.replace("Cluster", "cluster"),
    "mkectl's hosts.yaml": `hosts: [{ role: controller, ${SSH}, installFlags: [--data-dir=/srv/k0s] }]`,
    "a dollar sign in pulumi-mke's format": own('name: "101", environment: { A: $HOSTS_TEST }'),
};

describe("hostsFromFile without strict: true", () => {
    const folder = new HostsFolder();
    const path = folder.file("hosts.yaml");
    const logged: string[] = [];
    const load = (text: string, options?: HostsFromFileOptions) => {
        writeFileSync(path, text);
        return hostsFromFile(path, options);
    };

    before(() => {
        mkdirSync(folder.file("directory"));
        for (const [name, mode] of Object.entries({ id: 0o600, plain: 0o644, script: 0o755, "directory/a": 0o644 })) {
            writeFileSync(folder.file(name), KEY);
            chmodSync(folder.file(name), mode);
        }
    });
    beforeEach(() => {
        process.env["HOSTS_TEST"] = "hunter2";
        logged.length = 0;
        mock.method(sdk.log, "warn", async (message: string) => void logged.push(message));
    });
    afterEach(() => {
        delete process.env["HOSTS_TEST"];
        mock.restoreAll();
    });
    after(() => folder.remove());

    for (const [what, [text, line]] of Object.entries(MISREAD)) {
        it(`refuses ${what}, and accepts it with the option`, () => {
            assert.throws(
                () => load(text),
                ({ message }: Error) => {
                    assert.match(message, line);
                    assert.match(message, /strict: true[^]*pulumi preview/);
                    assert.doesNotMatch(message, /hunter2/);
                    return true;
                },
            );
            assert.equal(load(text, { strict: true }).controllers.length, 1);
        });
    }

    for (const [what, text] of Object.entries(UNAFFECTED))
        it(`needs no option for ${what}`, () => assert.deepEqual(load(text), load(text, { strict: true })));

    it("treats strict: false like no option", () => {
        assert.throws(() => load(RETIRED, { strict: false }), /reset: true/);
    });

    it("names a retired host that follows many other refused lines", () => {
        const worker = (i: number): string => `role: worker, ssh: { address: w${i} }, installFlags: [--data-dir=/d]`;
        const workers = Array.from({ length: 30 }, (_, i) => worker(i));
        const text = k0sctl(`role: controller, ${SSH}`, ...workers, `${worker(30)}, reset: true`);
        assert.throws(() => load(text), /:6:\d+: --data-dir [^]*also line 7[^]*:36:\d+: reset: true/);
    });

    it("names the cause in a file that 0.15.0 accepted although it is invalid", () => {
        assert.throws(() => load(k0sctl(SSH)), /:5:7: role is required/);
        assert.throws(() => load(upload("data: echo $1, dst: /a")), /variable 1 is not set[^]*write \$\$/);
    });

    it("leaves a host with reset: true out once the option is set, with a warning", () => {
        assert.deepEqual(load(RETIRED, { strict: true }).workers, []);
        assert.match(logged.join(), /reset: true is left out/);
    });

    it("has no counterpart on the command line, which needs no flag", async () => {
        writeFileSync(path, RETIRED);
        const sink = { write: (text: string) => logged.push(text) };
        const nodes = await loadNodes(path, { stdin: Readable.from([]), stdout: sink, stderr: sink }, {});
        assert.equal(nodes.length, 1);
        assert.match(logged.join(), /reset: true is left out/);
        const refused = await pulumiMke(["inspect", folder.file("missing.yaml"), "--no-strict"]);
        assert.equal(refused.code, 4);
        assert.match(refused.stderr, /Unknown argument: strict/);
    });
});
