/** Tests the rebuild of a controller whose machine was replaced at the same address. */
import assert from "node:assert/strict";
import { before, it } from "mocha";
import { assertCluster, clusterSnapshot } from "./checks";
import { assertVotersInOneCluster, monitorCluster, type Observations } from "./etcd-monitor";
import { memberIdOf } from "./inspect";
import { describeOnLab, type DesiredNodes, type Lab } from "./lab";
import { bootMachine, c1, c2, c3, destroyMachine, hostKeyOf, type Machine } from "./machines";
import { confirmingNewMachines } from "../support/new-machines";

const NODES = { controllers: [c2, c3] };
const REBUILD_PLANNED = /c3: will be updated: rebuild: the host's machine ID differs from the one in state/;

describeOnLab("a new machine at the address of an existing controller", (lab) => {
    before("joins two controllers", () => lab().up(NODES));

    it("changes nothing without a refresh, and rebuilds the controller after a refresh that confirms the new machine", async () => {
        const oldMemberId = await memberIdOf(c3, c1);
        await replaceMachine(lab(), c3);
        const before = await clusterSnapshot(c1, [c1, c2, c3]);
        const withoutRefresh = await monitorAll(() => lab().up(NODES));
        assert.deepEqual(await clusterSnapshot(c1, [c1, c2, c3]), before);

        assert.match(await lab().failingUp(NODES, { refresh: true }), /different SSH host key/);
        assert.deepEqual(await clusterSnapshot(c1, [c1, c2, c3]), before);

        const outputStart = lab().output.length;
        const withRefresh = await monitorAll(() =>
            confirmingNewMachines([c3], () => lab().up(NODES, { refresh: true })),
        );
        assert.match(lab().output.slice(outputStart), REBUILD_PLANNED);
        assert.deepEqual(withRefresh.voters, [3, 2, 3]);
        assert.equal(new Set([...withoutRefresh.clusterIds, ...withRefresh.clusterIds]).size, 1);
        assert.notEqual(await memberIdOf(c3, c1), oldMemberId);
        await assertCluster({ controllers: [c1, c2, c3] });
        assert.deepEqual((await lab().up(NODES, { refresh: true })).changes, { same: 3 });
    });

    it("refuses the rebuild while the old host key is pinned, and rebuilds once the new key is pinned", async () => {
        const withOldKey = await withPinnedHostKey(lab(), c3);
        await lab().up(withOldKey);
        const oldMemberId = await memberIdOf(c3, c1);
        await replaceMachine(lab(), c3);
        const before = await clusterSnapshot(c1, [c1, c2, c3]);
        const refusal = await lab().failingUp(withOldKey, { refresh: true });
        assert.match(refusal, /c3.*connection\.hostKey/);
        assert.deepEqual(await clusterSnapshot(c1, [c1, c2, c3]), before);

        const withNewKey = await withPinnedHostKey(lab(), c3);
        assertVotersInOneCluster(await monitorAll(() => lab().up(withNewKey, { refresh: true })), [3, 2, 3]);
        assert.notEqual(await memberIdOf(c3, c1), oldMemberId);
        await assertCluster({ controllers: [c1, c2, c3] });
    });
});

/** Monitors every controller, including the rebuilt one, so that a second cluster would be detected. */
function monitorAll(action: () => Promise<unknown>): Promise<Observations> {
    return monitorCluster(c1, [c1, c2, c3], action);
}

/** Replaces the machine at the same address. Its host key, machine ID and disk are new. */
async function replaceMachine(lab: Lab, machine: Machine): Promise<void> {
    const hostKey = await hostKeyOf(machine);
    await destroyMachine(machine);
    await bootMachine(machine);
    await lab.placeImage(machine);
    assert.notEqual(await hostKeyOf(machine), hostKey);
}

/** Returns `NODES`, with the machine's current host key as its `connection.hostKey`. */
async function withPinnedHostKey(lab: Lab, pinned: Machine): Promise<DesiredNodes> {
    const connection = { ...lab.connection, hostKey: await hostKeyOf(pinned) };
    return { ...NODES, inputsFor: (machine) => (machine === pinned ? { connection } : {}) };
}
