/** Tests the in-place replacement of controllers, using the program from the EC2 guide. */
import assert from "node:assert/strict";
import { after, before, it } from "mocha";
import type { CustomResourceOptions } from "@pulumi/pulumi";
import { MkeControllerNode, type MkeControllerNodeArgs, MkeWorkerNode } from "pulumi-mke";
import { asProgram, guideProgram } from "../../scenes/e2e/guide-program";
import { ec2InstancesOf } from "../../scenes/e2e/machines";
import type { UpSummary } from "../support/engine";
import { assertCluster, waitForStableNodes } from "./checks";
import { LabCloud } from "./cloud";
import { assertApiStayedAvailable, monitorCluster } from "./etcd-monitor";
import { listEtcdMembers, readySince } from "./inspect";
import { describeOnOwnLab, type Lab } from "./lab";
import { addressAt, c1, c2, c3, CONTROLLER_FLAGS, hostKeyOf, type Machine, runOn, w1, WORKER_FLAGS } from "./machines";

const ALL: readonly [Machine, ...Machine[]] = [c1, c2, c3];
/** The program in docs/guides/replacing-ec2-controllers.md, with the lab's subnet and SSH user. */
const GUIDE = guideProgram("replacing-ec2-controllers", "before = [node]")
    .replaceAll("10.0.1.", addressAt(0).replace(/0$/, ""))
    .replace('"ubuntu"', '"root"');

describeOnOwnLab("replacing the machines of controllers that keep their addresses", { controllers: ALL }, (lab) => {
    let cloud: LabCloud;

    before("starts the cloud", async () => (cloud = await LabCloud.start(lab())));
    after(() => cloud.close());

    /** Sets the machine image in the stack configuration, and runs `pulumi up`. */
    const up = async (image: string): Promise<UpSummary> => {
        const { privateKey } = lab().connection;
        await lab().engine.configure({
            "mke:ami": image,
            "mke:subnet": "subnet",
            "mke:keyName": "key",
            "mke:securityGroup": "group",
            "mke:privateKey": privateKey,
        });
        return lab().engine.up(programOf(lab(), cloud));
    };

    it("adopts the first controller, and joins two controllers and a worker, with the guide's program", async () => {
        await up("old");
        await assertCluster({ controllers: ALL, workers: [w1] });
    });

    it("replaces the controllers one at a time in one up, and never has fewer than two voters", async () => {
        await waitForStableNodes(c1);
        const old = await Promise.all(ALL.map(identity));
        const ready = await readySince(c1, w1.name);
        const { voters, clusterIds, writeStats } = await monitorCluster(
            c1,
            () => cloud.machines,
            async () => assert.deepEqual((await up("new")).changes, { same: 2, replace: 6 }),
        );
        assert.deepEqual(voters, [3, 2, 3, 2, 3, 2, 3]);
        assert.equal(clusterIds.length, 1);
        assertApiStayedAvailable(writeStats);
        assert.deepEqual(
            cloud.destroyed,
            ALL.map((machine) => ({ machine, leftovers: [] })),
        );
        for (const [index, machine] of ALL.entries()) {
            const oldValues = Object.values(old[index] ?? {});
            const unchanged = Object.values(await identity(machine)).filter((value) => oldValues.includes(value));
            assert.deepEqual(unchanged, [], `${machine.name} was not replaced`);
        }
        await assertCluster({ controllers: ALL, workers: [w1] });
        assert.equal(await readySince(c1, w1.name), ready);
        assert.match(ready, /^True since/);
        assert.deepEqual((await up("new")).changes, { same: 8 });
    });
});

/** Runs the guide's program with lab instances and the lab's node inputs, and adds a worker. */
function programOf(lab: Lab, cloud: LabCloud): () => Promise<void> {
    const labInputs = lab.inputs(ALL.map(({ address }) => address));
    class Node extends MkeControllerNode {
        constructor(name: string, args: MkeControllerNodeArgs, options?: CustomResourceOptions) {
            super(name, { ...labInputs, ...args, installFlags: CONTROLLER_FLAGS }, options);
        }
    }
    const ec2 = { Instance: ec2InstancesOf(cloud.url) };
    const controllers = asProgram(GUIDE, { "@pulumi/aws": { ec2 }, "pulumi-mke": { MkeControllerNode: Node } });
    return async () => {
        await controllers();
        new MkeWorkerNode("w1", { ...labInputs, host: w1.address, installFlags: WORKER_FLAGS });
    };
}

/** Returns the identifiers that must change when a machine is replaced. */
async function identity(machine: Machine): Promise<Record<string, string | undefined>> {
    return {
        hostKey: await hostKeyOf(machine),
        machineId: await runOn(machine, "cat /etc/machine-id"),
        memberId: (await listEtcdMembers(machine)).find(({ name }) => name === machine.name)?.id,
    };
}
