import assert from "node:assert/strict";
import { readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { after, before, describe, it } from "mocha";
import { parse } from "yaml";
import { TOPICS } from "../../provider/basics/topics";
import { type Simulation, startSimulation } from "../world/sim";
import { complaintsAbout } from "../docs/compiler";
import { HostsFolder, pulumiMke } from "./command";

const K0SCTL = `
apiVersion: k0sctl.k0sproject.io/v1beta1
kind: Cluster
spec:
  hosts:
    - role: controller+worker
      ssh: { address: 10.0.0.11, user: ops, keyPath: ~/.ssh/id }
      hooks: { apply: { before: [date] } }
    - role: controller
      ssh: { address: 10.0.0.12, user: root, keyPath: /keys/other }
    - role: worker
      hostname: w1
      installFlags: ["--labels=zone=a"]
      ssh: { address: 10.0.0.21, user: ops, keyPath: ~/.ssh/id }
  k0s: { version: 1.36.3+k0s.2, dynamicConfig: true }
`;
const MKE4 = `
apiVersion: mke.mirantis.com/v1
kind: MkeConfig
spec:
  hosts:
    - { role: controller+worker, ssh: { address: 10.0.0.11, port: 22, keyPath: id } }
    - { role: worker, ssh: { address: 10.0.0.21, port: 22, keyPath: id } }
  apiServer: { externalAddress: api.example.com }
`;

describe("pulumi-mke", function () {
    this.timeout("5m");
    const folder = new HostsFolder();
    after(() => folder.remove());

    it("ends with 4 and a sentence where the arguments are wrong", async () => {
        for (const args of [[], ["inspekt"], ["inspect", "--jsn"], ["explain", "nothing"], ["backup"]]) {
            const { code, stdout, stderr } = await pulumiMke(args);
            assert.deepEqual([code, stdout], [4, ""], args.join(" "));
            assert.match(stderr, /^pulumi-mke: .*\(see npx --no-install pulumi-mke --help\)\n$/s);
        }
        const { code, stderr } = await pulumiMke(["inspect", folder.file("nowhere.yaml")]);
        assert.equal(code, 4);
        assert.match(stderr, /^reading .*nowhere\.yaml: the file does not exist\n.*pulumi stack export/);
    });

    it("helps, and completes commands for the shell", async () => {
        const { code, stdout } = await pulumiMke(["--help"]);
        assert.equal(code, 0);
        for (const name of ["inspect", "kubeconfig", "explain", "convert", "backup"]) {
            assert.match(stdout, new RegExp(`^  pulumi-mke ${name} `, "m"));
        }
        assert.match((await pulumiMke(["completion"])).stdout, /pulumi-mke --get-yargs-completions/);
    });

    it("explains each topic that an error names", async () => {
        for (const topic of TOPICS) {
            const { code, stdout } = await pulumiMke(["explain", topic]);
            assert.equal(code, 0);
            assert.ok(stdout.startsWith(`## ${topic}\n`) && stdout.length > 100);
            assert.equal(stdout.match(/^## /gm)?.length, 1);
        }
        const list = (await pulumiMke(["explain"])).stdout;
        assert.deepEqual(new Set(list.match(/(?<=^ {2})\S+/gm)), new Set(TOPICS));
        assert.match(list, /^etcd's members are wrong:\n( .*\n)* {2}ghost-member +An etcd member has no controller$/m);
    });

    it("converts files of k0sctl and mkectl into programs that the compiler accepts", async () => {
        const programs = new Map<string, string>();
        for (const [name, text] of Object.entries({ k0sctl: K0SCTL, mke4: MKE4 })) {
            writeFileSync(folder.file(`${name}.yaml`), text);
            const { code, stdout, stderr } = await pulumiMke(["convert", folder.file(`${name}.yaml`)]);
            assert.deepEqual([code, stderr], [0, ""]);
            programs.set(`${name}-converted.ts`, stdout);
        }
        assert.deepEqual(complaintsAbout(programs), []);
        const [k0sctl = "", mke4 = ""] = programs.values();
        assert.match(
            k0sctl,
            /^\/\/ k0sctl\.yaml:8:7: hooks are not converted: .*\nnew mke\.MkeControllerNode\("10\.0\.0\.11", \{$/m,
        );
        assert.match(
            k0sctl,
            /^\/\/ k0sctl\.yaml:15:33: dynamicConfig is not converted: the cluster keeps its current setting$/m,
        );
        assert.match(k0sctl, /^new mke\.MkeWorkerNode\("w1", \{\n(?: .*\n)* +labels: \{\n +zone: "a",$/m);
        assert.match(mke4, /^\/\/ mke4\.yaml:8:3: apiServer: not converted; mkectl still applies these settings$/m);
    });

    describe("on a cluster", () => {
        let sim: Simulation;
        let file: string;

        before(async () => {
            sim = await startSimulation({ flapNewNodes: false });
            sim.addHost("c1", { address: "10.75.0.11" });
            sim.bootstrapController("c1");
            file = folder.write(sim, { controllers: ["10.75.0.11"] });
        });
        after(() => sim.close());

        it("prints a kubeconfig, or writes it for its owner alone, and leaves nothing in the cluster", async () => {
            const began = sim.events.length;
            const { code, stdout } = await pulumiMke(["kubeconfig", file]);
            assert.equal(code, 0);
            const { clusters } = parse(stdout) as { clusters: { cluster: { server: string } }[] };
            assert.equal(clusters[0]?.cluster.server, "https://10.75.0.11:6443");
            const to = folder.file("kubeconfig");
            writeFileSync(to, "an old one", { mode: 0o644 });
            const written = await pulumiMke(["kubeconfig", file, "--to", to]);
            assert.deepEqual([written.code, written.stdout], [0, ""]);
            assert.equal(readFileSync(to, "utf8"), stdout);
            assert.equal(statSync(to).mode & 0o777, 0o600);
            assert.deepEqual(
                sim.events.slice(began).filter(({ kind }) => /write/.test(kind)),
                [],
            );
            const { code: unknown, stderr } = await pulumiMke(["kubeconfig", file, "--user", "deployer"]);
            assert.equal(unknown, 4);
            assert.match(stderr, /no certificate for deployer/);
        });

        it("backs the cluster up, and never in the clear unless that is said", async () => {
            const to = folder.file("backups");
            const refused = await pulumiMke(["backup", file, "--to", to]);
            assert.equal(refused.code, 4);
            assert.match(refused.stderr, /either a passphrase in PULUMI_MKE_BACKUP_PASSPHRASE or --unencrypted/);
            const { code, stdout } = await pulumiMke(["backup", file, "--to", to, "--unencrypted"]);
            assert.equal(code, 0);
            const [name = "", ...more] = readdirSync(to);
            assert.match(name, /^\d{8}T\d{6}Z-c1-backup\.tar\.gz$/);
            assert.deepEqual(more, []);
            assert.ok(stdout.includes(name));
            assert.equal(statSync(`${to}/${name}`).mode & 0o777, 0o600);
        });
    });
});
