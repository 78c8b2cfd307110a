/** Tests the create-before-delete replacement of controllers whose machines are cloud instances. */
import assert from "node:assert/strict";
import { it } from "mocha";
import { MkeControllerNode, MkeWorkerNode } from "pulumi-mke";
import { Machine as Instance } from "../support/machines";
import { assertCluster, hostSnapshot, waitForStableNodes } from "./checks";
import { LabCloud } from "./cloud";
import { assertApiStayedAvailable, assertVotersInOneCluster, monitorCluster } from "./etcd-monitor";
import { cordonedNodes, listEtcdMemberObjects, readySince } from "./inspect";
import { describeOnOwnLab, type Lab } from "./lab";
import { c1, CONTROLLER_FLAGS, type Machine, w1, WORKER_FLAGS } from "./machines";

const NODE_NAMES = ["one", "two", "three"];
const WITHOUT_EXTERNAL_ADDRESS = { controllers: [c1], balancer: false };

describeOnOwnLab("replacing the machines of all controllers in one up", { controllers: [c1] }, (lab) => {
    const cloud = new LabCloud(lab);

    it("adopts the first controller, and joins two controllers and a worker, using the instances' addresses", async () => {
        await lab().engine.up(program(lab(), cloud, NODE_NAMES, "old"));
        assert.equal(cloud.machines.length, NODE_NAMES.length);
        await assertCluster({ controllers: sortedMachines(cloud), workers: [w1] });
    });

    it("scales from three voters to six and back to three, while the worker stays Ready", async () => {
        const old = [...cloud.machines];
        await waitForStableNodes(c1);
        const workerReadySince = await readySince(c1, w1);
        const up = () => lab().engine.up(program(lab(), cloud, NODE_NAMES, "new"));
        const observed = await monitorCluster(c1, cloud.machines, up);
        assertVotersInOneCluster(observed, [3, 4, 5, 6, 5, 4, 3]);
        assertApiStayedAvailable(observed);
        assert.deepEqual(cloud.destroyed.map(({ machine }) => machine.name).sort(), old.map(({ name }) => name).sort());
        const leftovers = cloud.destroyed.flatMap((instance) => instance.leftovers);
        assert.deepEqual(leftovers, []);
        await assertCluster({ controllers: sortedMachines(cloud), workers: [w1] });
        assert.equal(await readySince(sortedMachines(cloud)[0], w1), workerReadySince);
        assert.match(workerReadySince, /^True since/);
        assert.deepEqual((await up()).changes, { same: 8 });
    });
});

describeOnOwnLab("replacing a controller without an external address", WITHOUT_EXTERNAL_ADDRESS, (lab) => {
    const cloud = new LabCloud(lab);

    it("refuses to remove the controller through which a worker reaches the API", async () => {
        await lab().engine.up(program(lab(), cloud, ["one"], "old"));
        await assertCluster({ controllers: [c1], workers: [w1] });
        const before = await hostSnapshot(c1);
        await assert.rejects(
            lab().engine.up(program(lab(), cloud, ["one"], "new")),
            new RegExp(`worker ${w1.name} reaches the API through ${c1.address.replaceAll(".", "\\.")}`),
        );
        await assertCluster({ controllers: sortedMachines(cloud), workers: [w1] });
        assert.equal(await hostSnapshot(c1), before);
        assert.equal((await listEtcdMemberObjects(c1)).find(({ name }) => name === c1.name)?.leave, false);
        assert.deepEqual(await cordonedNodes(c1), []);
        assert.deepEqual(cloud.destroyed, []);
    });
});

/** Declares a controller for each instance, and a worker. All controller addresses are outputs of the instances. */
function program(lab: Lab, cloud: LabCloud, names: readonly string[], image: string) {
    return async () => {
        const instances = names.map((name) => new Instance(`machine-${name}`, { cloud: cloud.url, image }));
        const args = lab.inputs(instances);
        instances.forEach(({ address }, index) => {
            new MkeControllerNode(names[index] ?? "", { ...args, host: address, installFlags: CONTROLLER_FLAGS });
        });
        new MkeWorkerNode("w1", { ...args, host: w1.address, installFlags: WORKER_FLAGS });
    };
}

/** Returns the instances sorted by name, which is also their order of creation. */
function sortedMachines({ machines }: LabCloud): [Machine, ...Machine[]] {
    const [first, ...others] = [...machines].sort((a, b) => a.name.localeCompare(b.name));
    if (first === undefined) throw new Error("there is no machine");
    return [first, ...others];
}
