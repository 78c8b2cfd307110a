/** Tests a cluster with `spec.api.onlyBindToAddress`. */
import assert from "node:assert/strict";
import { it } from "mocha";
import { assertCluster } from "./checks";
import { describeOnOwnLab } from "./lab";
import { c1, c2, c3, type Machine, runOn, w1 } from "./machines";

const CONTROLLERS = [c1, c2, c3];
const OPTIONS = { controllers: CONTROLLERS, onlyBindToAddress: true };

/** Returns the local addresses of the sockets that listen on port 6443. */
async function apiListenAddresses(machine: Machine): Promise<string> {
    return (await runOn(machine, "ss -Hltn 'sport = 6443' | awk '{ print $4 }'")).trim();
}

describeOnOwnLab("a cluster whose API servers bind to a single address", OPTIONS, (lab) => {
    it("adopts the first controller and joins nodes, with each API server bound to its own address", async () => {
        assert.equal(await apiListenAddresses(c1), `${c1.address}:6443`, "the lab did not set onlyBindToAddress");
        await lab().up({ controllers: CONTROLLERS, workers: [w1] });
        await assertCluster({ controllers: [c1, c2, c3], workers: [w1] });
        for (const machine of CONTROLLERS) assert.equal(await apiListenAddresses(machine), `${machine.address}:6443`);
    });

    it("finds no drift, and changes nothing when run again", async () => {
        await lab().engine.refresh();
        assert.deepEqual((await lab().up({ controllers: CONTROLLERS, workers: [w1] })).changes, { same: 5 });
    });

    it("removes a controller and the worker", async () => {
        await lab().up({ controllers: [c1, c2] });
        await assertCluster({ controllers: [c1, c2], blank: [c3, w1] });
    });
});
