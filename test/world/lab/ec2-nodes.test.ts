/** Runs examples/ec2-nodes, through a cancelled rollout, a zone without capacity and a new instance type. */
import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { before, it } from "mocha";
import { balancerHooks } from "../support/example";
import type { Engine } from "../support/engine";
import { killProcess } from "../support/engine-processes";
import { assertErasedAndTerminated, assertInstancesFormCluster, assertTargets, type Nodes } from "./aws/outcomes";
import { refreshAndExpectNoChanges, withoutFailedRequest } from "./aws/steps";
import { configureZones, describeExample } from "./aws/suite";
import { assertCluster, eventually } from "./checks";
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
        // Polling etcd from the start would take CPU time from the controller that the new hosts copy k0s from.
        await eventually(1500, async () => {
            const joining = (await stack.events()).flatMap(({ diagnosticEvent: event }) =>
                event?.message.includes("joining etcd") === true ? [event.urn] : [],
            );
            assert.equal(new Set(joining).size, 3);
        });
        await eventually(200, async () => {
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

    it("stops one controller at a time for a new instance type, in a program without replaceOnChanges", async () => {
        const { fleet, stack } = lab();
        const program = join(stack.folder, "example/index.ts");
        await writeFile(program, (await readFile(program, "utf8")).replace(", { replaceOnChanges }", ""));
        await stack.engine.configure({ controllerType: "m6i.4xlarge" });
        const ids = nodes.controllers.map(({ id }) => id);
        await timed("the resize", () => stack.pulumi("up"));
        const order = fleet.powerEvents.map((event) => event.split(" ")[0]).join(" ");
        assert.equal(order, "stopped started stopped started stopped started");
        nodes = await assertInstancesFormCluster(lab(), 2);
        assert.deepEqual(
            nodes.controllers.map(({ id, type }) => [id, type]),
            ids.map((id) => [id, "m6i.4xlarge"]),
        );
    });

    it("terminates no instance when a zone has no capacity under --continue-on-error, and a plain up finishes", async () => {
        const { account, fleet, stack } = lab();
        const earlier = await account.instances();
        const { subnet } = nodes.controllers[0];
        await account.setFull(subnet, true);
        await stack.engine.configure({ ami: (await account.images()).next });
        for (const _ of ["first", "retry"]) {
            await assert.rejects(stack.pulumi("up --continue-on-error"), /no capacity.*stops before its deletes/s);
            const running = (await account.instances()).map(({ id }) => id);
            for (const { id } of earlier) assert.ok(running.includes(id) && !fleet.leftovers.has(id), id);
            await assertCluster(nodes);
        }
        await account.setFull(subnet, false);
        await timed("the plain up", () => stack.pulumi("up"));
        await assertErasedAndTerminated(lab(), earlier);
        nodes = await assertInstancesFormCluster(lab(), 2);
    });

    it("previews no change after a refresh", () => refreshAndExpectNoChanges(lab()));
});
