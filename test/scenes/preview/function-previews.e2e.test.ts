import assert from "node:assert/strict";
import * as pulumi from "@pulumi/pulumi";
import type { PulumiFn } from "@pulumi/pulumi/automation";
import { it } from "mocha";
import { getClusterOutput, MkeControlPlane, type MkeControlPlaneArgs } from "pulumi-mke";
import { K0S_VERSION } from "../../world/sim";
import type { EndToEndScene } from "../../world/support/engine-scene";
import { describeEngine, resetByHand } from "../e2e/scene";

const BOOTSTRAP = { bootstrap: true, k0s: { version: K0S_VERSION } } as const;

function program({ sim }: EndToEndScene, args: MkeControlPlaneArgs): PulumiFn {
    return () => {
        const { cluster, kubeconfig } = new MkeControlPlane("cp", { connection: sim.connectionArgs("c1"), ...args });
        return Promise.resolve({ kubeconfig, report: getClusterOutput({ cluster }) });
    };
}

/** The names of the functions that warn in a preview. */
async function warningsOf(scene: EndToEndScene, args: MkeControlPlaneArgs): Promise<string[]> {
    const { engine } = scene;
    const start = engine.output.length;
    await engine.preview(program(scene, args));
    const output = engine.output.slice(start).join("");
    return [...new Set(output.match(/(?<=warning: )get\w+/g))].sort();
}

describeEngine(
    "getKubeconfig and getCluster in a preview",
    (start) => {
        const BOTH = ["getCluster", "getKubeconfig"];

        it("do not warn before a bootstrap, but do for a listed host that no resource creates", async () => {
            const scene = await start(["c2"], { isBlank: true });
            const hosts = [scene.sim.getHost("c1").address];
            assert.deepEqual(await warningsOf(scene, { ...BOOTSTRAP, hosts }), []);
            const cluster = { controllers: [scene.sim.getHost("c2").address] };
            assert.deepEqual(await warningsOf(scene, { hosts, cluster }), BOTH);
        });

        it("warn for an unreachable host, unless its machine has yet to be created @long", async () => {
            const scene = await start([], { isBlank: true });
            scene.sim.getHost("c1").powerOff();
            const connection = { ...scene.sim.connectionArgs("c1"), perDialTimeout: 10, dialErrorLimit: 1 };
            const args = { ...BOOTSTRAP, connection, hosts: [scene.sim.getHost("c1").address] };
            assert.deepEqual(await warningsOf(scene, args), BOTH);
            assert.deepEqual(await warningsOf(scene, { ...args, triggers: [pulumi.output(pulumi.unknown)] }), []);
        });

        it("do not warn if all keyed controllers are replaced, but do if the controllers were wiped @long", async () => {
            const scene = await start(["c2"]);
            const hostsAt = (name: string): MkeControlPlaneArgs => ({ hosts: { a: scene.sim.getHost(name).address } });
            await scene.engine.up(program(scene, hostsAt("c1")));
            assert.deepEqual(await warningsOf(scene, hostsAt("c2")), []);
            resetByHand(scene, "c1");
            assert.deepEqual(await warningsOf(scene, hostsAt("c1")), BOTH);
        });
    },
    /quorum|ghost/,
);
