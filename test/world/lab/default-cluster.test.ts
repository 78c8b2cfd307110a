import assert from "node:assert/strict";
import { it } from "mocha";
import { messagesIn } from "../support/messages";
import { assertCluster } from "./checks";
import { Clients } from "./client";
import { addMachine, type DefaultCluster, defaultProgram, releaseOf, timed } from "./default-cluster";
import { describeOnDefaultCluster } from "./default-scenes";
import { binaryIn } from "./from-blank";
import { c1, c2, c3, c4, c5, destroyMachine, machineAt, on, w1 } from "./machines";

const c6 = machineAt("c6", 16);
const w2 = machineAt("w2", 22);

describeOnDefaultCluster("a default cluster serves its clients", [c1, c2, c3], (lab) => {
    let cluster: DefaultCluster;
    let clients: Clients;

    async function up(step: string): Promise<void> {
        await timed(step, () => lab().engine.up(defaultProgram(cluster)));
        assert.deepEqual((await lab().engine.outputs())["drift"]?.value, [[], []]);
    }

    it("bootstraps three controllers and two workers from an image bundle", async () => {
        const release = await releaseOf(binaryIn("K0S_BINARY") ?? assert.fail("K0S_BINARY is not set"));
        cluster = { controllers: [c1, c2, c3], workers: [w1, w2], release };
        await addMachine(w2);
        await up("the bootstrap");
        console.log(`lab: the bootstrap logged ${messagesIn(lab().said).trim().split("\n").length} lines`);
        await assertCluster(cluster);
        clients = await Clients.start(c1, cluster.workers);
        await clients.assertServed(cluster.controllers);
    });

    it("upgrades every node with a new image bundle, without a failed request", async function () {
        const k0s = binaryIn("K0S_UPGRADE_BINARY") ?? this.skip();
        cluster = { ...cluster, release: await releaseOf(k0s) };
        await up("the upgrade");
        for (const machine of [...cluster.controllers, ...cluster.workers])
            assert.ok((await on(machine, "k0s status")).includes(k0s.version), machine.name);
        await assertCluster(cluster);
        await clients.assertServed(cluster.controllers);
    });

    it("replaces all controllers without a failed request", async () => {
        const old = cluster.controllers;
        cluster = { ...cluster, controllers: [c4, c5, c6] };
        for (const machine of cluster.controllers) await addMachine(machine);
        await up("the replacement");
        await assertCluster({ ...cluster, blank: old });
        for (const machine of old) await destroyMachine(machine);
        await clients.assertServed(cluster.controllers);
    });
});
