import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "mocha";
import { closeAll } from "../../provider/adapters/ssh/pool";
import type { Bag } from "../../provider/model/bag";
import { HostsFolder, pulumiMke } from "../cli/command";
import { type Simulation, startSimulation } from "../world/sim";
import { failFast } from "../world/sim/fail-fast";
import { checked, programOf } from "../world/sim/program-of";
import { controller, newRun } from "../world/support/provider";

const OLD = ["c1", "c2", "c3"];
const CONFIG = { spec: { network: { nodeLocalLoadBalancing: { enabled: true } } } };

describe("a control plane that is down", function () {
    this.timeout("2m");
    let sim: Simulation;
    let folder: HostsFolder;
    const addressOf = (name: string): string => sim.find(name).address;
    const login = (): Bag => ({ ...sim.connectionArgs("c1"), dialErrorLimit: 0 });
    const program = (name: string, controllers = OLD): Bag =>
        programOf(sim, name, {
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
        sim = await startSimulation({ speed: 200, wobble: false });
        folder = new HostsFolder();
        [...OLD, "c4", "w1"].forEach((name, index) => sim.host(name, { address: `10.77.0.${11 + index}` }));
        failFast(sim);
        sim.bootstrapController("c1", CONFIG);
        for (const name of ["c2", "c3"]) sim.addSettled(name, "controller+worker", CONFIG);
        sim.addSettled("w1", "worker");
    });

    afterEach(async () => {
        nextRun();
        folder.remove();
        await sim.close();
    });

    it("is reported by inspect first and once, with the step that restores quorum", async () => {
        for (const name of ["c1", "c2"]) sim.find(name).powerOff();
        await sim.pass(120);
        const { code, stdout } = await pulumiMke(["inspect", hostsFile()]);
        assert.equal(code, 1);
        assert.match(stdout, /^cluster: etcd has lost quorum: it needs 2 of its 3 members, and has 1/);
        assert.match(
            stdout,
            /^Bring back at least 1 of 10.77.0.11, 10.77.0.12 .* --gone 10.77.0.11 --gone 10.77.0.12`/m,
        );
        assert.equal(stdout.match(/Bring back/g)?.length, 1);
        assert.doesNotMatch(stdout, /rotating|credentials|firewall/);

        sim.find("c1").powerOn();
        await sim.pass(120);
        const after = await pulumiMke(["inspect", hostsFile()]);
        assert.match(
            after.stdout,
            /^cluster: serving, with 2 of 3 etcd voters healthy.*\nRecover or replace 10.77.0.12:/,
        );
    });

    it("makes an update advise starting k0s, not a restore, if all controllers are only stopped", async () => {
        const inputs = await checked(controller, program("c1"));
        const { id, outs } = await controller.create(inputs);
        for (const name of OLD) sim.find(name).stopService();
        nextRun();
        const { props = {} } = await controller.read(id, outs);
        await assert.rejects(controller.update(id, props, inputs), ({ message }: Error) => {
            assert.match(message, /^Run `systemctl start k0scontroller` on 10.77.0.11, 10.77.0.12, 10.77.0.13\./m);
            assert.doesNotMatch(message, /pulumi-mke restore/);
            return true;
        });

        for (const name of OLD) sim.find(name).startService();
        await sim.pass(120);
        assert.deepEqual((await controller.update(id, props, inputs)).outs["drift"], []);
    });
});
