/** Runs examples/ec2-fixed-addresses, which replaces its controllers one at a time. */
import assert from "node:assert/strict";
import { before, it } from "mocha";
import { REGION } from "./aws/moto";
import {
    assertEncryptedBackups,
    assertErasedAndTerminated,
    assertInstancesFormCluster,
    type Nodes,
} from "./aws/outcomes";
import { allowDestroy, destroy, refreshAndExpectNoChanges, terminate } from "./aws/steps";
import { addLabInputs, describeExample } from "./aws/suite";
import { assertVotersInOneCluster, monitorCluster } from "./etcd-monitor";

describeExample({ name: "ec2-fixed-addresses", nodeLocal: true }, (lab) => {
    let controllers: Nodes["controllers"];

    async function replaceAll(settings: Record<string, string>): Promise<void> {
        const old = controllers;
        await lab().stack.engine.configure(settings);
        const observed = await monitorCluster(old[0], old, () => lab().stack.pulumi("up"));
        ({ controllers } = await assertInstancesFormCluster(lab(), 0));
        await assertErasedAndTerminated(lab(), old);
        assertVotersInOneCluster(observed, [3, 2, 3, 2, 3, 2, 3]);
        assert.equal(observed.writeStats.refusedByAll, 0);
    }

    before("configures the stack", async () => {
        const { account, stack } = lab();
        await stack.engine.configure({
            vpc: account.vpc,
            zone: `${REGION}a`,
            subnetCidr: "10.77.0.0/24",
            adminCidr: "10.77.0.0/24",
            natGateway: await account.createNatGateway(),
        });
        await addLabInputs(stack, { nodeLocal: true });
    });

    it("creates a cluster on three instances", async () => {
        await lab().stack.pulumi("up");
        ({ controllers } = await assertInstancesFormCluster(lab(), 0));
    });

    it("previews no change after a refresh", () => refreshAndExpectNoChanges(lab()));

    it("replaces one instance at a time for a new AMI", async () => {
        const { next } = await lab().account.images();
        await replaceAll({ ami: next });
        for (const { ami } of controllers) assert.equal(ami, next);
    });

    it("replaces a terminated instance, and keeps the others", async () => {
        const [terminated, ...others] = controllers;
        await terminate(lab(), terminated);
        lab().stack.addInputs({ MkeControlPlane: { onUnreachable: "remove-from-cluster" } });
        await lab().stack.pulumi("up --refresh");
        ({ controllers } = await assertInstancesFormCluster(lab(), 0));
        assert.deepEqual(controllers.slice(1), others);
    });

    it("replaces one instance at a time for a new instance type", async () => {
        await replaceAll({ controllerType: "m6i.2xlarge" });
        for (const { type } of controllers) assert.equal(type, "m6i.2xlarge");
    });

    it("keeps encrypted backups outside the instances", () => assertEncryptedBackups(lab()));

    it("destroys the cluster before its instances", async () => {
        await allowDestroy(lab());
        await destroy(lab());
        await assertErasedAndTerminated(lab(), controllers);
    });
});
