import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { readSans } from "../../provider/adapters/k0s/host-sans";
import { parseK0sYaml } from "../../provider/adapters/k0s/yaml";
import { closeAll } from "../../provider/adapters/ssh/pool";
import { startSimulation } from "../world/sim";
import { checkedInputs, checkAndCreate, nodeInputsFor } from "../world/sim/node-inputs";
import { controller, newRun } from "../world/support/provider";
import { isRestart } from "../world/support/upgrade";

describe("a controller whose host is a DNS name", () => {
    it("has that name in spec.api.sans, alone, and without drift or a restart", async () => {
        newRun();
        const sim = await startSimulation({ speed: 100 });
        try {
            for (const at of [1, 2, 3]) {
                sim.addHost(`c${at}`, { address: `10.77.0.1${at}` });
                sim.world.network.dnsRecords.set(`c${at}.test`, [`10.77.0.1${at}`]);
            }
            sim.bootstrapController("c1");
            const through = (name: string, helper: string) =>
                nodeInputsFor(sim, name, {
                    host: `${name}.test`,
                    cluster: { controllers: [`${helper}.test`], connection: sim.connectionArgs(helper) },
                });
            await checkAndCreate(controller, through("c2", "c1"));
            const { id, outs } = await checkAndCreate(controller, through("c3", "c2"));
            await checkAndCreate(controller, through("c1", "c2"));
            assert.deepEqual((await controller.read(id, outs)).props?.["drift"], []);
            await controller.update(
                id,
                outs,
                await checkedInputs(controller, { ...through("c3", "c2"), k0sConfig: {} }),
            );
            assert.deepEqual(
                sim.hosts.map(({ files }) => readSans(parseK0sYaml(files.text("/etc/k0s/k0s.yaml") ?? ""))),
                [[], ["c2.test"], ["c3.test"]],
            );
            assert.deepEqual(sim.events.filter(isRestart), []);
        } finally {
            closeAll();
            newRun();
            await sim.close();
        }
    });
});
