import assert from "node:assert/strict";
import { type CustomResourceOptions, ComponentResource, rootStackResource } from "@pulumi/pulumi";
import type { PulumiFn } from "@pulumi/pulumi/automation";
import { it } from "mocha";
import { MkeWorkerNode } from "pulumi-mke";
import type { EndToEndScene } from "../../world/support/engine-scene";
import { describeEngine, writesOn } from "./scene";

class Pool extends ComponentResource {
    constructor(name: string) {
        super("test:index:Pool", name);
    }
}

describeEngine("a node whose resource is renamed or moved", (start) => {
    it("is refused with the alias to give, and is the same node with it @long", async () => {
        const scene = await start(["w1"]);
        const { sim, engine } = scene;
        sim.addJoinedNode("w1", "worker");
        await engine.up(worker(scene, "w1"));
        const { token } = await engine.outputsOf("w1");
        const daemon = sim.getHost("w1").units.daemon;
        const began = sim.events.length;
        await assert.rejects(
            engine.up(worker(scene, "pool-w1")),
            /belongs to organization\/mke\/test\/w1[^]*aliases: \[\{ name: "w1" \}\][^]*parent: pulumi\.rootStackResource/,
        );
        assert.deepEqual(writesOn(sim, "w1", began), []);
        // The ways out, as the error names them.
        const renamed = await engine.up(worker(scene, "pool-w1", () => ({ aliases: [{ name: "w1" }] })));
        const inPool = (): CustomResourceOptions => ({
            parent: new Pool("pool"),
            aliases: [{ name: "pool-w1", parent: rootStackResource }],
        });
        const moved = await engine.up(worker(scene, "first", inPool));
        for (const { changes } of [renamed, moved]) {
            assert.deepEqual([changes["delete"], changes["replace"], changes["update"]], [undefined, undefined, 1]);
        }
        const { token: kept, owner, status } = await engine.outputsOf("first");
        assert.deepEqual([kept, owner, status], [token, "organization/mke/test/test:index:Pool::first", "ready"]);
        assert.deepEqual([...new Set(writesOn(sim, "w1", began))], ["w1: write-file"]);
        assert.equal(sim.getHost("w1").units.daemon, daemon);
        // Out of the component again, under the same name: its URN is another one, and so is its owner.
        const out = (): CustomResourceOptions => ({ aliases: [{ name: "first", parent: new Pool("pool") }] });
        const { changes } = await engine.up(worker(scene, "first", out));
        assert.deepEqual([changes["delete"], changes["replace"], changes["update"]], [undefined, undefined, 1]);
        assert.equal((await engine.outputsOf("first"))["owner"], "organization/mke/test/first");
        assert.equal(sim.getHost("w1").units.daemon, daemon);
    });
});

class Rack extends ComponentResource {
    constructor(name: string) {
        super("test:index:Rack", name);
    }
}

describeEngine("two components with a node of one name", (start) => {
    it("have two nodes, and neither takes the other's machine @long", async () => {
        const scene = await start(["w1", "w2"]);
        const { sim, engine } = scene;
        for (const name of ["w1", "w2"]) sim.addJoinedNode(name, "worker");
        const inPool = worker(scene, "w1", () => ({ parent: new Pool("pool"), retainOnDelete: true }));
        const inRack = (host: string) => worker(scene, "w1", () => ({ parent: new Rack("rack") }), host);
        await engine.up(async () => {
            await inPool();
            await inRack("w2")();
        });
        assert.deepEqual(await engine.resourceNames("mke:WorkerNode"), ["w1", "w1"]);
        // The pool's node leaves the program and stays as it is: its machine is still marked as the pool's.
        await engine.up(inRack("w2"));
        const began = sim.events.length;
        await assert.rejects(engine.up(inRack("w1")), /belongs to organization\/mke\/test\/test:index:Pool::w1/);
        assert.deepEqual(writesOn(sim, "w1", began), []);
    });
});

function worker(
    { sim }: EndToEndScene,
    name: string,
    options: () => CustomResourceOptions = () => ({}),
    host = "w1",
): PulumiFn {
    return () => {
        new MkeWorkerNode(
            name,
            {
                host: sim.getHost(host).address,
                connection: sim.connectionArgs(host),
                cluster: { controllers: [sim.getHost("c1").address] },
                preflight: { os: false, minDiskMiB: false },
            },
            options(),
        );
        return Promise.resolve();
    };
}
