/** Tests that a worker is redirected to a new controller when the cluster has no load balancer. */
import assert from "node:assert/strict";
import { it } from "mocha";
import { eventually } from "./checks";
import { describeOnOwnLab } from "./lab";
import { c1, c2, runOn, w1 } from "./machines";

describeOnOwnLab("a worker without a load balancer", { controllers: [c1, c2], external: false }, (lab) => {
    const readiness = (): Promise<string> =>
        runOn(c2, `k0s kubectl get node ${w1.name} -o jsonpath='{.status.conditions[?(@.type=="Ready")].status}'`);

    it("redirects the worker after its only controller is replaced", async () => {
        const common = { workers: [w1], controllerInputs: { allowStrandedWorkers: true, backup: { skip: true } } };
        await lab().up({ ...common, controllers: [c1] });
        await lab().up({ ...common, controllers: [c2] });
        await eventually(180, async () => assert.notEqual(await readiness(), "True"));

        await lab().up({ ...common, controllers: [c2] }, { refresh: true });
        assert.equal(await readiness(), "True");
        assert.equal((await lab().engine.outputsOf(w1.name))["apiServer"], `https://${c2.address}:6443`);
    });
});
