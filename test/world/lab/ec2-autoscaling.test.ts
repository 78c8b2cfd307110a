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
import { isReady, listObjects, readyStatus } from "./inspect";
import { runOn, WORKER_FLAGS } from "./machines";

const JOIN_SECONDS = 240;

describeExample({ name: "ec2-autoscaling" }, (lab) => {
    let nodes: Nodes;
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

    /** Runs a Pulumi command that must fail, and then the command in its error, which must delete exactly these Nodes. */
    async function followAdviceOf(command: string, gone: readonly Instance[]): Promise<void> {
        const advice = `kubectl delete node ${gone.map(({ name }) => name).join(" ")}`;
        await assert.rejects(lab().stack.pulumi(command), new RegExp(`${advice}\``));
        await runOn(nodes.controllers[0], `k0s ${advice}`);
    }

    before("configures the stack, with kube-router and controllers without pods", async () => {
        await configureZones(lab());
        await lab().stack.engine.configure({ minWorkers: "1" });
        lab().stack.addInputs({
            MkeControlPlane: {
                ...WITHOUT_PODS,
                // The lab has no images of Calico.
                k0sConfig: { spec: { network: { provider: "kuberouter" } } },
            },
            MkeJoinToken: { installFlags: WORKER_FLAGS },
        });
    });

    it("creates a cluster that the group's instance joins", async () => {
        await lab().stack.pulumi("up");
        await waitForWorkers(1);
        nodes = await assertInstancesFormCluster(lab(), 1, WITHOUT_PODS.role);
    });

    it("previews no change after a refresh", () => refreshAndExpectNoChanges(lab()));

    it("joins the successor of a terminated instance", async () => {
        for (const worker of nodes.workers) await terminate(lab(), worker);
        await waitForWorkers(1);
    });

    it("refuses a new AMI with the command that deletes the terminated instance's Node", async () => {
        await lab().stack.engine.configure({ ami: (await lab().account.images()).next });
        for (const worker of nodes.workers)
            await eventually(120, async () => assert.equal(await readyStatus(nodes.controllers[0], worker), "Unknown"));
        await followAdviceOf("up", nodes.workers);
    });

    it("then replaces all controllers without a failed request, and keeps the worker and the token", async () => {
        const { account, stack } = lab();
        const old = nodes.controllers;
        const workers = (await account.instances()).filter(isInGroup);
        const expiry = async (): Promise<unknown> =>
            (await stack.engine.outputs())["tokenExpiresAt"] ?? assert.fail("no expiry");
        const expiryBefore = await expiry();
        await withoutFailedRequest(lab(), old[0], async () => {
            replacement = await stack.pulumi("up");
            nodes = await assertInstancesFormCluster(lab(), 1, WITHOUT_PODS.role);
        });
        await assertErasedAndTerminated(lab(), old);
        await assertTargets(lab(), nodes);
        assert.deepEqual([nodes.workers, await expiry()], [workers, expiryBefore]);
    });

    it("waits for the balancer once for all three old controllers", () => assertDelayPaidOnce(replacement));

    it("joins another instance through the new controllers", async () => {
        await lab().account.scale(nodes.workers[0]?.autoScalingGroup ?? assert.fail("there is no group"), 2);
        await waitForWorkers(2);
        nodes = await assertInstancesFormCluster(lab(), 2, WITHOUT_PODS.role);
    });

    it("keeps encrypted backups outside the instances", () => assertEncryptedBackups(lab()));

    it("destroys the cluster once the Nodes of the group's instances are deleted, with a shortened delay", async () => {
        await shortenDelay(lab());
        await allowDestroy(lab());
        await followAdviceOf("destroy --skip-preview", nodes.workers);
        await destroy(lab());
        await assertErasedAndTerminated(lab(), nodes.controllers);
    });
});

function isInGroup({ autoScalingGroup }: Instance): boolean {
    return autoScalingGroup !== undefined;
}
