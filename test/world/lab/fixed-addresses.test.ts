/** Tests the in-place replacement of controllers, using the program from the EC2 guide. */
import assert from "node:assert/strict";
import { it } from "mocha";
import type { CustomResourceOptions } from "@pulumi/pulumi";
import { MkeControllerNode, type MkeControllerNodeArgs, MkeWorkerNode } from "pulumi-mke";
import { asProgram, guideProgram } from "../support/guide-program";
import { ec2InstancesOf } from "../support/machines";
import { assertCluster, waitForStableNodes } from "./checks";
import { LabCloud } from "./cloud";
import { assertApiStayedAvailable, assertVotersInOneCluster, monitorCluster } from "./etcd-monitor";
import { listEtcdMembers, readySince } from "./inspect";
import { describeOnOwnLab, type Lab } from "./lab";
import { addressAt, c1, c2, c3, CONTROLLER_FLAGS, hostKeyOf, type Machine, runOn, w1, WORKER_FLAGS } from "./machines";

const CONTROLLERS = [c1, c2, c3] as const;
const OPTIONS = { controllers: CONTROLLERS };
/** The program in docs/changing-nodes.md, with the lab's subnet and SSH user. */
const GUIDE_PROGRAM = guideProgram("docs/changing-nodes.md", "before = [node]")
    .replaceAll("10.0.1.", addressAt(0).replace(/0$/, ""))
    .replace('"ubuntu"', '"root"');

describeOnOwnLab("replacing the machines of controllers that keep their addresses", OPTIONS, (lab) => {
    const cloud = new LabCloud(lab);

    /** Sets the machine image in the stack configuration, and runs `pulumi up`. */
    const up = async (image: string) => {
        await lab().engine.configure({
            "mke:ami": image,
            "mke:subnet": "subnet",
            "mke:keyName": "key",
            "mke:securityGroup": "group",
            "mke:privateKey": lab().connection.privateKey,
        });
        return lab().engine.up(programOf(lab(), cloud));
    };

    it("adopts the first controller, and joins two controllers and a worker, with the guide's program", async () => {
        await up("old");
        await assertCluster({ controllers: CONTROLLERS, workers: [w1] });
    });

    it("replaces the controllers one at a time in one up, and never has fewer than two voters", async () => {
        await waitForStableNodes(c1);
        const oldIdentifiers = await Promise.all(CONTROLLERS.map(identifiersOf));
        const workerReadySince = await readySince(c1, w1);
        const replace = async () => assert.deepEqual((await up("new")).changes, { same: 2, replace: 6 });
        const observed = await monitorCluster(c1, cloud.machines, replace);
        assertVotersInOneCluster(observed, [3, 2, 3, 2, 3, 2, 3]);
        assertApiStayedAvailable(observed);
        assert.deepEqual(
            cloud.destroyed,
            CONTROLLERS.map((machine) => ({ machine, leftovers: [] })),
        );
        for (const [index, machine] of CONTROLLERS.entries()) {
            const unchanged = (await identifiersOf(machine)).filter((id) => oldIdentifiers[index]?.includes(id));
            assert.deepEqual(unchanged, [], `${machine.name} was not replaced`);
        }
        await assertCluster({ controllers: CONTROLLERS, workers: [w1] });
        assert.equal(await readySince(c1, w1), workerReadySince);
        assert.match(workerReadySince, /^True since/);
        assert.deepEqual((await up("new")).changes, { same: 8 });
    });
});

/** Runs the guide's program with lab instances and the lab's node inputs, and adds a worker. */
function programOf(lab: Lab, cloud: LabCloud): () => Promise<void> {
    const labInputs = lab.inputs(CONTROLLERS);
    class LabControllerNode extends MkeControllerNode {
        constructor(name: string, args: MkeControllerNodeArgs, options?: CustomResourceOptions) {
            super(name, { ...labInputs, ...args, installFlags: CONTROLLER_FLAGS }, options);
        }
    }
    const ec2 = { Instance: ec2InstancesOf(cloud.url) };
    const modules = { "@pulumi/aws": { ec2 }, "pulumi-mke": { MkeControllerNode: LabControllerNode } };
    const declareControllers = asProgram(GUIDE_PROGRAM, modules);
    return async () => {
        await declareControllers();
        new MkeWorkerNode("w1", { ...labInputs, host: w1.address, installFlags: WORKER_FLAGS });
    };
}

/** Returns the host key, the machine ID and the etcd member ID, which must all change when a machine is replaced. */
async function identifiersOf(machine: Machine): Promise<(string | undefined)[]> {
    return [
        await hostKeyOf(machine),
        await runOn(machine, "cat /etc/machine-id"),
        (await listEtcdMembers(machine)).find(({ name }) => name === machine.name)?.id,
    ];
}
