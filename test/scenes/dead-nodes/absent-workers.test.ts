import assert from "node:assert/strict";
import type { Scene } from "../../world/engine/scene";
import { describeScenes } from "../../world/engine/describe-scenes";

const start = {
    cp: "c1",
    role: "controller",
    pools: { pool: "w1 w2" },
    all: { timeouts: { connect: 5 } },
} as const;
const maintenance = { id: "a", reboot: "always" } as const;
const reboot = { args: { pool: { maintenance } } };

function blockSsh({ sim }: Scene, name: string): void {
    sim.getHost(name).addFirewallRule({ port: 22 });
    sim.world.disconnect(sim.getHost(name));
}

describeScenes("an absent worker", __filename, [
    {
        title: "fails the preview and the run that it blocks, until the advice is followed",
        start,
        async play(scene) {
            scene.sim.getHost("w2").powerOff();
            await scene.wait(150);
            assert.match(await scene.preview({ pools: { pool: "w1 w2 w3" } }), /join of w3 is blocked.*w2 is NotReady/);
            for (const errors of [await scene.preview(reboot), await scene.tryUp(reboot)])
                assert.match(errors, /update of w1 is blocked.*w2 is NotReady[^]*prevents moving its local volumes/);
            const tolerant = { args: { pool: { maintenance, preflight: { maxNotReadyWorkers: 1 } } } };
            assert.equal(await scene.preview(tolerant), "");
            await scene.up(tolerant);
            assert.equal(scene.sim.getHost("w1").bootCount, 1);
        },
    },
    {
        title: "fails nothing if a later step repairs it",
        start,
        async play(scene) {
            scene.sim.getHost("w2").units.get("k0sworker")?.stop();
            await scene.wait(150);
            assert.equal(await scene.preview(reboot), "");
            await scene.up(reboot, { parallel: 1 });
        },
    },
    {
        title: "defers only itself without SSH, but fails a run that changes no worker",
        start,
        async play(scene) {
            blockSsh(scene, "w2");
            await scene.refresh();
            await scene.up({});
            assert.match(await scene.tryUp(reboot, { targets: ["pool-n2"] }), /cannot upgrade or maintain any worker/);
            await scene.up(reboot);
            assert.equal(scene.sim.getHost("w1").bootCount, 1);
            for (const errors of [await scene.preview(reboot), await scene.tryUp(reboot)])
                assert.match(errors, /cannot upgrade or maintain any worker/);
        },
    },
    {
        title: "fails the preview of a replacement whose machine does not exist yet, unless the edit deals with it",
        start: { ...start, cp: "c1 c3", balancer: "spread" },
        async play(scene) {
            for (const name of ["w2", "c2"]) scene.sim.getHost(name).powerOff();
            await scene.wait(150);
            assert.match(await scene.preview({ cp: "c2 c3" }), /replacement of c1 is blocked.*w2 is NotReady/);
            assert.equal(await scene.preview({ cp: "c2 c3", plane: { preflight: { maxNotReadyWorkers: 1 } } }), "");
            const all = { onUnreachable: "remove-from-cluster" } as const;
            for (const pool of ["w1", "w1 w3"])
                assert.equal(await scene.preview({ cp: "c2 c3", pools: { pool }, all }), "");
        },
    },
]);
