import assert from "node:assert/strict";
import { it } from "mocha";
import { getClusterOutput, getKubeconfigOutput, MkeControlPlane, type MkeControlPlaneArgs } from "pulumi-mke";
import { fingerprintOf } from "../../../provider/adapters/ssh/host-key";
import { parseKey } from "../../world/sim/servers/ssh-server";
import { newSshKey } from "../../world/support/ssh-key";
import type { EndToEndScene } from "../../world/support/engine-scene";
import { describeEngine } from "../e2e/scene";

/** The functions' `cluster` has no `hostKey`. With `followsNodes`, they run after the nodes' steps. */
function program({ sim }: EndToEndScene, hosts: MkeControlPlaneArgs["hosts"], followsNodes = false) {
    return () => {
        const connection = sim.connectionArgs("c1");
        const plane = new MkeControlPlane("cp", { connection, hosts });
        const controllers = Object.keys(hosts).map((name) => sim.getHost(name).address);
        const cluster = followsNodes ? plane.cluster : { controllers, connection };
        return Promise.resolve({ kubeconfig: getKubeconfigOutput({ cluster }), id: getClusterOutput({ cluster }).id });
    };
}

describeEngine("the functions, after a controller's host key has changed", (start) => {
    it("skip that controller, and use a machine that the run replaces at its address @long", async () => {
        const scene = await start(["c2", "c3"]);
        const { sim, engine } = scene;
        const [c1, c2, c3] = [sim.getHost("c1"), sim.getHost("c2"), sim.getHost("c3")];
        const hostsWith = (image: string) => ({
            c2: { host: c2.address, triggers: [image] },
            c1: c1.address,
            c3: c3.address,
        });
        await engine.up(program(scene, hostsWith("old")));
        c2.replaceWithBlankMachine();
        const since = c2.commandLines.length;
        await engine.up(program(scene, hostsWith("old")));
        assert.deepEqual(c2.commandLines.slice(since), []);

        const outputStart = engine.output.length;
        await engine.up(program(scene, hostsWith("new"), true));
        assert.doesNotMatch(engine.output.slice(outputStart).join(""), /get(Kubeconfig|Cluster).*skipping controller/);
    });

    it("use the only controller once its `hostKey` names the key @long", async () => {
        const scene = await start([]);
        const { sim, engine } = scene;
        const c1 = sim.getHost("c1");
        await engine.up(program(scene, { c1: c1.address }));
        c1.hostKey = newSshKey();
        await assert.rejects(engine.up(program(scene, { c1: c1.address })), /host key mismatch/);
        const hostKey = fingerprintOf(parseKey(c1.hostKey).getPublicSSH());
        await engine.up(
            program(scene, { c1: { host: c1.address, connection: { ...sim.connectionArgs("c1"), hostKey } } }),
        );
    });
});
