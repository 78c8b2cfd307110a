/** Runs examples/ec2-autoscaling, whose workers join by running the user data of an `MkeJoinToken`. */
import assert from "node:assert/strict";
import type { EngineEvent } from "@pulumi/pulumi/automation";
import { before, it } from "mocha";
import type { Instance } from "./aws/account";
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
import { eventually } from "./checks";
import { WITHOUT_PODS } from "./default-cluster";
import { isReady, listObjects } from "./inspect";
import { WORKER_FLAGS } from "./machines";

const JOIN_SECONDS = 240;

describeExample({ name: "ec2-autoscaling" }, (lab) => {
    let nodes: Nodes;
    const terminated: Instance[] = [];
    let replacement: EngineEvent[];

    /** Waits until the group has this many instances, and each is a Ready Node with the token's label. */
    async function waitForWorkers(count: number): Promise<void> {
        const instances = await lab().account.instances();
        const controller = instances.find((instance) => !isInGroup(instance)) ?? assert.fail("there is no controller");
        const names = instances.filter(isInGroup).map(({ name }) => name);
        assert.equal(names.length, count);
        await eventually(JOIN_SECONDS, async () => {
            const ready = (await listObjects(controller, "nodes -l pool=autoscaled")).filter(isReady);
            assert.deepEqual(
                ready.map(({ metadata }) => metadata.name),
                names,
            );
        });
    }

    async function terminateWorker(): Promise<void> {
        const worker = (await lab().account.instances()).find(isInGroup) ?? assert.fail("the group is empty");
        terminated.push(worker);
        await terminate(lab(), worker);
    }

    /** Terminates a worker once a fourth controller has joined. */
    async function terminateDuringRun(): Promise<void> {
        await eventually(600, async () =>
            assert.ok((await listObjects(nodes.controllers[0], "etcdmembers")).length > 3),
        );
        await terminateWorker();
    }

    /** The example has no cloud controller manager, so the Nodes of terminated instances remain. */
    async function assertCluster(workerCount: number): Promise<void> {
        await waitForWorkers(workerCount);
        nodes = await assertInstancesFormCluster(lab(), workerCount, WITHOUT_PODS.role, terminated);
    }

    before("configures the stack, with kube-router and controllers without pods", async () => {
        await configureZones(lab());
        await lab().stack.engine.configure({ minWorkers: "2" });
        lab().stack.addInputs({
            MkeControlPlane: {
                ...WITHOUT_PODS,
                // The lab has no images of Calico.
                k0sConfig: { spec: { network: { provider: "kuberouter" } } },
            },
            MkeJoinToken: { installFlags: WORKER_FLAGS },
        });
    });

    it("creates a cluster that the group's instances join", async () => {
        await lab().stack.pulumi("up");
        await assertCluster(2);
    });

    it("previews no change after a refresh", () => refreshAndExpectNoChanges(lab()));

    it("joins the successor of a terminated instance", async () => {
        await terminateWorker();
        await waitForWorkers(2);
    });

    it("replaces all controllers in one up, during which another instance is terminated, and keeps the token", async () => {
        const { account, stack } = lab();
        const old = nodes.controllers;
        await stack.engine.configure({ ami: (await account.images()).next });
        const expiry = async (): Promise<unknown> =>
            (await stack.engine.outputs())["tokenExpiresAt"] ?? assert.fail("no expiry");
        const expiryBefore = await expiry();
        await withoutFailedRequest(lab(), old[0], async () => {
            [replacement] = await Promise.all([stack.pulumi("up"), terminateDuringRun()]);
        });
        await assertCluster(2);
        await assertErasedAndTerminated(lab(), old);
        await assertTargets(lab(), nodes);
        assert.deepEqual(await expiry(), expiryBefore);
    });

    it("waits for the balancer once for all three old controllers", () => assertDelayPaidOnce(replacement));

    it("joins another instance through the new controllers", async () => {
        await lab().account.scale(nodes.workers[0]?.autoScalingGroup ?? assert.fail("there is no group"), 3);
        await assertCluster(3);
    });

    it("keeps encrypted backups outside the instances", () => assertEncryptedBackups(lab()));

    it("destroys the cluster in one run, with a shortened delay", async () => {
        await shortenDelay(lab());
        await allowDestroy(lab());
        await destroy(lab());
        await assertErasedAndTerminated(lab(), nodes.controllers);
    });
});

function isInGroup({ autoScalingGroup }: Instance): boolean {
    return autoScalingGroup !== undefined;
}
