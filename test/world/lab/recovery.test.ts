/** Tests recovery from failures and manual changes, following the runbook's commands. */
import assert from "node:assert/strict";
import { before, it } from "mocha";
import { assertCluster, clusterSnapshot, eventually } from "./checks";
import { etcdctl, listEtcdMembers, memberIdOf, peerUrlOf } from "./inspect";
import { describeOnLab } from "./lab";
import { bootMachine, c1, c2, c3, destroyMachine, machineAt, powerOff, runOn, w1 } from "./machines";
import { followRunbook } from "./runbook";

/** A "ghost" is an etcd member without a controller. No machine has this address. */
const ghost = machineAt("ghost", 99);

describeOnLab("recovery on a real cluster", (lab) => {
    before("joins a second controller", () => lab().up({ controllers: [c2] }));

    it("refuses a join while etcd lists a ghost member, and joins after the runbook's repair", async () => {
        await followRunbook("Before anything else", 0, { helper: c1, node: ghost });
        // The runbook has two alternative repairs: by peer address, and by member ID.
        for (const block of [0, 1]) {
            const memberId = await addGhost();
            if (block === 0) {
                const before = await clusterSnapshot(c1, [c3]);
                const refusal = await lab().failingUp({ controllers: [c2, c3] });
                assert.ok(refusal.includes(ghost.address) && refusal.includes(memberId), refusal);
                assert.match(refusal, /docs\/runbook\.md#ghost-member/);
                assert.deepEqual(await clusterSnapshot(c1, [c3]), before);
            }
            await followRunbook("ghost-member", block, { helper: c1, node: ghost, memberId });
            assert.equal((await listEtcdMembers(c1)).length, 2);
        }
        await lab().up({ controllers: [c2, c3], workers: [w1] });
        await assertCluster({ controllers: [c1, c2, c3], workers: [w1] });
    });

    it("reports a controller that was removed out of band, and changes nothing until the runbook's repair", async () => {
        await runOn(c1, `k0s etcd leave --peer-address ${c3.address}`);
        await lab().engine.refresh();
        const drifted = await lab().engine.outputsOf("c3");
        assert.equal(drifted["status"], "degraded");
        assert.match(String(drifted["drift"]), /removed from etcd outside pulumi-mke|etcd does not list it/);
        const before = await clusterSnapshot(c1, [c3]);
        for (const controllers of [[c2, c3], [c2]]) {
            const refusal = await lab().failingUp({ controllers, workers: [w1] });
            assert.match(refusal, /docs\/runbook\.md#removed-out-of-band/);
        }
        assert.deepEqual(await clusterSnapshot(c1, [c3]), before);

        await followRunbook("removed-out-of-band", 0, { helper: c1, node: c3 });
        await lab().engine.refresh();
        await lab().up({ controllers: [c2, c3], workers: [w1] });
        await assertCluster({ controllers: [c1, c2, c3], workers: [w1] });
    });

    it("removes a machine that was wiped without leaving, and adds it again", async () => {
        await runOn(c3, "systemctl disable --now k0scontroller && k0s reset && rm -rf /etc/k0s /etc/pulumi-mke");
        await lab().engine.refresh();
        const drifted = await lab().engine.outputsOf("c3");
        assert.equal(drifted["status"], "degraded");
        assert.notDeepEqual(drifted["drift"], []);
        await lab().up({ controllers: [c2], workers: [w1] });
        await assertCluster({ controllers: [c1, c2], workers: [w1], blank: [c3] });
        await lab().up({ controllers: [c2, c3], workers: [w1] });
        await assertCluster({ controllers: [c1, c2, c3], workers: [w1] });
    });

    it("removes a powered-off controller once onUnreachable allows it, and joins a new machine in its place", async () => {
        await powerOff(c3);
        const before = await clusterSnapshot(c1, []);
        const refusal = await lab().failingUp({ controllers: [c2], workers: [w1] });
        assert.match(refusal, /the host is unreachable, and onUnreachable is "fail"/);
        assert.deepEqual(await clusterSnapshot(c1, []), before);

        // A delete uses the inputs in Pulumi's state, so one run must store the setting before the next removes c3.
        const controllerInputs = { onUnreachable: "remove-from-cluster" } as const;
        await lab().up({ controllers: [c2, c3], workers: [w1], controllerInputs });
        await lab().up({ controllers: [c2], workers: [w1], controllerInputs });
        await assertCluster({ controllers: [c1, c2], workers: [w1] });
        await destroyMachine(c3);
        await bootMachine(c3);
        await lab().up({ controllers: [c2, c3], workers: [w1] });
        await assertCluster({ controllers: [c1, c2, c3], workers: [w1] });
    });

    it("removes all nodes except the first controller on destroy", async () => {
        await lab().engine.destroy();
        await assertCluster({ controllers: [c1], blank: [c2, c3, w1] });
    });
});

/** Adds a member that never starts, and returns its ID. It retries because etcd rejects additions just after a join. */
async function addGhost(): Promise<string> {
    await eventually(30, () => runOn(c1, etcdctl(`member add ${ghost.name} --peer-urls=${peerUrlOf(ghost)}`)));
    return memberIdOf(ghost, c1);
}
