/** Tests that no request through a network load balancer fails while controllers are replaced, rebooted or upgraded. */
import assert from "node:assert/strict";
import { after, before, it } from "mocha";
import { balancerHooks } from "../support/example";
import { ApiWriter } from "./api-writer";
import { assertCluster } from "./checks";
import {
    addMachine,
    type DefaultCluster,
    defaultConfig,
    defaultProgram,
    releaseOf,
    timed,
    WITHOUT_PODS,
} from "./default-cluster";
import { describeOnDefaultCluster } from "./default-suite";
import { k0sUnderTest, k0sUpgradeOrSkip } from "./lab";
import { c1, c2, c3, c4, c5, c6, destroyMachine, GATEWAY, machineAt, w1 } from "./machines";
import { type NetworkBalancer, startNetworkBalancer } from "./network-balancer";
import { RebootEmulator } from "./reboot-emulator";

const OLD = [c1, c2, c3] as const;
const NEW = [c4, c5, c6] as const;
const WRITER_OPTIONS = { pauseMs: 200, keepAlive: false };

describeOnDefaultCluster("controllers behind a network load balancer", OLD, (lab) => {
    let balancer: NetworkBalancer;
    let cluster: DefaultCluster;
    const failures: string[] = [];

    async function up(changes: Partial<DefaultCluster> = {}): Promise<void> {
        cluster = { ...cluster, ...changes, controlPlane: { ...cluster.controlPlane, ...changes.controlPlane } };
        await lab().engine.up(defaultProgram(cluster));
    }

    /** Runs the action while a client writes through the balancer, with a new connection each time and no retries. */
    async function withClient(step: string, action: () => Promise<unknown>): Promise<void> {
        const endpoint = { name: "balancer", address: GATEWAY };
        const writer = await ApiWriter.start(cluster.controllers[0], () => [endpoint], WRITER_OPTIONS);
        await timed(step, action).finally(() => writer.stop());
        console.log(`lab: ${step}: ${JSON.stringify(writer.stats)}`);
        assert.ok(writer.stats.writes > 100);
        if (writer.stats.failures > 0) failures.push(`${step}: ${writer.errors.join(", ")}`);
    }

    before("starts the balancer", async () => {
        balancer = await startNetworkBalancer();
    });
    after("stops the balancer", () => balancer.close());

    it("bootstraps while the balancer warms up", async () => {
        const release = await releaseOf(k0sUnderTest());
        // The hooks, from examples/ec2, make a controller fail its health check and wait before k0s stops.
        const controlPlane = { ...WITHOUT_PODS, k0sConfig: await defaultConfig(GATEWAY), hooks: await balancerHooks() };
        cluster = { controllers: OLD, workers: [w1], release, controlPlane };
        balancer.group.register(...OLD);
        await timed("the bootstrap", up);
        await assertCluster({ ...cluster, withoutKubelet: OLD });
    });

    it("replaces all controllers in one up", async () => {
        for (const machine of NEW) await addMachine(machine);
        balancer.group.register(...NEW);
        await withClient("the replacement", () => up({ controllers: NEW }));
        await assertCluster({ ...cluster, withoutKubelet: NEW, blank: OLD });
        for (const machine of OLD) await destroyMachine(machine);
    });

    it("reboots all controllers", async () => {
        const maintenance = { id: "a", reboot: "always" } as const;
        const reboots = new RebootEmulator(NEW);
        await withClient("the reboots", () => up({ controlPlane: { maintenance } })).finally(() => reboots.stop());
        assert.deepEqual([...reboots.rebooted].sort(), ["c4", "c5", "c6"]);
    });

    it("upgrades all nodes", async function () {
        const release = await releaseOf(k0sUpgradeOrSkip(this));
        await withClient("the upgrade", () => up({ release }));
    });

    it("refuses a replacement without target attachments", async () => {
        // This machine is never registered with the load balancer.
        const unattached = machineAt("c7", 17);
        await addMachine(unattached);
        await withClient("the refused replacement", () =>
            assert.rejects(up({ controllers: [unattached] }), /leads only to controllers that this run removes/),
        );
        const controllers = [...NEW, unattached] as const;
        await assertCluster({ ...cluster, controllers, withoutKubelet: controllers });
    });

    it("serves every request throughout the preceding steps", () => assert.deepEqual(failures, []));
});
