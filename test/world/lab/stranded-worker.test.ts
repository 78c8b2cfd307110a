/** Tests that a worker is redirected to a new controller when the cluster has no load balancer. */
import assert from "node:assert/strict";
import { it } from "mocha";
import { eventually } from "./checks";
import { readyStatus } from "./inspect";
import { describeOnOwnLab } from "./lab";
import { c1, c2, w1 } from "./machines";

describeOnOwnLab("a worker without a load balancer", { controllers: [c1, c2], balancer: false }, (lab) => {
    it("redirects the worker after its only controller is replaced", async () => {
        const common = { workers: [w1], controllerInputs: { allowStrandedWorkers: true, backup: { skip: true } } };
        await lab().up({ ...common, controllers: [c1] });
        await lab().up({ ...common, controllers: [c2] });
        await eventually(180, async () => assert.notEqual(await readyStatus(c2, w1), "True"));

        await lab().up({ ...common, controllers: [c2] }, { refresh: true });
        assert.equal(await readyStatus(c2, w1), "True");
        assert.equal((await lab().engine.outputsOf(w1.name))["apiServer"], `https://${c2.address}:6443`);
    });
});
