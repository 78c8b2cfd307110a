/** Tests adding and removing etcd members, including the leader. */
import assert from "node:assert/strict";
import { before, it } from "mocha";
import { membershipProtocolOf } from "../../../provider/decide/etcd/membership-protocol";
import { assertCluster, eventually } from "./checks";
import { listEtcdMemberObjects, transferLeadership } from "./inspect";
import { describeOnLab } from "./lab";
import { c1, c2, c3, runOn } from "./machines";
import { blockDrain, podsOf, unblockDrain } from "./pods";

const TIMEOUT_SECONDS = 60;

describeOnLab("etcd membership on a real cluster", (lab) => {
    before("joins two controllers", () => lab().up({ controllers: [c2, c3] }));

    it("removes a controller that is deleted from the program, and resets its machine", async () => {
        await lab().up({ controllers: [c2] });
        await assertCluster({ controllers: [c1, c2], blank: [c3] });
    });

    it("joins a removed machine again", async () => {
        await lab().up({ controllers: [c2, c3] });
        await assertCluster({ controllers: [c1, c2, c3] });
    });

    it("removes the etcd leader", async () => {
        await transferLeadership([c1, c2, c3], c2);
        await lab().up({ controllers: [c3] });
        await assertCluster({ controllers: [c1, c3], blank: [c2] });
    });

    it("scales down from two controllers to one", async () => {
        await lab().up({ controllers: [] });
        await assertCluster({ controllers: [c1], blank: [c2, c3] });
    });

    it("scales up from one controller to two, and then to three", async () => {
        await lab().up({ controllers: [c2] });
        await assertCluster({ controllers: [c1, c2], blank: [c3] });
        await lab().up({ controllers: [c2, c3] });
        await assertCluster({ controllers: [c1, c2, c3] });
    });

    it("removes the member by ID if the leaving controller restarts and revokes its leave request", async function () {
        // Protocol A means older k0s versions, with which the provider removes members by ID and never sets
        // `spec.leave` on the EtcdMember (see docs/development/observed.md 11).
        if (membershipProtocolOf(await runOn(c1, "k0s version")) === "A") this.skip();
        await blockDrain(c1, c3.name);
        const output = await lab().outputDuring(() => Promise.all([lab().up({ controllers: [c2] }), revokeLeave()]));
        assert.match(output, /removed by ID, because its own leave was revoked/);
        await assertCluster({ controllers: [c1, c2], blank: [c3] });
    });
});

/**
 * Makes c3 revoke its leave request (`spec.leave` on its EtcdMember). Suspends k0s during the blocked drain,
 * unblocks the drain, and kills k0s once the request exists. systemd restarts k0s, which clears the request.
 */
async function revokeLeave(): Promise<void> {
    const signal = (name: string): Promise<string> =>
        runOn(c3, `kill -${name} $(systemctl show -p MainPID --value k0scontroller)`);
    await eventually(TIMEOUT_SECONDS, async () => assert.ok((await podsOf(c1, "hold"))[0]?.deleting));
    await signal("STOP");
    await unblockDrain(c1);
    await eventually(TIMEOUT_SECONDS, async () => {
        const object = (await listEtcdMemberObjects(c1)).find(({ name }) => name === c3.name);
        assert.ok(object?.leave);
    });
    await signal("KILL");
}
