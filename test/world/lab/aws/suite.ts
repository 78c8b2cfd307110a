/** Declares Mocha suites that run an EC2 example against moto, with lab machines as its instances. */
import assert from "node:assert/strict";
import { after, before } from "mocha";
import { skipWithout } from "../../support/prerequisites";
import { repeatInBackground } from "../background";
import { bundleOf, NODE_BALANCER, DEFAULT_FLAGS, offlineConfig, removeBundles } from "../default-cluster";
import { describeWithoutLab, k0sUnderTest } from "../lab";
import { createNetwork, labKey, PREFLIGHT, WORKER_FLAGS } from "../machines";
import { Account } from "./account";
import { ExampleStack } from "./example-stack";
import { Fleet } from "./fleet";
import { type LoadBalancer, startLoadBalancer } from "./load-balancer";
import { Moto, REGION } from "./moto";
import { startReleaseMirror } from "./release-mirror";

export const BACKUP_PASSPHRASE = "four words, one lab, no secret";
const SYNC_INTERVAL_MS = 2000;

export interface AwsLab {
    readonly account: Account;
    readonly stack: ExampleStack;
    readonly fleet: Fleet;
    readonly balancer: LoadBalancer;
}

interface Example {
    readonly name: string;
    /** Whether the cluster uses node-local load balancing, whose image doubles the size of the bundle. Default false. */
    readonly nodeLocal?: boolean;
    /** Whether the cluster runs the default cluster's pods. `false` needs no KUBE_ROUTER_BINARY. Default true. */
    readonly systemPods?: boolean;
}

/** Declares a suite with an empty stack of the example. It is skipped unless LAB_AWS and KUBE_ROUTER_BINARY are set. */
export function describeExample(example: Example, tests: (lab: () => AwsLab) => void): void {
    const needed = example.systemPods === false ? ["LAB_AWS"] : ["LAB_AWS", "KUBE_ROUTER_BINARY"];
    const missing = needed.find((name) => process.env[name] === undefined);
    if (missing !== undefined) {
        console.log(`lab: skipped examples/${example.name}, ${missing} is not set`);
        return;
    }
    describeWithoutLab(`examples/${example.name} on moto`, (cli) => {
        const cleanUps: (() => unknown)[] = [];
        let lab: AwsLab | undefined;
        before("starts moto and creates the stack", async function () {
            skipWithout(this, "pulumi-language-nodejs");
            lab = await startLab(cli, example, (cleanUp) => cleanUps.unshift(cleanUp));
        });
        after("stops moto and deletes the stack", async () => {
            for (const cleanUp of cleanUps) await cleanUp();
        });
        tests(() => lab ?? assert.fail("the lab has not started"));
    });
}

async function startLab(
    cli: string,
    { name, nodeLocal = false, systemPods = true }: Example,
    defer: (cleanUp: () => unknown) => void,
): Promise<AwsLab> {
    await createNetwork();
    const moto = await Moto.start();
    defer(() => moto.stop());
    const account = await Account.create(moto);
    const mirror = await startReleaseMirror(k0sUnderTest());
    defer(() => mirror.close());
    const balancer = await startLoadBalancer(account);
    defer(() => balancer.close());
    const omitted = nodeLocal ? [] : [NODE_BALANCER.image];
    const bundle = systemPods ? await bundleOf(k0sUnderTest(), ...omitted) : undefined;
    const fleet = new Fleet(account, { bundle, setup: mirror.machineSetup });
    defer(removeBundles);
    for (const emulator of [fleet, balancer]) {
        // Pulumi may delete a resource between two calls of one round. The next round then succeeds.
        const task = repeatInBackground(SYNC_INTERVAL_MS, () => emulator.sync().catch(console.error));
        defer(() => task.stop());
    }
    const stack = await ExampleStack.create(cli, name, moto);
    defer(() => stack.engine.close());
    await stack.engine.configure({ ami: (await account.images()).first, keyName: await account.createKeyPair() });
    for (const [key, value] of Object.entries({ privateKey: await labKey(), backupPassphrase: BACKUP_PASSPHRASE }))
        await stack.engine.command("config", "set", "--secret", key, "--", value);
    return { account, stack, fleet, balancer };
}

/** Returns one setting for each availability zone, such as `subnet-a`. */
export function inZones(key: string, valueAt: (index: number) => string): Record<string, string> {
    return Object.fromEntries(["a", "b", "c"].map((zone, index) => [`${key}-${zone}`, valueAt(index)]));
}

/** Configures an example that has a load balancer and three subnets. Each subnet is a quarter of the lab's network. */
export async function configureZones({ account, stack }: AwsLab): Promise<void> {
    const natGateway = await account.createNatGateway();
    await stack.engine.configure({
        vpc: account.vpc,
        region: REGION,
        adminCidr: "10.77.0.0/24",
        ...inZones("natGateway", () => natGateway),
        ...inZones("subnetCidr", (index) => `10.77.0.${64 * (index + 1)}/26`),
    });
    await addLabInputs(stack, { nodeLocal: false });
}

/** Adds the inputs that the default cluster needs on lab machines. */
export async function addLabInputs(stack: ExampleStack, balancing: { readonly nodeLocal: boolean }): Promise<void> {
    stack.addInputs({
        MkeControlPlane: {
            preflight: PREFLIGHT,
            installFlags: DEFAULT_FLAGS,
            k0sConfig: await offlineConfig(balancing),
        },
        MkeWorkerPool: { preflight: PREFLIGHT, installFlags: WORKER_FLAGS },
    });
}
