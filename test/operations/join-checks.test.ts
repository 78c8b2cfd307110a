import assert from "node:assert/strict";
import { afterEach, describe, it } from "mocha";
import { completeInputs } from "../../provider/inputs/check";
import type { RawObject } from "../../provider/model/raw-object";
import { dryRunBootstrap } from "../../provider/operations/bootstrap/first-controller";
import { checkSuccessor } from "../../provider/operations/delete/check-successor";
import { dryRun } from "../../provider/operations/dry-run";
import type { NodeOutputs } from "../../provider/state/outputs";
import { K0S_VERSION, type Simulation, startSimulation } from "../world/sim";
import { checkedInputs, checkAndCreate, nodeInputsFor } from "../world/sim/node-inputs";
import { READ_ONLY_SCRIPTS } from "../world/support/read-only-scripts";
import { controller, newRun } from "../world/support/provider";
import { DROP_IN, LEGACY_DROP_IN, upgradeTo } from "../world/support/upgrade";

const auditPolicy = (path: string): RawObject => ({
    k0sConfig: { spec: { api: { extraArgs: { "audit-policy-file": path } } } },
});

describe("the checks of a join", function () {
    this.timeout("2m");
    let sim: Simulation;

    afterEach(async () => {
        await sim.close();
    });

    /** c1 and c2 are controllers, and c3 is blank. */
    async function start(k0s = K0S_VERSION): Promise<void> {
        newRun();
        sim = await startSimulation({ speed: 40, flapNewNodes: false });
        for (const name of ["c1", "c2"]) sim.addHost(name, { address: `10.77.0.1${name.slice(1)}`, k0s });
        sim.addHost("c3", { address: "10.77.0.13" });
        sim.bootstrapController("c1");
        sim.addJoinedNode("c2", "controller+worker");
    }

    async function adopt(name: string): Promise<NodeOutputs> {
        return (await checkAndCreate(controller, nodeInputsFor(sim, name))).outs as unknown as NodeOutputs;
    }

    describe("before a delete-first replacement", () => {
        const check = (old: NodeOutputs, more: RawObject): Promise<void> =>
            checkSuccessor(newRun(), old, completeInputs("controller", nodeInputsFor(sim, "c2", more)), true);

        it("refuse a k0s.yaml that refers to a file which is missing, or which the reset deletes", async () => {
            await start();
            const old = await adopt("c2");
            for (const path of ["/etc/k0s/kept.yaml", "/var/lib/k0s/erased.yaml"])
                sim.getHost("c2").files.write(path, "");
            await check(old, auditPolicy("/etc/k0s/kept.yaml"));
            for (const path of ["/etc/k0s/typo.yaml", "/var/lib/k0s/erased.yaml"])
                await assert.rejects(check(old, auditPolicy(path)), {
                    message: new RegExp(`exist neither .*\\n.*${path}`),
                });
        });

        it("let `files` replace only what the reset deletes, and read each source", async () => {
            await start();
            const old = await adopt("c2");
            const [kept, erased] = ["/etc/k0s/kept.yaml", "/var/lib/k0s/erased.yaml"];
            for (const path of [kept, erased]) sim.getHost("c2").files.write(path, "old");
            await check(old, { files: { [erased]: { content: "new" } } });
            await assert.rejects(check(old, { files: { [kept]: { content: "new" } } }), { message: /would overwrite/ });
            await assert.rejects(check(old, { files: { [erased]: { source: "/no/such/file" } } }), {
                message: /cannot be read/,
            });
        });

        it("refuse a flag that k0s does not have, also if only the transferred binary can tell", async () => {
            await start("v1.35.4+k0s.0");
            const old = await adopt("c2");
            for (const more of [{}, upgradeTo(sim, K0S_VERSION)])
                await assert.rejects(check(old, { ...more, installFlags: ["--unknown"] }), { message: /unknown flag/ });
            assert.deepEqual(sim.getHost("c2").files.list("/usr/local/bin"), ["k0s"]);
        });

        it("refuse k0s 1.36 beside a drop-in for containerd 1, on the helper or on the host", async () => {
            await start("v1.35.4+k0s.0");
            const old = await adopt("c2");
            const upgrade = upgradeTo(sim, K0S_VERSION);
            await check(old, upgrade);
            sim.getHost("c1").files.write(
                DROP_IN,
                `${LEGACY_DROP_IN}[plugins."io.containerd.grpc.v1.cri".registry]\nconfig_path = "/etc/certs.d"\n`,
            );
            await assert.rejects(check(old, upgrade), { topic: "upgrade-refused", message: /would copy a drop-in/ });
            sim.getHost("c2").files.write(DROP_IN, LEGACY_DROP_IN);
            await assert.rejects(check(old, upgrade), { topic: "upgrade-refused", message: /Convert or remove/ });
        });
    });

    it("refuse a rebuild before it removes anything, and ignore the disk space that its reset frees", async () => {
        await start();
        sim.addJoinedNode("c3", "controller+worker");
        const { id, outs } = await checkAndCreate(controller, nodeInputsFor(sim, "c3"));
        sim.getHost("c3").stopService();
        sim.getHost("c3").files.removeTree("/var/lib/k0s/etcd");
        await sim.runFor(120);
        const { props = {} } = await controller.read(id, outs);
        const since = sim.events.length;
        const rebuild = async (more: RawObject): Promise<unknown> =>
            controller.update(id, props, await checkedInputs(controller, nodeInputsFor(sim, "c3", more)));
        await assert.rejects(rebuild({ preflight: { minCpus: 64 } }), { message: /cannot be added again: CPUs/ });
        await assert.rejects(rebuild({ k0s: { version: "v1.31.9+k0s.0" } }), { topic: "version-mismatch" });
        await assert.rejects(rebuild({ preflight: { minDiskMiB: 1e9 }, ...auditPolicy("/etc/k0s/typo.yaml") }), {
            message: /cannot be added again: .*\n.*typo\.yaml/,
        });
        assert.deepEqual(
            sim.events.slice(since).filter(({ kind, detail }) => kind === "program" && !READ_ONLY_SCRIPTS.has(detail)),
            [],
        );
    });

    it("refuse in a dry run what the join refuses", async () => {
        await start();
        const plan = async (more: RawObject = {}): Promise<string> => {
            const inputs = completeInputs("controller", nodeInputsFor(sim, "c3", more));
            const { create } = await dryRun(newRun(), inputs, undefined);
            return create.kind === "refuse" ? [create.what, ...create.evidence].join("\n") : create.steps.kind;
        };
        assert.equal(await plan(), "join");
        assert.match(await plan({ preflight: { minCpus: 64 } }), /^CPUs: \d+ found/);
        assert.match(await plan(auditPolicy("/etc/k0s/typo.yaml")), /exist neither .*\s+.*typo\.yaml/);
        const { address } = sim.addHost("c4", { address: "10.77.0.14", clockSkew: 3600 });
        assert.match(await plan({ host: address, connection: sim.connectionArgs("c4") }), /^its clock is \d+ s ahead/);
    });

    it("refuse a bootstrap if `files` conflicts on a host that joins later", async () => {
        newRun();
        sim = await startSimulation({ speed: 40 });
        const { address } = sim.addHost("c1", { address: "10.77.0.11" });
        sim.addHost("w1", { address: "10.77.0.21" }).files.write("/etc/motd", "theirs");
        const cluster = { controllers: [{ host: address, connection: sim.connectionArgs("c1") }] };
        const first = completeInputs(
            "controller",
            nodeInputsFor(sim, "c1", { cluster, k0s: { version: K0S_VERSION } }),
        );
        const files = { "/etc/motd": { content: "ours" } };
        const plan = await dryRunBootstrap(first, [
            completeInputs("worker", nodeInputsFor(sim, "w1", { cluster, files })),
        ]);
        assert.match(
            plan.kind === "refuse" ? plan.evidence.join() : plan.kind,
            /^10\.77\.0\.21: `files` would overwrite/,
        );
    });
});
