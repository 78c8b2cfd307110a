import assert from "node:assert/strict";
import { after, before, it } from "mocha";
import { balancerHooks } from "../../scenes/examples/example";
import { assertCluster } from "./checks";
import { timed } from "./default-cluster";
import { Firmware } from "./firmware";
import { binaryIn, clusterProgram, type Layout } from "./from-blank";
import { describeOnOwnLab } from "./lab";
import { bootMachine, c1, c2, c3, c4, c5, destroyMachine, GATEWAY, type Machine, machineAt, w1 } from "./machines";
import { type NetworkBalancer, startNetworkBalancer } from "./network-balancer";
import { Writer } from "./writer";

const OLD = [c1, c2, c3] as const;
const NEW = [c4, c5, machineAt("c6", 16)] as const;
const PAUSE = 200;

describeOnOwnLab(
    "controllers behind a network load balancer",
    { controllers: OLD, bootstrap: false, external: false },
    (lab) => {
        let balancer: NetworkBalancer;
        let cluster: Layout = { controllers: OLD, workers: [w1], isKeyedByPosition: true };
        let k0s = binaryIn("K0S_BINARY") ?? assert.fail("K0S_BINARY is not set");

        async function up(
            controllers = cluster.controllers,
            inputs: Parameters<typeof clusterProgram>[2] = {},
        ): Promise<void> {
            cluster = { ...cluster, controllers };
            await lab().engine.up(
                clusterProgram(cluster, k0s, { hooks: await balancerHooks(), timeouts: { api: 60 }, ...inputs }),
            );
        }

        async function boot(machine: Machine): Promise<void> {
            await bootMachine(machine);
            await lab().placeImage(machine);
        }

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
            for (const machine of [...OLD, w1]) await lab().placeImage(machine);
            balancer.group.register(...OLD);
            await timed("the bootstrap", up);
            await assertCluster(cluster);
        });

        it("replaces all controllers in one up without a failed request", async () => {
            for (const machine of NEW) await boot(machine);
            balancer.group.register(...NEW);
            await assertServed("the replacement", () => up(NEW));
            await assertCluster({ ...cluster, blank: OLD });
            for (const machine of OLD) await destroyMachine(machine);
        });

        it("reboots all controllers without a failed request", async () => {
            const firmware = new Firmware(NEW);
            await assertServed("the reboots", () => up(NEW, { maintenance: { id: "a", reboot: "always" } })).finally(
                () => firmware.stop(),
            );
            assert.deepEqual([...firmware.rebooted].sort(), ["c4", "c5", "c6"]);
        });

        it("upgrades without a failed request", async function () {
            k0s = binaryIn("K0S_UPGRADE_BINARY") ?? this.skip();
            await assertServed("the upgrade", up);
        });

        it("refuses a replacement without target attachments, while the API keeps working", async () => {
            const unattached = machineAt("c7", 17);
            await boot(unattached);
            await assertServed("the refused replacement", () =>
                assert.rejects(up([unattached]), /leads only to controllers that this run removes/),
            );
            await assertCluster({ ...cluster, controllers: [...NEW, unattached] });
        });
    },
);
