import assert from "node:assert/strict";
import { it } from "mocha";
import type { PulumiFn } from "@pulumi/pulumi/automation";
import { type ClusterArgs, type ConnectionArgs, MkeWorkerNode } from "pulumi-mke";
import type { EndToEndScene } from "../../world/support/engine-scene";
import { describeEngine } from "./scene";

/** Twice among the inputs and twice among the outputs: for the node, and for all controllers. */
const TIMES = 4;

describeEngine("the state of a node with several controllers", (start) => {
    it("has each key four times at most, and the addresses of the controllers in plain, however they are said @long", async () => {
        const scene = await start(["c2", "c3", "w1"]);
        const { sim, engine } = scene;
        // Until then the bastion host has the same key.
        sim.rotateKey();
        const connection = sim.connectionArgs("w1");
        const hosts = ["c1", "c2", "c3"].map((name) => sim.getHost(name).address);
        const keys = [connection.privateKey, sim.bastion.privateKey].map(textOf);

        assert.equal((await engine.up(worker(scene, { controllers: hosts, connection }))).changes["create"], 2);
        const exported = JSON.stringify(await engine.state());
        assert.deepEqual(
            keys.map((key) => exported.split(key).length - 1),
            [TIMES, TIMES],
        );
        const { cluster } = stored(await engine.encryptedState());
        assert.deepEqual(cluster.controllers, hosts);
        assert.deepEqual((await engine.outputs())["controllers"], { value: hosts, secret: false });

        assert.equal((await engine.outputsOf("w1"))["origin"], "joined");
        assert.match(engine.output.join(""), /joined after \S+ s \[w1\]/);

        // Other ways to say the same, with the login of each controller or with that of the node.
        const each = hosts.map((host) => ({ host, connection }));
        for (const same of [{ controllers: each }, { controllers: hosts }]) {
            const { changes } = await engine.up(worker(scene, same));
            assert.deepEqual(changes, { same: 2 });
            const text = JSON.stringify(await engine.state());
            for (const key of keys) assert.equal(text.split(key).length - 1, TIMES);
        }
    });
});

/** A part of a key that is written alike at every depth of JSON; its first lines are those of every key. */
function textOf(key: string): string {
    return key.split("\n")[2] ?? assert.fail("the key is too short");
}

interface Stored {
    readonly cluster: { readonly controllers: unknown };
}

function stored({ deployment }: { readonly deployment: unknown }): Stored {
    const { resources } = deployment as { readonly resources: readonly { urn: string; outputs: Stored }[] };
    return resources.find(({ urn }) => urn.endsWith("::w1"))?.outputs ?? assert.fail("w1 is not in the state");
}

function worker({ sim }: EndToEndScene, cluster: ClusterArgs): PulumiFn {
    const connection: ConnectionArgs = sim.connectionArgs("w1");
    return () => {
        const preflight = { os: false, minDiskMiB: false } as const;
        const { controllers } = new MkeWorkerNode("w1", {
            host: sim.getHost("w1").address,
            connection,
            cluster,
            preflight,
        });
        return Promise.resolve({ controllers });
    };
}
