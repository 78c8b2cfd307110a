/** Tests how the provider maintains MkeConfig when it adds and removes nodes of an MKE 4 cluster. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "mocha";
import type { RawObject } from "../../../provider/model/raw-object";
import { artifact } from "../../world/support/registry-content";
import { fakeRegistry, CREDENTIALS, REPOSITORY } from "../../world/support/registry-server";
import { K0S_VERSION, fakeK0sBinary, RESOURCES, type Simulation, startSimulation } from "../../world/sim";
import type { KubeObject } from "../../world/sim/model/store";
import { hostEntry, MKE_CONFIGS, SimMke } from "../../world/sim/mke";
import { checkedInputs, checkAndCreate } from "../../world/sim/node-inputs";
import { controller, newRun, worker } from "../../world/support/provider";

const RESTARTED = "kubectl.kubernetes.io/restartedAt";

/** The cluster has two controllers, and MkeConfig lists them and one worker, as after `mkectl apply`. */
describe("the provider on a simulated MKE cluster", () => {
    let sim: Simulation;
    let mke: SimMke;
    /** The initial entries of `spec.hosts`. The last entry belongs to a machine outside the simulation. */
    const existingEntries = [hostEntry("10.77.0.11"), hostEntry("10.77.0.12"), hostEntry("10.77.0.99", "worker")];

    beforeEach(async () => {
        newRun();
        sim = await startSimulation({ speed: 30 });
        for (const index of [1, 2, 3]) sim.addHost(`c${index}`, { address: `10.77.0.1${index}` });
        sim.addHost("w1", { address: "10.77.0.31" });
        sim.bootstrapController("c1");
        sim.addJoinedNode("c2", "controller+worker");
        mke = new SimMke(sim.cluster, existingEntries);
    });

    afterEach(async () => {
        await sim.close();
    });

    function inputs(name: string, overrides: RawObject): RawObject {
        return {
            host: sim.getHost(name).address,
            connection: sim.connectionArgs(name),
            cluster: {
                controllers: ["c1", "c2"].map((other) => ({
                    host: sim.getHost(other).address,
                    connection: sim.connectionArgs(other),
                })),
            },
            owner: `test/${name}`,
            ...overrides,
        };
    }

    async function create(
        kind: typeof controller,
        name: string,
        overrides: RawObject = {},
    ): Promise<{ id: string; outs: RawObject }> {
        return checkAndCreate(kind, inputs(name, overrides));
    }

    const addresses = (): unknown[] => mke.hosts.map((host) => (host as { ssh: { address: string } }).ssh.address);
    const writes = (): string[] =>
        sim.events
            .filter(({ kind, detail }) => kind === "api-write" && detail.includes("mkeconfigs"))
            .map(({ detail }) => detail);
    const restarted = (namespace: string, name: string): boolean =>
        JSON.stringify(mke.deployment(namespace, name).spec?.["template"] ?? {}).includes(RESTARTED);

    it("adds a controller's entry and waits for the add-ons to scale and restart, and reverts both on removal", async () => {
        const { id, outs } = await create(controller, "c3", { labels: { zone: "a" } });
        const { host, port, user } = sim.bastion;
        assert.deepEqual(mke.hosts, [
            ...existingEntries,
            {
                role: "controller+worker",
                installFlags: ["--labels=zone=a"],
                ssh: {
                    ...{ address: "10.77.0.13", user: "root", port: 22, keyPath: "/keys/cluster.pem" },
                    bastion: { address: host, user, port, keyPath: "/keys/cluster.pem" },
                },
            },
        ]);
        assert.equal(mke.deployment("mke", "dex").status?.["readyReplicas"], 3);
        assert.ok(restarted("mke", "dex") && restarted("k0rdent", "kcm"));
        // The release was not Ready right after the join, and the provider did not write during that time.
        assert.deepEqual(mke.rejected, []);
        sim.assertInvariants();

        await controller.delete(id, outs);
        assert.deepEqual(mke.hosts, existingEntries);
        assert.equal(mke.deployment("k0rdent", "kcm").status?.["readyReplicas"], 2);
        sim.assertInvariants();
    });

    it("adds and removes a worker's entry without restarting add-ons", async () => {
        const overrides = {
            mke: { keyPath: "/keys/worker.pem" },
            installFlags: ["--debug"],
            privateAddress: "10.77.0.31",
        };
        const { id, outs } = await create(worker, "w1", overrides);
        assert.deepEqual(addresses(), ["10.77.0.11", "10.77.0.12", "10.77.0.99", "10.77.0.31"]);
        const entry = mke.hosts[3] as { role: string; ssh: { keyPath: string }; installFlags: unknown };
        assert.deepEqual(
            [entry.role, entry.ssh.keyPath, entry.installFlags],
            ["worker", "/keys/worker.pem", ["--debug"]],
        );
        assert.equal(restarted("mke", "dex"), false);
        await worker.delete(id, outs);
        assert.deepEqual(mke.hosts, existingEntries);
    });

    it("writes MkeConfig only once if a node is created or deleted twice", async () => {
        await create(worker, "w1");
        assert.equal(writes().length, 1);
        const { id, outs } = await create(worker, "w1");
        assert.equal(writes().length, 1);
        await worker.delete(id, outs);
        assert.equal(writes().length, 2);
        await worker.delete(id, outs);
        assert.equal(writes().length, 2);
        assert.deepEqual(mke.hosts, existingEntries);
    });

    it("preserves a concurrent change by another client", async () => {
        const concurrentEntry = hostEntry("10.77.0.98", "worker");
        mke.concurrentWrite = () =>
            mke.edit((spec) => (spec["hosts"] = [concurrentEntry, ...(spec["hosts"] as unknown[])]));
        const { id, outs } = await create(worker, "w1");
        assert.deepEqual(addresses(), ["10.77.0.98", "10.77.0.11", "10.77.0.12", "10.77.0.99", "10.77.0.31"]);
        mke.concurrentWrite = () => mke.edit((spec) => (spec["hosts"] = (spec["hosts"] as unknown[]).slice(1)));
        await worker.delete(id, outs);
        assert.deepEqual(mke.hosts, existingEntries);
    });

    it("retries while the webhook is unavailable", async () => {
        mke.webhook = "unavailable";
        const adding = create(worker, "w1");
        await sim.waitUntil("the webhook has rejected a write", () => mke.rejected.length > 0);
        mke.webhook = undefined;
        await adding;
        assert.equal(addresses().at(-1), "10.77.0.31");
    });

    it("fails with the webhook's message, and the next run completes the remaining steps", async () => {
        mke.webhook = { denies: "hosts: the licence ends at three" };
        let partialState: RawObject | undefined;
        await assert.rejects(
            create(worker, "w1"),
            (error: Error & { properties?: RawObject; id?: string; reasons?: string[] }) => {
                partialState = error.properties;
                assert.match(
                    `${error.message} ${error.reasons?.join()}`,
                    /admission webhook "mkeconfig\.mke\.mirantis\.com" denied the request: hosts: the licence ends at three/,
                );
                return true;
            },
        );
        assert.deepEqual(mke.hosts, existingEntries);
        assert.equal(sim.getHost("w1").units.get("k0sworker")?.active, "active");

        mke.webhook = undefined;
        const { outs } = await worker.update("id", partialState ?? {}, await checkedInputs(worker, inputs("w1", {})));
        assert.equal(outs["status"], "ready");
        assert.equal(addresses().at(-1), "10.77.0.31");
    });

    it("keeps a controller in state until its entry is removed, and then restarts the add-ons", async () => {
        const { id, outs } = await create(controller, "c3");
        for (const [namespace, name] of [
            ["mke", "dex"],
            ["k0rdent", "kcm"],
        ] as const) {
            const clearRestart = (object: KubeObject): void => {
                delete object.spec?.["template"];
            };
            sim.cluster.store.update(RESOURCES.deployments, name, clearRestart, namespace);
        }
        mke.webhook = { denies: "hosts: frozen" };
        for (const run of ["the first", "a second"]) {
            await assert.rejects(controller.delete(id, outs), { message: /hosts: frozen/ }, run);
            assert.equal(addresses().at(-1), "10.77.0.13");
            assert.deepEqual((await controller.read(id, outs)).props?.["drift"], [
                "k0s is not installed",
                "etcd does not list it as a member",
            ]);
        }
        mke.webhook = undefined;
        await controller.delete(id, outs);
        assert.deepEqual(mke.hosts, existingEntries);
        assert.ok(restarted("mke", "dex") && restarted("k0rdent", "kcm"));
        assert.deepEqual(await controller.read(id, outs), {});
        sim.assertInvariants();
    });

    it("changes nothing if MkeConfig lists the host with another role", async () => {
        mke.edit((spec) => (spec["hosts"] = [hostEntry("10.77.0.31", "controller+worker")]));
        await assert.rejects(create(worker, "w1"), /MkeConfig lists 10\.77\.0\.31 with role "controller\+worker"/);
        assert.equal(sim.getHost("w1").units.installed, undefined);
        assert.deepEqual(writes(), []);
    });

    it("installs k0s with --enable-cloud-provider if MkeConfig enables a cloud provider", async () => {
        mke.edit((spec) => (spec["cloudProvider"] = { enabled: true, provider: "aws" }));
        await create(worker, "w1");
        assert.ok(sim.getHost("w1").units.installed?.args.includes("--enable-cloud-provider"));
    });

    it("downloads k0s from MkeConfig's registry without sending the credentials to the host", async () => {
        const registry = await fakeRegistry("basic");
        try {
            await registry.push("v1", artifact({ content: fakeK0sBinary(K0S_VERSION), title: "k0s" }));
            const auths = { [registry.name]: CREDENTIALS };
            sim.cluster.store.create(RESOURCES.secrets, {
                metadata: { name: "pull", namespace: "mke" },
                data: { ".dockerconfigjson": Buffer.from(JSON.stringify({ auths })).toString("base64") },
            });
            const imageRegistry = { url: registry.name, caData: registry.ca, credentialsSecretName: "pull" };
            mke.edit((spec) => (spec["registries"] = { imageRegistry }));
            await create(worker, "w1", { k0s: { ociArtifact: `${registry.name}/${REPOSITORY}:v1` } });
            assert.equal(sim.getHost("w1").units.get("k0sworker")?.active, "active");
            assert.ok(registry.requests.some((line) => line.startsWith("storage")));
            const events = JSON.stringify(sim.events);
            assert.ok(!events.includes(CREDENTIALS.password));
        } finally {
            await registry.close();
        }
    });

    it("refuses a join while an MKE upgrade is in progress", async () => {
        mke.edit((spec) => (spec["version"] = "v4.2.2"));
        sim.cluster.store.update(
            MKE_CONFIGS,
            "mke",
            (object) => (object.status = { observedGeneration: 2, version: "v4.2.1" }),
            "mke",
        );
        await assert.rejects(
            create(worker, "w1"),
            /MkeConfig specifies version v4\.2\.2, but its status reports v4\.2\.1/,
        );
        assert.equal(sim.getHost("w1").units.installed, undefined);
    });
});
