/** Runs examples/ec2, whose new nodes join behind a load balancer before the old nodes leave. */
import assert from "node:assert/strict";
import type { EngineEvent } from "@pulumi/pulumi/automation";
import { before, it } from "mocha";
import {
    assertEncryptedBackups,
    assertErasedAndTerminated,
    assertInstancesFormCluster,
    assertTargets,
    type Nodes,
} from "./aws/outcomes";
import { assertDelayPaidOnce } from "./aws/removal-time";
import {
    allowDestroy,
    destroy,
    refreshAndExpectNoChanges,
    shortenDelay,
    terminate,
    withoutFailedRequest,
} from "./aws/steps";
import { configureZones, describeExample } from "./aws/suite";
import { readClusterId } from "./inspect";

describeExample({ name: "ec2" }, (lab) => {
    let nodes: Nodes;
    let clusterId: string;
    let lastRun: EngineEvent[];

    function changeUnderTraffic(command: string): Promise<void> {
        return withoutFailedRequest(lab(), nodes.controllers[0], async () => {
            lastRun = await lab().stack.pulumi(command);
            nodes = await assertInstancesFormCluster(lab(), 2);
            await assertTargets(lab(), nodes);
            assert.equal(await readClusterId(nodes.controllers[0]), clusterId);
        });
    }

    before("configures the stack", () => configureZones(lab()));

    it("creates a cluster on five instances", async () => {
        await lab().stack.pulumi("up");
        nodes = await assertInstancesFormCluster(lab(), 2);
        clusterId = await readClusterId(nodes.controllers[0]);
        await assertTargets(lab(), nodes);
    });

    it("previews no change after a refresh", () => refreshAndExpectNoChanges(lab()));

    it("replaces all instances for a new AMI, without a failed request", async () => {
        const { account, stack } = lab();
        const [old, { next }] = [await account.instances(), await account.images()];
        await stack.engine.configure({ ami: next });
        await changeUnderTraffic("up");
        await assertErasedAndTerminated(lab(), old);
        for (const { ami } of await account.instances()) assert.equal(ami, next);
    });

    it("waits for the balancer once for all three old controllers", () => assertDelayPaidOnce(lastRun));

    it("keeps encrypted backups outside the instances", () => assertEncryptedBackups(lab()));

    it("replaces a terminated controller and keeps the other instances, with a shortened delay", async () => {
        const [first, second, terminated] = nodes.controllers;
        const others = [first, second, ...nodes.workers];
        await terminate(lab(), terminated);
        await shortenDelay(lab());
        lab().stack.addInputs({ MkeControlPlane: { onUnreachable: "remove-from-cluster" } });
        await changeUnderTraffic("up --refresh");
        const ids = (await lab().account.instances()).map(({ id }) => id);
        for (const { id, name } of others) assert.ok(ids.includes(id), name);
    });

    it("replaces only the controllers for a new instance type, with a shortened delay", async () => {
        const old = nodes;
        await lab().stack.engine.configure({ controllerType: "m6i.4xlarge" });
        await changeUnderTraffic("up");
        await assertErasedAndTerminated(lab(), old.controllers);
        for (const { type } of nodes.controllers) assert.equal(type, "m6i.4xlarge");
        assert.deepEqual(nodes.workers, old.workers);
    });

    it("destroys the cluster before its instances", async () => {
        await allowDestroy(lab());
        await destroy(lab());
        await assertErasedAndTerminated(lab(), [...nodes.controllers, ...nodes.workers]);
    });
});
