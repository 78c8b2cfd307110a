/** The steps that several EC2 scenes share. */
import assert from "node:assert/strict";
import { balancerHooks } from "../../support/example";
import { ApiWriter } from "../api-writer";
import { eventually } from "../checks";
import { GATEWAY, type Machine } from "../machines";
import type { Instance } from "./account";
import type { AwsLab } from "./suite";

/** Up to ten machines share the cores, so a response can take seconds while nodes import their images. */
const REQUEST_TIMEOUT_MS = 10_000;

/** Replaces the examples' wait for AWS's balancer with one that suffices for the lab's. */
export async function shortenDelay({ stack }: AwsLab): Promise<void> {
    stack.addInputs({ MkeControlPlane: { hooks: await balancerHooks(30) } });
}

export async function refreshAndExpectNoChanges({ stack }: AwsLab): Promise<void> {
    await stack.pulumi("refresh --skip-preview");
    await stack.pulumi("preview --diff --expect-no-changes");
}

/** Terminates an instance outside Pulumi, and waits until its machine is gone and the balancer avoids it. */
export async function terminate({ account, fleet, balancer }: AwsLab, instance: Instance): Promise<void> {
    await account.terminate(instance);
    await eventually(60, async () => {
        assert.ok(fleet.leftovers.has(instance.id));
        assert.deepEqual(balancer.healthyPorts(instance.address), []);
    });
}

/** Stores the permission to destroy the cluster, as the examples' READMEs describe. */
export async function allowDestroy({ stack }: AwsLab): Promise<void> {
    stack.addInputs({ MkeControlPlane: { onDestroy: "reset" } });
    await stack.pulumi("up --skip-preview");
}

export async function destroy({ account, stack }: AwsLab): Promise<void> {
    await stack.pulumi("destroy --skip-preview");
    assert.deepEqual([await account.instances(), await account.balancerNames()], [[], []]);
}

/**
 * Runs the action while a client writes through the load balancer, with a new connection each time and no retries.
 * Asserts that no write failed. The client has the credentials of the controller `admin`.
 */
export async function withoutFailedRequest({ account }: AwsLab, admin: Machine, action: () => Promise<unknown>) {
    const [name = assert.fail("there is no load balancer")] = await account.balancerNames();
    const options = { pauseMs: 200, keepAlive: false, servername: name, timeoutMs: REQUEST_TIMEOUT_MS };
    const writer = await ApiWriter.start(admin, () => [{ name, address: GATEWAY }], options);
    await action().finally(() => writer.stop());
    console.log(`lab: requests through the balancer: ${JSON.stringify(writer.stats)}`);
    assert.equal(writer.stats.failures, 0, writer.errors.join("\n"));
    assert.ok(writer.stats.writes > 100);
}
