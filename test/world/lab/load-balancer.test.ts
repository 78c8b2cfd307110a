import assert from "node:assert/strict";
import { after, before, it } from "mocha";
import { balancerHooks } from "../../scenes/examples/example";
import { assertCluster } from "./checks";
import { addMachine, type DefaultCluster, defaultConfig, defaultProgram, releaseOf, timed } from "./default-cluster";
import { describeOnDefaultCluster } from "./default-scenes";
import { Firmware } from "./firmware";
import { binaryIn } from "./from-blank";
import { c1, c2, c3, c4, c5, destroyMachine, GATEWAY, machineAt, w1 } from "./machines";
import { type NetworkBalancer, startNetworkBalancer } from "./network-balancer";
import { Writer } from "./writer";

const OLD = [c1, c2, c3] as const;
const NEW = [c4, c5, machineAt("c6", 16)] as const;
const PAUSE = 200;

describeOnDefaultCluster("controllers behind a network load balancer", OLD, (lab) => {
    let balancer: NetworkBalancer;
    let cluster: DefaultCluster;

    const up = (): Promise<unknown> => lab().engine.up(defaultProgram(cluster));

    /** Meanwhile, a client writes through the balancer, over a new connection each time and without retries. */
    async function assertServed(step: string, action: () => Promise<unknown>): Promise<void> {
        const writer = await Writer.start(
            cluster.controllers[0],
            () => [{ name: "balancer", address: GATEWAY }],
            PAUSE,
            false,
        );
        await timed(step, action).finally(() => writer.stop());
        console.log(`lab: ${step}: ${JSON.stringify(writer.written)}`);
        assert.ok(writer.written.writes > 100);
        assert.equal(writer.written.failures, 0, writer.errors.join("\n"));
    }

    before("starts the balancer", async () => {
        balancer = await startNetworkBalancer();
    });
    after("stops the balancer", () => balancer.close());

    it("bootstraps while the balancer warms up", async () => {
        const release = await releaseOf(binaryIn("K0S_BINARY") ?? assert.fail("K0S_BINARY is not set"));
        const controlPlane = {
            k0sConfig: await defaultConfig(GATEWAY),
            hooks: await balancerHooks(),
            timeouts: { api: 90 },
        };
        cluster = { controllers: OLD, workers: [w1], release, controlPlane };
        balancer.group.register(...OLD);
        await timed("the bootstrap", up);
        await assertCluster(cluster);
    });

    it("refuses a replacement without target attachments, while the API keeps working", async () => {
        for (const machine of NEW) await addMachine(machine);
        await assertServed("the refused replacement", () => {
            cluster = { ...cluster, controllers: NEW };
            return assert.rejects(up(), /leads only to controllers that this run removes/);
        });
        await assertCluster({ ...cluster, controllers: [...OLD, ...NEW] });
    });

    it("completes that replacement once the targets are attached", async () => {
        balancer.group.register(...NEW);
        await assertServed("the resumed replacement", up);
        await assertCluster({ ...cluster, blank: OLD });
        for (const machine of OLD) await destroyMachine(machine);
    });

    it("reboots all controllers without a failed request", async () => {
        const firmware = new Firmware(NEW);
        cluster = { ...cluster, controlPlane: { ...cluster.controlPlane, maintenance: { id: "a", reboot: "always" } } };
        await assertServed("the reboots", up).finally(() => firmware.stop());
        assert.deepEqual([...firmware.rebooted].sort(), ["c4", "c5", "c6"]);
    });

    it("replaces all controllers in one up without a failed request", async () => {
        for (const machine of OLD) await addMachine(machine);
        balancer.group.register(...OLD);
        await assertServed("the replacement", () => {
            cluster = { ...cluster, controllers: OLD };
            return up();
        });
        await assertCluster({ ...cluster, blank: NEW });
    });
});
