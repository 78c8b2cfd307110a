/** Replaces all plain controllers with resources of other names, in a cluster without a load balancer. */
import assert from "node:assert/strict";
import { it } from "mocha";
import { assertCluster, eventually } from "./checks";
import { timed } from "./default-cluster";
import { jsonPath, readClusterId } from "./inspect";
import { describeOnOwnLab } from "./lab";
import { bootMachine, c1, c2, c3, c4, c5, c6, type Machine, w1 } from "./machines";

type Controllers = readonly [Machine, Machine, Machine];
const OLD: Controllers = [c1, c2, c3];
const NEW: Controllers = [c4, c5, c6];

describeOnOwnLab("plain controllers under new names", { controllers: OLD, balancer: false }, (lab) => {
    /** The program lists only these controllers, in `cluster.controllers` too. */
    async function up(controllers: Controllers): Promise<void> {
        lab().controllers.splice(0, Infinity, ...controllers);
        await lab().saveProgram({ controllers, workers: [w1] });
        assert.equal(await lab().pulumi("up"), 0);
    }

    async function replace(old: Controllers, controllers: Controllers): Promise<void> {
        const clusterId = await readClusterId(old[0]);
        await timed("the replacement", () => up(controllers));
        await assertCluster({ controllers, workers: [w1], blank: old });
        assert.equal(await readClusterId(controllers[0]), clusterId);
        // A stranded worker stays Ready for most of a minute, but no longer renews its Lease.
        const renewedAt = () => jsonPath(controllers[0], "-n kube-node-lease lease w1", "{.spec.renewTime}");
        const before = await renewedAt();
        await eventually(30, async () => assert.notEqual(await renewedAt(), before));
    }

    it("adopts the first controller, and joins two controllers and a worker", async () => {
        await up(OLD);
        await assertCluster({ controllers: OLD, workers: [w1] });
    });

    it("replaces all controllers in one run, and the worker follows", async () => {
        for (const machine of NEW) await bootMachine(machine);
        await replace(OLD, NEW);
    });

    it("returns to the first controllers in one run", () => replace(NEW, OLD));

    it("finds no drift afterwards", async () => {
        assert.equal(await lab().pulumi("refresh --skip-preview"), 0);
        for (const { name } of [...OLD, w1]) assert.deepEqual((await lab().engine.outputsOf(name))["drift"], [], name);
    });
});
