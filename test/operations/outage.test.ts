import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "mocha";
import type { NodeProvider } from "../../provider";
import { closeAll } from "../../provider/adapters/ssh/pool";
import { logInto } from "../../provider/basics/log";
import type { RawObject } from "../../provider/model/raw-object";
import { HostsFolder, pulumiMke } from "../cli/command";
import { K0S_VERSION, type Simulation, startSimulation } from "../world/sim";
import { failFast } from "../world/sim/fail-fast";
import { checkedInputs, checkAndCreate, nodeInputsFor } from "../world/sim/node-inputs";
import { publishRelease } from "../world/sim/release";
import { differences } from "../world/engine/convergence";
import { controller, newRun, worker } from "../world/support/provider";

const OLD = ["c1", "c2", "c3"];
const CONFIG = { spec: { network: { nodeLocalLoadBalancing: { enabled: true } } } };

describe("a control plane that is down", function () {
    this.timeout("2m");
    let sim: Simulation;
    let folder: HostsFolder;
    const addressOf = (name: string): string => sim.getHost(name).address;
    const kindOf = (name: string): NodeProvider => (name === "w1" ? worker : controller);
    const login = (): RawObject => ({ ...sim.connectionArgs("c1"), dialErrorLimit: 0 });
    const program = (name: string, controllers = OLD): RawObject =>
        nodeInputsFor(sim, name, {
            connection: login(),
            cluster: { controllers: controllers.map((one) => ({ host: addressOf(one), connection: login() })) },
            ...(name !== "w1" && { backup: { skip: true } }),
        });
    const hostsFile = (): string =>
        folder.write(sim, {
            controllers: OLD.map((name) => ({ host: addressOf(name), connection: { dialErrorLimit: 0 } })),
            workers: [addressOf("w1")],
        });

    function nextRun(): void {
        closeAll();
        newRun();
    }

    beforeEach(async () => {
        nextRun();
        sim = await startSimulation({ speed: 200, flapNewNodes: false });
        folder = new HostsFolder();
        [...OLD, "c4", "w1"].forEach((name, index) => sim.addHost(name, { address: `10.77.0.${11 + index}` }));
        failFast(sim);
        sim.bootstrapController("c1", CONFIG);
        for (const name of ["c2", "c3"]) sim.addJoinedNode(name, "controller+worker", CONFIG);
        sim.addJoinedNode("w1", "worker");
    });

    afterEach(async () => {
        logInto(undefined);
        nextRun();
        folder.remove();
        await sim.close();
    });

    it("is reported by inspect first and once, with the step that restores quorum", async () => {
        for (const name of ["c1", "c2"]) sim.getHost(name).powerOff();
        await sim.runFor(120);
        const { code, stdout } = await pulumiMke(["inspect", hostsFile()]);
        assert.equal(code, 1);
        assert.match(stdout, /^cluster: etcd has lost quorum: it needs 2 of its 3 members, and has 1/);
        assert.match(
            stdout,
            /^Bring back at least 1 of 10.77.0.11, 10.77.0.12 .*\n.*pulumi-mke backup.*\nOnly if .* --gone 10.77.0.11 --gone 10.77.0.12`/m,
        );
        assert.equal(stdout.match(/Bring back/g)?.length, 1);
        assert.doesNotMatch(stdout, /rotating|credentials|firewall/);

        sim.getHost("c1").powerOn();
        await sim.runFor(120);
        const after = await pulumiMke(["inspect", hostsFile()]);
        assert.match(
            after.stdout,
            /^cluster: serving, with 2 of 3 etcd voters healthy.*\nRecover or replace 10.77.0.12:/,
        );
    });

    it("makes an update advise starting k0s, not a restore, if all controllers are only stopped", async () => {
        const inputs = await checkedInputs(controller, program("c1"));
        const { id, outs } = await controller.create(inputs);
        for (const name of OLD) sim.getHost(name).stopService();
        nextRun();
        const { props = {} } = await controller.read(id, outs);
        await assert.rejects(controller.update(id, props, inputs), ({ message }: Error) => {
            assert.match(message, /^Run `systemctl start k0scontroller` on 10.77.0.11, 10.77.0.12, 10.77.0.13\./m);
            assert.doesNotMatch(message, /pulumi-mke restore/);
            return true;
        });

        for (const name of OLD) sim.getHost(name).startService();
        await sim.runFor(120);
        assert.deepEqual((await controller.update(id, props, inputs)).outs["drift"], []);
    });

    it("dials the hosts that a restore declared gone only until it has read a worker", async () => {
        publishRelease(sim, K0S_VERSION);
        const state = new Map<string, { id: string; outs: RawObject }>();
        for (const name of [...OLD, "w1"]) state.set(name, await checkAndCreate(kindOf(name), program(name)));
        const [archive = ""] = (
            await pulumiMke(["backup", hostsFile(), "--to", folder.path, "--unencrypted"])
        ).stdout.split(" ");
        for (const name of OLD) sim.getHost(name).powerOff();
        const flags = [...OLD.flatMap((name) => ["--gone", addressOf(name)]), "--confirm", sim.cluster.id];
        const restored = await pulumiMke([
            "restore",
            hostsFile(),
            "--from",
            archive,
            "--on",
            addressOf("c4"),
            ...flags,
        ]);
        assert.equal(restored.code, 0, restored.stderr);

        nextRun();
        let [dials, log] = [0, ""];
        logInto({ write: (line: string) => (log += line) });
        const { network } = sim.world;
        const route = network.route.bind(network);
        network.route = (from, address, port) => {
            if (port === 22 && OLD.map(addressOf).includes(address)) dials += 1;
            return route(from, address, port);
        };
        const refresh = async (name: string): Promise<void> => {
            const { id, outs } = state.get(name) ?? assert.fail(name);
            state.set(name, { id, outs: (await kindOf(name).read(id, outs)).props ?? {} });
        };
        await refresh("w1");
        const first = dials;
        await Promise.all(OLD.map(refresh));

        const successor = await checkedInputs(controller, { ...program("c4", ["c4"]), owner: program("c1")["owner"] });
        await controller.diff("c1", state.get("c1")?.outs ?? {}, successor);
        assert.match(log, /joins first; then 10.77.0.11 is dropped from the state/);
        await controller.create(successor);
        const w1 = state.get("w1") ?? assert.fail();
        const news = await checkedInputs(worker, program("w1", ["c4"]));
        await worker.diff(w1.id, w1.outs, news);
        await worker.update(w1.id, w1.outs, news);
        for (const { id, outs } of OLD.flatMap((name) => state.get(name) ?? [])) await controller.delete(id, outs);
        assert.equal(dials - first, 0);
        assert.match(log, /the cluster was restored without 10.77.0.11, 10.77.0.12, 10.77.0.13/);
        assert.doesNotMatch(log, /firewall|ERASED|make these hosts reachable/);
        assert.deepEqual(differences(sim, ["c4", "w1"]), []);
        for (const name of ["c4", "w1"])
            assert.doesNotMatch(sim.getHost(name).files.text("/etc/pulumi-mke/node.json") ?? "lost", /lost/);
    });
});
