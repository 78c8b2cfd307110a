/** Tests a network partition during a controller's join. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { it } from "mocha";
import { assertCluster } from "./checks";
import { queryEtcd } from "./inspect";
import { describeOnOwnLab } from "./lab";
import { c1, c2, partition, reconnect, runOn } from "./machines";

describeOnOwnLab("a controller whose etcd peer port is blocked during its join", { controllers: [c1, c2] }, (lab) => {
    it("does not form a second cluster, even after a restart, and joins once the port is reachable", async () => {
        const refusal = lab().failingUp({ controllers: [c2] });
        while (!/ c2 .*staging k0s/.test(lab().output)) await sleep(100);
        await partition(c2, 2380);
        assert.match(await refusal, /etcd began to join here and never did/);
        await reconnect(c2);
        await runOn(c2, "systemctl restart k0scontroller; true");
        await assert.rejects(queryEtcd(c2), /Command failed: [^]*member list/);
        await lab().up({ controllers: [c2] });
        await assertCluster({ controllers: [c1, c2] });
    });
});
