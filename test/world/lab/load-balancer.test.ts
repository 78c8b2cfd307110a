import assert from "node:assert/strict";
import { after, before, it } from "mocha";
import { balancerHooks } from "../../scenes/examples/example";
import { assertCluster } from "./checks";
import {
    addMachine,
    DEFAULT_FLAGS,
    type DefaultCluster,
    defaultConfig,
    defaultProgram,
    releaseOf,
    timed,
} from "./default-cluster";
import { describeOnDefaultCluster } from "./default-scenes";
import { Firmware } from "./firmware";
import { binaryIn } from "./from-blank";
import { c1, c2, c3, c4, c5, destroyMachine, GATEWAY, machineAt, w1 } from "./machines";
import { type NetworkBalancer, startNetworkBalancer } from "./network-balancer";
import { Writer } from "./writer";

const OLD = [c1, c2, c3] as const;
const NEW = [c4, c5, machineAt("c6", 16)] as const;
const PAUSE = 200;
/** Six controllers that also run pods overload two cores, and requests then time out. */
const WITHOUT_PODS = {
    role: "controller",
    files: {},
    installFlags: DEFAULT_FLAGS.filter((flag) => !flag.startsWith("--profile")),
} as const;

describeOnDefaultCluster("controllers behind a network load balancer", OLD, (lab) => {
    let balancer: NetworkBalancer;
    let cluster: DefaultCluster;
    const failures: string[] = [];

    async function up(changes: Partial<DefaultCluster> = {}): Promise<void> {
        cluster = { ...cluster, ...changes, controlPlane: { ...cluster.controlPlane, ...changes.controlPlane } };
        await lab().engine.up(defaultProgram(cluster));
    }

    /** Meanwhile, a client writes through the balancer, over a new connection each time and without retries. */
    async function withClient(step: string, action: () => Promise<unknown>): Promise<void> {
        const writer = await Writer.start(
            cluster.controllers[0],
            () => [{ name: "balancer", address: GATEWAY }],
            PAUSE,
            false,
        );
        await timed(step, action).finally(() => writer.stop());
        console.log(`lab: ${step}: ${JSON.stringify(writer.written)}`);
        assert.ok(writer.written.writes > 100);
        if (writer.written.failures > 0) failures.push(`${step}: ${writer.errors.join(", ")}`);
    }

    before("starts the balancer", async () => {
        balancer = await startNetworkBalancer();
    });
    after("stops the balancer", () => balancer.close());

    it("bootstraps while the balancer warms up", async () => {
        const release = await releaseOf(binaryIn("K0S_BINARY") ?? assert.fail("K0S_BINARY is not set"));
        const controlPlane = { ...WITHOUT_PODS, k0sConfig: await defaultConfig(GATEWAY), hooks: await balancerHooks() };
        cluster = { controllers: OLD, workers: [w1], release, controlPlane };
        balancer.group.register(...OLD);
        await timed("the bootstrap", up);
        await assertCluster({ ...cluster, plain: OLD });
    });

    it("replaces all controllers in one up", async () => {
        for (const machine of NEW) await addMachine(machine);
        balancer.group.register(...NEW);
        await withClient("the replacement", () => up({ controllers: NEW }));
        await assertCluster({ ...cluster, plain: NEW, blank: OLD });
        for (const machine of OLD) await destroyMachine(machine);
    });

    it("reboots all controllers", async () => {
        const maintenance = { id: "a", reboot: "always" } as const;
        const firmware = new Firmware(NEW);
        await withClient("the reboots", () => up({ controlPlane: { maintenance } })).finally(() => firmware.stop());
        assert.deepEqual([...firmware.rebooted].sort(), ["c4", "c5", "c6"]);
    });

    it("upgrades all nodes", async function () {
        const release = await releaseOf(binaryIn("K0S_UPGRADE_BINARY") ?? this.skip());
        await withClient("the upgrade", () => up({ release }));
    });

    it("refuses a replacement without target attachments", async () => {
        const unattached = machineAt("c7", 17);
        await addMachine(unattached);
        await withClient("the refused replacement", () =>
            assert.rejects(up({ controllers: [unattached] }), /leads only to controllers that this run removes/),
        );
        const controllers = [...NEW, unattached] as const;
        await assertCluster({ ...cluster, controllers, plain: controllers });
    });

    it("has failed no request in any of these steps", () => assert.deepEqual(failures, []));
});
