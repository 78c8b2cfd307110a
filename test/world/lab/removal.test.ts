/** Tests scaling the control plane down from five controllers to one. */
import assert from "node:assert/strict";
import { before, it } from "mocha";
import type { MkeControllerNodeArgs } from "pulumi-mke";
import { assertCluster } from "./checks";
import { assertApiStayedAvailable, monitorCluster } from "./etcd-monitor";
import { transferLeadership } from "./inspect";
import { describeOnOwnLab } from "./lab";
import { c1, c2, c3, c4, c5, type Machine } from "./machines";

const ALL = [c1, c2, c3, c4, c5] as const;
/** The controllers without a kubelet. The first controller, which the lab installs, has one. */
const WITHOUT_KUBELET = [c2, c3, c4, c5];

describeOnOwnLab("scaling down the control plane", { controllers: ALL }, (lab) => {
    before("adopts the first controller and joins four more", async () => {
        await lab().up({ controllers: ALL, inputsFor: roleInput });
        await assertCluster({ controllers: ALL, withoutKubelet: WITHOUT_KUBELET });
    });

    it("scales from five controllers to three in one up, removing the etcd leader", async () => {
        await transferLeadership(ALL, c5);
        const up = () => lab().up({ controllers: [c1, c2, c3], inputsFor: roleInput });
        const observed = await monitorCluster(c1, ALL, up);
        assert.deepEqual(observed.voters, [5, 4, 3]);
        assertApiStayedAvailable(observed);
        await assertCluster({ controllers: [c1, c2, c3], withoutKubelet: WITHOUT_KUBELET, blank: [c4, c5] });
    });

    it("scales from three controllers to two, removing the first entry of cluster.controllers", async () => {
        // A delete uses the inputs in Pulumi's state, so c3's `cluster` is set here for the next test.
        const { cluster } = lab().inputs([c3, c2]);
        const inputsFor = (machine: Machine) => ({ ...roleInput(machine), ...(machine === c3 && { cluster }) });
        const up = () => lab().up({ controllers: [c2, c3], inputsFor });
        const { voters } = await monitorCluster(c2, [c1, c2, c3], up);
        assert.deepEqual(voters, [3, 2]);
        await assertCluster({ controllers: [c2, c3], withoutKubelet: WITHOUT_KUBELET, blank: [c1] });
    });

    it("scales from two controllers to one, when the leaving controller lists only itself and the survivor", async () => {
        const up = () => lab().up({ controllers: [c2], inputsFor: roleInput });
        const { voters } = await monitorCluster(c2, [c2, c3], up);
        assert.deepEqual(voters, [2, 1]);
        await assertCluster({ controllers: [c2], withoutKubelet: WITHOUT_KUBELET, blank: [c3] });
    });
});

function roleInput(machine: Machine): Partial<MkeControllerNodeArgs> {
    return WITHOUT_KUBELET.includes(machine) ? { role: "controller" } : {};
}
