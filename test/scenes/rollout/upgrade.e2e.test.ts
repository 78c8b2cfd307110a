// @shards 1
import assert from "node:assert/strict";
import type { PulumiFn } from "@pulumi/pulumi/automation";
import { it } from "mocha";
import { MkeControlPlane, MkeWorkerPool } from "pulumi-mke";
import { K0S_VERSION } from "../../world/sim";
import {
    isRestart,
    NEXT_PATCH,
    restartViolations,
    runningVersion,
    upgradeBackups,
    upgradeLeftovers,
    upgradeTo,
} from "../../world/support/upgrade";
import type { EndToEndScene } from "../../world/support/engine-scene";
import { describeEngine } from "../e2e/scene";

const WORKERS = ["w1", "w2"];

describeEngine("a rolling upgrade of components", (start) => {
    it("upgrades every node in one run, and refuses a downgrade in the preview @long", async () => {
        const scene = await start(["c2", "c3", ...WORKERS]);
        const { sim, engine } = scene;
        for (const name of ["c2", "c3"]) sim.addJoinedNode(name, "controller+worker");
        for (const name of WORKERS) {
            sim.addJoinedNode(name, "worker");
            sim.addPod(name, { name });
        }
        await engine.up(program(scene, K0S_VERSION));
        const violations: string[] = [];
        sim.onEvent((event) => {
            if (isRestart(event)) violations.push(...restartViolations(sim, event.host ?? "", NEXT_PATCH));
        });

        await engine.up(program(scene, NEXT_PATCH));
        assert.deepEqual(sim.hosts.map(runningVersion), Array<string>(5).fill(NEXT_PATCH));
        assert.deepEqual([violations, upgradeLeftovers(sim), upgradeBackups(sim).length], [[], [], 1]);
        assert.deepEqual((await engine.up(program(scene, NEXT_PATCH))).changes, { same: 8 });
        await assert.rejects(engine.preview(program(scene, K0S_VERSION)), /is a downgrade/);
    });

    it("checks a worker before the controllers, and warns about one whose address waits for them @long", async () => {
        const scene = await start(["c2", "c3", ...WORKERS]);
        const { sim, engine } = scene;
        for (const name of ["c2", "c3"]) sim.addJoinedNode(name, "controller+worker");
        const controllers = ["c1", "c2", "c3"].map((name) => sim.getHost(name).address);
        const withPool =
            (version: string, workerBinary = version): PulumiFn =>
            () => {
                const shared = { connection: sim.connectionArgs("c1"), ...upgradeTo(sim, version) };
                const { cluster, members } = new MkeControlPlane("cp", { ...shared, hosts: controllers });
                const hosts = {
                    early: sim.getHost("w1").address,
                    late: members.apply(() => sim.getHost("w2").address),
                };
                const k0s = { ...upgradeTo(sim, workerBinary).k0s, version };
                new MkeWorkerPool("pool", { ...shared, cluster, hosts, k0s });
                return Promise.resolve();
            };
        await engine.up(withPool(K0S_VERSION));
        await assert.rejects(engine.up(withPool(NEXT_PATCH, K0S_VERSION)), /cannot be upgraded.* \[pool-early\]/);
        sim.getHost("w1").hostName = "other";
        await assert.rejects(
            engine.up(withPool(NEXT_PATCH)),
            /cannot be upgraded: .*renamed to other.* \[pool-early\]/,
        );
        sim.getHost("w1").hostName = "w1";
        assert.deepEqual(sim.events.filter(isRestart), []);
        assert.match(engine.output.join(""), /warning: not checked before the controllers.* \[pool-late\]/);

        await engine.up(withPool(NEXT_PATCH));
        assert.deepEqual(sim.hosts.map(runningVersion), Array<string>(5).fill(NEXT_PATCH));
        assert.doesNotMatch(JSON.stringify(await engine.state()), /"dependents"/);
    });
});

function program({ sim }: EndToEndScene, version: string): PulumiFn {
    const addresses = (names: readonly string[]): string[] => names.map((name) => sim.getHost(name).address);
    const shared = { connection: sim.connectionArgs("c1"), ...upgradeTo(sim, version) };
    return () => {
        const { cluster } = new MkeControlPlane("cp", { ...shared, hosts: addresses(["c1", "c2", "c3"]) });
        new MkeWorkerPool("pool", { ...shared, cluster, hosts: addresses(WORKERS) });
        return Promise.resolve();
    };
}
