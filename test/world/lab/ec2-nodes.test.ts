/** Runs examples/ec2-nodes, and reverts a rollout that a CI job cancelled halfway. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { before, it } from "mocha";
import { balancerHooks } from "../../scenes/examples/example";
import type { Engine } from "../support/engine";
import { killProcess } from "../support/engine-processes";
import { assertErasedAndTerminated, assertInstancesFormCluster, assertTargets, type Nodes } from "./aws/outcomes";
import { refreshAndExpectNoChanges, withoutFailedRequest } from "./aws/steps";
import { configureZones, describeExample } from "./aws/suite";
import { eventually } from "./checks";
import { timed } from "./default-cluster";
import { listEtcdMembers, readClusterId } from "./inspect";
import { CONTROLLER_FLAGS, PREFLIGHT, runOn, startFirstController, WORKER_FLAGS } from "./machines";

/** Cancels the running command as GitHub Actions cancels a job. */
async function cancelJob(engine: Engine): Promise<void> {
    engine.interrupt();
    await sleep(7500);
    engine.interrupt("SIGTERM");
    await sleep(2500);
    engine.processes().forEach(killProcess);
}

describeExample({ name: "ec2-nodes", systemPods: false }, (lab) => {
    let nodes: Nodes;

    before("configures the stack", async () => {
        await configureZones(lab());
        lab().stack.addInputs({
            MkeControllerNode: { preflight: PREFLIGHT, installFlags: CONTROLLER_FLAGS, hooks: await balancerHooks(30) },
            MkeWorkerNode: { preflight: PREFLIGHT, installFlags: WORKER_FLAGS },
        });
    });

    it("adopts a first controller and joins four instances, as the README describes", async () => {
        const { account, stack } = lab();
        await stack.pulumi("up --skip-preview --exclude '**Node::*'");
        const { apiAddress, controllerAddresses } = await stack.engine.outputs();
        const [address] = controllerAddresses?.value as string[];
        const first = (await account.instances()).find((one) => one.address === address) ?? assert.fail("no instance");
        await eventually(120, () => runOn(first, "true"));
        await startFirstController(first, { externalAddress: apiAddress?.value as string });
        await timed("joining", () => stack.pulumi("up"));
        nodes = await assertInstancesFormCluster(lab(), 2);
    });

    it("leaves six voters, not all of them in the state, when a new AMI is cancelled", async () => {
        const { account, stack } = lab();
        await stack.engine.configure({ ami: (await account.images()).next });
        const run = assert.rejects(stack.pulumi("up"));
        await eventually(600, async () => {
            const members = await listEtcdMembers(nodes.controllers[0]);
            assert.equal(members.filter(({ learner }) => !learner).length, 6);
        });
        await cancelJob(stack.engine);
        await run;
        await stack.engine.cancel();
        const stored = (await stack.engine.resourceNames("mke:ControllerNode")).length;
        console.log(`lab: the state has ${stored} controllers`);
        assert.ok(stored < 6, "every join finished before the run ended");
    });

    it("ends with three voters after the revert, and terminates the other instances without a failed write", async () => {
        const { account, stack } = lab();
        const [admin] = nodes.controllers;
        const [earlier, clusterId] = [await account.instances(), await readClusterId(admin)];
        await stack.engine.configure({ ami: (await account.images()).first });
        await withoutFailedRequest(lab(), admin, async () => {
            // Pulumi never revives a replaced resource, so the revert replaces both earlier sets of instances.
            await timed("the revert", () => stack.pulumi("up"));
            await assertErasedAndTerminated(lab(), earlier);
            nodes = await assertInstancesFormCluster(lab(), 2);
        });
        await assertTargets(lab(), nodes);
        assert.equal(await readClusterId(nodes.controllers[0]), clusterId);
    });

    it("previews no change after a refresh", () => refreshAndExpectNoChanges(lab()));
});
