import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, describe, it } from "mocha";
import { inspectionAsText } from "../../cli/text";
import type { Inspection, InspectionOutcome } from "../../provider/inspect/inspection";
import type { RawObject } from "../../provider/model/raw-object";
import { RESOURCES, type Simulation, startSimulation } from "../world/sim";
import { failFast } from "../world/sim/fail-fast";
import { checkAndCreate } from "../world/sim/node-inputs";
import { READ_ONLY_SCRIPTS } from "../world/support/read-only-scripts";
import { newRun, worker } from "../world/support/provider";
import { type Ended, HostsFolder, pulumiMke } from "./command";

const CONTROLLERS = ["c1", "c2", "c3"];

describe("pulumi-mke inspect", function () {
    this.timeout("10m");
    let sim: Simulation;
    let outputs: RawObject;
    const folder = new HostsFolder();

    before(async () => {
        newRun();
        sim = await startSimulation({ flapNewNodes: false });
        [...CONTROLLERS, "w1", "w2", "n1", "x1"].forEach((name, i) =>
            sim.addHost(name, { address: `10.74.0.${11 + i}` }),
        );
        sim.bootstrapController("c1");
        for (const name of ["c2", "c3"]) sim.addJoinedNode(name, "controller+worker");
        for (const name of ["w1", "w2"]) sim.addJoinedNode(name, "worker");
        const { outs } = await checkAndCreate(worker, {
            host: addressOf("w1"),
            connection: sim.connectionArgs("w1"),
            cluster: { controllers: [{ host: addressOf("c1"), connection: sim.connectionArgs("c1") }] },
            labels: { zone: "a" },
            owner: "acme/infra/prod/w1",
        });
        outputs = outs;
    });
    after(async () => {
        await sim.close();
        folder.remove();
    });

    const addressOf = (name: string): string => sim.getHost(name).address;
    const entries = (...names: string[]): RawObject[] => names.map((name) => ({ name, host: addressOf(name) }));

    /** The files of the keys are what a login is made of. */
    function assertNoSecret({ stdout, stderr }: Ended): void {
        for (const name of ["id", "bastion"]) {
            const lines = readFileSync(folder.file(name), "utf8").split("\n");
            const planted = lines.filter((line) => line.length > 30 && !line.startsWith("---"));
            assert.ok(planted.length > 0);
            for (const line of planted) assert.ok(!(stdout + stderr).includes(line));
        }
    }

    it("ends with 0 where all is as described, and changes nothing", async () => {
        const file = folder.write(sim, { controllers: entries(...CONTROLLERS), workers: entries("w1", "w2") });
        const began = sim.events.length;
        const ended = await pulumiMke(["inspect", file]);
        assert.equal(ended.code, 0, ended.stdout);
        assert.match(ended.stdout, /^w1 +10\.74\.0\.14 +worker +in sync +running +w1 in acme\/infra\/prod$/m);
        assert.ok(ended.stdout.trimEnd().split("\n").length <= 24, ended.stdout);
        const detailed = await pulumiMke(["inspect", "--steps", file]);
        assert.match(detailed.stdout, /^ +delete: remove\n +1\. /m);
        assert.match(ended.stderr, /^inspected 6 of 6: /m);
        assertNoSecret(ended);
        const events = sim.events.slice(began);
        const changes = events.filter(({ kind, detail }) => kind === "program" && !READ_ONLY_SCRIPTS.has(detail));
        assert.deepEqual([changes, events.filter(({ kind }) => /write/.test(kind))], [[], []]);
    });

    for (const [topic, name, contacted] of [
        ["stranded-workers", "w2", ["w2"]],
        ["stranded-workers", "c2", ["w1", "w2"]],
        ["other-owner", "c2", []],
    ] as const) {
        it(`lets explain ${topic} for the address of ${name} contact only the workers that it may name`, async () => {
            const file = folder.write(sim, { controllers: entries(...CONTROLLERS), workers: entries("w1", "w2") });
            const byName = await pulumiMke(["explain", topic, file, "--node", name]);
            for (const { commandLines } of sim.hosts) commandLines.splice(0);
            const { code, stdout } = await pulumiMke(["explain", topic, file, "--node", addressOf(name)]);
            assert.deepEqual([code, stdout], [0, byName.stdout]);
            assert.deepEqual(
                ["w1", "w2"].filter((worker) => sim.getHost(worker).commandLines.length > 0),
                contacted,
            );
        });
    }

    it("lets explain put no other worker in the place of a dead one", async () => {
        const file = folder.write(sim, { controllers: entries(...CONTROLLERS), workers: entries("w1", "w2") });
        sim.getHost("w2").powerOff();
        try {
            for (const node of ["w2", addressOf("w2")]) {
                const { stdout } = await pulumiMke([
                    "explain",
                    "stranded-workers",
                    file,
                    "--node",
                    node,
                    "--timeout",
                    "2",
                ]);
                assert.match(stdout, /^WORKER \(the name of its Node\): none found$/m);
                assert.match(stdout, /annotate node WORKER /);
            }
        } finally {
            sim.getHost("w2").powerOn();
        }
    });

    it("prints the inputs for a label that the file does not declare, and still ends with 0", async () => {
        const setLabels = (labels: Record<string, string>) =>
            sim.cluster.store.update(RESOURCES.nodes, "w2", ({ metadata }) => (metadata.labels = labels));
        const { labels = {} } = sim.cluster.store.get(RESOURCES.nodes, "w2")?.metadata ?? {};
        setLabels({ ...labels, disk: "ssd" });
        const file = folder.write(sim, { controllers: entries(...CONTROLLERS), workers: entries("w1", "w2") });
        const { code, stdout } = await pulumiMke(["inspect", file]);
        setLabels(labels);
        assert.equal(code, 0);
        assert.match(stdout.replace(/\s+/g, " "), /a replacement would not get .* labels: \{ "disk": "ssd" \}/);
    });

    it("lists each local volume's fate, the steps that rules add, and a rule that matches nothing", async () => {
        const apps = ["db", "cache"].map((name) =>
            sim.cluster.apps.add({ name, kind: "StatefulSet", volume: "local", on: ["w1"] }),
        );
        const rules = [
            { selector: "app=typo", pods: "wait" },
            { selector: "app=cache", volumes: "discard" },
            { volumes: "move" },
        ];
        const workers = entries("w1", "w2").map((entry) => ({ ...entry, drain: { rules } }));
        const { stdout, stderr } = await pulumiMke([
            "inspect",
            "--steps",
            folder.write(sim, { controllers: entries(...CONTROLLERS), workers }),
        ]);
        for (const app of apps) {
            app.delete();
            app.deleteClaim(`data-${app.options.name}-0`);
        }
        const text = (stdout + stderr).replace(/\s+/g, " ");
        for (const part of [
            /data-db-0 would be moved to another Node \(0.0 MiB\)/,
            /data-cache-0 would be deleted/,
            /rules\[0\]` matches no pod/,
            /copying volumes.*deleting local claims/,
        ])
            assert.match(text, part);
        assert.doesNotMatch(text, /rules\[[12]/);
    });

    it("reads the state of a stack, and ends with 2 where a node has drifted", async () => {
        sim.world.runAtomically(() =>
            sim.cluster.store.update(RESOURCES.nodes, "w1", ({ metadata }) => (metadata.labels = {})),
        );
        const secret = { "4dabf18193072939515e22adb298388d": "1b47061264138c4ac30d75fd1eb44270" };
        const { connection, ...plain } = outputs;
        const resource = {
            urn: "urn:pulumi:prod::infra::pulumi-nodejs:dynamic/mke:WorkerNode::w1",
            type: "pulumi-nodejs:dynamic/mke:WorkerNode",
            outputs: { ...plain, connection: { ...secret, plaintext: JSON.stringify(connection) } },
        };
        const stack = (one: object): string => JSON.stringify({ version: 3, deployment: { resources: [one] } });
        const ended = await pulumiMke(["inspect", "--json", "-"], stack(resource));
        const { hosts, result } = JSON.parse(ended.stdout) as Inspection & { readonly result: InspectionOutcome };
        const [w1] = hosts;
        assert.deepEqual([ended.code, result, w1?.drift], [2, "drift", ["label zone of Node w1 is missing"]]);
        assert.deepEqual(w1?.update, { does: "adopt", steps: ["marking the node"], notes: [] });
        assertNoSecret(ended);

        const encrypted = { ...resource, outputs: { ...plain, connection: { ...secret, ciphertext: "v1:x" } } };
        const refused = await pulumiMke(["inspect", "-"], stack(encrypted));
        assert.deepEqual([refused.code, refused.stdout], [4, ""]);
        assert.match(refused.stderr, /secrets in the export are encrypted\n.*--show-secrets/);
    });

    it("tells a ghost, a stranger and a blank host from each other, and ends with 3", async () => {
        sim.bootstrapController("x1");
        sim.world.runAtomically(() => sim.cluster.etcd.add("10.74.0.77", false));
        const workers = [...entries("w2", "n1"), { ...entries("w1")[0], labels: { zone: "a" } }];
        const file = folder.write(sim, {
            cluster: { id: sim.cluster.id },
            controllers: entries(...CONTROLLERS, "x1"),
            workers,
        });
        const ended = await pulumiMke(["inspect", "--json", file]);
        const found = JSON.parse(ended.stdout) as Inspection & { readonly result: InspectionOutcome };
        const states = Object.fromEntries(
            found.hosts.map(({ name, state, scenario }) => [name, [state, scenario?.number]]),
        );
        assert.deepEqual(states, {
            // The ghost is drift of each controller.
            ...Object.fromEntries(CONTROLLERS.map((name) => [name, ["drift", 2]])),
            w1: ["drift", 2],
            w2: ["as-described", 2],
            n1: ["refused", 1],
            x1: ["refused", 5],
        });
        assert.deepEqual([ended.code, found.result], [3, "refused"]);
        assertNoSecret(ended);
        const text = inspectionAsText(found);
        assert.match(text, /^ghost members .*:\n +[0-9a-f]+ +10\.74\.0\.77 +voter +unhealthy$/m);
        assert.match(text, /^x1: running in another cluster\n(?: .*\n)*? +create: refused, .* in another cluster$/m);
        assert.match(text, /^n1: blank host\n(?: .*\n)*? +create: refused, etcd member <unnamed> at 10\.74\.0\.77/m);

        const explained = await pulumiMke(["explain", "ghost-member", file]);
        assert.equal(explained.code, 0, explained.stderr);
        assert.match(explained.stdout, /^k0s etcd leave --peer-address 10\.74\.0\.77$/m);
        assert.match(explained.stdout, /^# helper \(c1 at 10\.74\.0\.11, /m);
        assertNoSecret(explained);
        const unknown = await pulumiMke(["explain", "other-owner", file, "--node", "w9"]);
        assert.deepEqual([unknown.code, unknown.stdout], [4, ""]);
        assert.match(unknown.stderr, /node w9 was not found in .* or in the cluster/);
    });
});

it("pulumi-mke inspect warns about an external address that reaches no API server", async () => {
    const [sim, folder] = [await startSimulation(), new HostsFolder()];
    try {
        const { address } = sim.addHost("c1", { address: "10.74.1.11" });
        sim.addNetworkLoadBalancer("10.74.1.100");
        sim.bootstrapController("c1", { spec: { api: { externalAddress: "10.74.1.100" } } });
        const { stdout } = await pulumiMke([
            "inspect",
            folder.write(sim, { controllers: [{ name: "c1", host: address }] }),
        ]);
        assert.match(stdout.replace(/\s+/g, " "), /externalAddress \(10.74.1.100:6443\) reaches no API server/);
    } finally {
        await sim.close();
        folder.remove();
    }
});

it("pulumi-mke inspect reports k0s on each host without quorum, and explain fills in the controllers", async function () {
    this.timeout("2m");
    const [sim, folder] = [await startSimulation({ speed: 200, flapNewNodes: false }), new HostsFolder()];
    try {
        const workers = ["w1", "w2", "w3", "n1"];
        [...CONTROLLERS, ...workers].forEach((name, i) => sim.addHost(name, { address: `10.74.2.${11 + i}` }));
        failFast(sim);
        sim.bootstrapController("c1");
        for (const name of ["c2", "c3"]) sim.addJoinedNode(name, "controller+worker");
        for (const name of ["w1", "w2", "w3"]) sim.addJoinedNode(name, "worker");
        for (const name of ["c2", "c3", "w2"]) sim.getHost(name).stopService();
        sim.getHost("c3").files.removeTree("/var/lib/k0s/etcd");
        sim.getHost("w3").powerOff();
        await sim.runFor(120);
        const entry = (name: string): RawObject => ({
            name,
            host: sim.getHost(name).address,
            connection: { dialErrorLimit: 0 },
        });
        const file = folder.write(sim, { controllers: CONTROLLERS.map(entry), workers: workers.map(entry) });

        const { code, stdout } = await pulumiMke(["inspect", "--json", file]);
        const found = JSON.parse(stdout) as Inspection;
        assert.equal(code, 1);
        assert.deepEqual(
            found.hosts.map(({ service }) => service),
            ["running", "stopped", "no-data", "running", "stopped", "unreachable", "blank"],
        );
        assert.match(inspectionAsText(found), /^c3 .* unknown +no etcd database$/m);
        const explained = await pulumiMke(["explain", "quorum", file]);
        assert.match(explained.stdout, /^for address in 10\.74\.2\.11 10\.74\.2\.12 10\.74\.2\.13;/m);
    } finally {
        await sim.close();
        folder.remove();
    }
});
