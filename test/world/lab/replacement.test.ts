/** Tests the create-before-delete replacement of controllers whose machines are cloud instances. */
import assert from "node:assert/strict";
import { after, before, it } from "mocha";
import { MkeControllerNode, MkeWorkerNode } from "pulumi-mke";
import { Machine as Instance } from "../../scenes/e2e/machines";
import { assertCluster, hostSnapshot, waitForStableNodes } from "./checks";
import { LabCloud } from "./cloud";
import { assertApiStayedAvailable, monitorCluster } from "./etcd-monitor";
import { listEtcdMemberObjects, kubectl, readySince } from "./inspect";
import { describeOnOwnLab, type Lab } from "./lab";
import { c1, CONTROLLER_FLAGS, type Machine, w1, WORKER_FLAGS } from "./machines";

const LOCATIONS = ["one", "two", "three"];
const WITHOUT_EXTERNAL_ADDRESS = { controllers: [c1], external: false };

describeOnOwnLab("replacing the machines of all controllers in one up", { controllers: [c1] }, (lab) => {
    let cloud: LabCloud;

    before("starts the cloud", async () => (cloud = await LabCloud.start(lab())));
    after(() => cloud.close());

    it("adopts the first controller, and joins two controllers and a worker, using the instances' addresses", async () => {
        await lab().engine.up(program(lab(), cloud, LOCATIONS, "old"));
        assert.equal(cloud.machines.length, LOCATIONS.length);
        await assertCluster({ controllers: sortedMachines(cloud), workers: [w1] });
    });

    it("scales from three voters to six and back to three, while the worker stays Ready", async () => {
        const old = [...cloud.machines];
        await waitForStableNodes(c1);
        const ready = await readySince(c1, w1.name);
        const up = (): Promise<unknown> => lab().engine.up(program(lab(), cloud, LOCATIONS, "new"));
        const { voters, clusterIds, writeStats } = await monitorCluster(c1, () => cloud.machines, up);
        assert.deepEqual(voters, [3, 4, 5, 6, 5, 4, 3]);
        assert.equal(clusterIds.length, 1);
        assertApiStayedAvailable(writeStats);
        assert.deepEqual(cloud.destroyed.map(({ machine }) => machine.name).sort(), old.map(({ name }) => name).sort());
        const leftovers = cloud.destroyed.flatMap((instance) => instance.leftovers);
        assert.deepEqual(leftovers, []);
        await assertCluster({ controllers: sortedMachines(cloud), workers: [w1] });
        assert.equal(await readySince(sortedMachines(cloud)[0], w1.name), ready);
        assert.match(ready, /^True since/);
        assert.deepEqual((await lab().engine.up(program(lab(), cloud, LOCATIONS, "new"))).changes, { same: 8 });
    });
});

describeOnOwnLab("replacing a controller without an external address", WITHOUT_EXTERNAL_ADDRESS, (lab) => {
    let cloud: LabCloud;

    before("starts the cloud", async () => (cloud = await LabCloud.start(lab())));
    after(() => cloud.close());

    it("refuses to remove the controller through which a worker reaches the API", async () => {
        await lab().engine.up(program(lab(), cloud, ["one"], "old"));
        await assertCluster({ controllers: [c1], workers: [w1] });
        const untouched = await hostSnapshot(c1);
        await assert.rejects(
            lab().engine.up(program(lab(), cloud, ["one"], "new")),
            new RegExp(`worker ${w1.name} reaches the API through ${c1.address.replaceAll(".", "\\.")}`),
        );
        await assertCluster({ controllers: sortedMachines(cloud), workers: [w1] });
        assert.equal(await hostSnapshot(c1), untouched);
        assert.equal((await listEtcdMemberObjects(c1)).find(({ name }) => name === c1.name)?.leave, false);
        const { items } = await kubectl(c1, "get nodes");
        assert.ok(items.every(({ spec }) => spec?.unschedulable !== true));
        assert.deepEqual(cloud.destroyed, []);
    });
});

/** Declares a controller for each instance, and a worker. All controller addresses are outputs of the instances. */
function program(lab: Lab, cloud: LabCloud, locations: readonly string[], image: string): () => Promise<void> {
    return () => {
        const instances = locations.map((name) => new Instance(`machine-${name}`, { cloud: cloud.url, image }));
        const args = lab.inputs(instances.map(({ address }) => address));
        instances.forEach(({ address }, index) => {
            new MkeControllerNode(locations[index] ?? "", { ...args, host: address, installFlags: CONTROLLER_FLAGS });
        });
        new MkeWorkerNode("w1", { ...args, host: w1.address, installFlags: WORKER_FLAGS });
        return Promise.resolve();
    };
}

/** Returns the instances sorted by name, which is also their order of creation. */
function sortedMachines({ machines }: LabCloud): [Machine, ...Machine[]] {
    const [first, ...others] = [...machines].sort((a, b) => a.name.localeCompare(b.name));
    if (first === undefined) throw new Error("there is no machine");
    return [first, ...others];
}
