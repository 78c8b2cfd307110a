/** Tests a network partition during a controller's join. */
import assert from "node:assert/strict";
import { it } from "mocha";
import { assertCluster } from "./checks";
import { etcdSeenFrom } from "./inspect";
import { describeOnOwnLab } from "./lab";
import { c1, c2, cutOff, on, reconnect } from "./machines";

describeOnOwnLab("a controller whose etcd peer port is blocked during its join", { controllers: [c1, c2] }, (lab) => {
    it("does not form a second cluster, even after a restart, and joins once the port is reachable", async () => {
        const refusal = lab().failingUp({ controllers: [c2] });
        while (!/ c2 .*staging k0s/.test(lab().output)) await new Promise((done) => setTimeout(done, 100));
        await cutOff(c2, 2380);
        assert.match(await refusal, /etcd began to join here and never did/);
        await reconnect(c2);
        await on(c2, "systemctl restart k0scontroller; true");
        await assert.rejects(etcdSeenFrom(c2), /Command failed: [^]*member list/);
        await lab().up({ controllers: [c2] });
        await assertCluster({ controllers: [c1, c2] });
    });
});
