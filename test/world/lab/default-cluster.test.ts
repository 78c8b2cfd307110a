/** Tests that a default cluster serves requests throughout an upgrade and a replacement of its controllers. */
import { it } from "mocha";
import { diagnosticsIn } from "../support/diagnostics";
import { assertCluster, assertK0sVersion } from "./checks";
import { Clients } from "./client";
import { addMachine, type DefaultCluster, releaseOf } from "./default-cluster";
import { describeOnDefaultCluster, upWithoutDrift } from "./default-suite";
import { k0sUnderTest, k0sUpgradeOrSkip } from "./lab";
import { c1, c2, c3, c4, c5, c6, destroyMachine, w1, w2 } from "./machines";

describeOnDefaultCluster("a default cluster under client traffic", [c1, c2, c3], (lab) => {
    let cluster: DefaultCluster;
    let clients: Clients;

    const up = (step: string): Promise<void> => upWithoutDrift(lab(), step, cluster);

    it("bootstraps three controllers and two workers from an image bundle", async () => {
        const release = await releaseOf(k0sUnderTest());
        cluster = { controllers: [c1, c2, c3], workers: [w1, w2], release };
        await addMachine(w2);
        await up("the bootstrap");
        console.log(`lab: the bootstrap logged ${diagnosticsIn(lab().output).trim().split("\n").length} lines`);
        await assertCluster(cluster);
        clients = await Clients.start(c1, cluster.workers);
        await clients.assertServed(cluster.controllers);
    });

    it("upgrades every node with a new image bundle, without a failed request", async function () {
        const k0s = k0sUpgradeOrSkip(this);
        cluster = { ...cluster, release: await releaseOf(k0s) };
        await up("the upgrade");
        await assertK0sVersion([...cluster.controllers, ...cluster.workers], k0s.version);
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
