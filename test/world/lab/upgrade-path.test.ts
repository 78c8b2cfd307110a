/** Tests an upgrade between two k0s binaries, with upgrade hooks. */
import assert from "node:assert/strict";
import { it } from "mocha";
import { assertCluster } from "./checks";
import { clusterProgram, type Layout } from "./from-blank";
import { etcdctl } from "./inspect";
import { describeOnBlankLab, k0sUnderTest, k0sUpgradeOrSkip } from "./lab";
import { c1, c2, c3, type Machine, runOn, w1 } from "./machines";

const LAYOUT: Layout = { controllers: [c1, c2, c3], workers: [w1], nodeLocal: true };
const ALL = [...LAYOUT.controllers, ...LAYOUT.workers];
const LOG_VERSION = "k0s status | sed -n 's/^Version: //p' >>/root/hooks.log";
const hooks = { beforeUpgrade: [LOG_VERSION], afterUpgrade: [LOG_VERSION] };

/** Returns the member's etcd version, and asserts that it matches the binary that k0s installed. */
async function etcdVersion(machine: Machine): Promise<string> {
    const [, running = ""] = /"version":"([^"]+)"/.exec(await runOn(machine, etcdctl("endpoint status -w json"))) ?? [];
    const installed = await runOn(machine, "/var/lib/k0s/bin/etcd --version");
    assert.equal(running, /etcd Version: (\S+)/.exec(installed)?.[1], machine.name);
    return running;
}

describeOnBlankLab("an upgrade between two k0s versions", LAYOUT.controllers, (lab) => {
    it("upgrades from K0S_BINARY to K0S_UPGRADE_BINARY, with a hook before and after each node", async function () {
        const oldK0s = k0sUnderTest();
        const newK0s = k0sUpgradeOrSkip(this);
        await lab().placeImage(...ALL);
        for (const k0s of [oldK0s, newK0s]) {
            await lab().engine.up(clusterProgram(LAYOUT, k0s, { hooks, backup: { skip: true } }));
            const versions = new Set(await Promise.all(LAYOUT.controllers.map(etcdVersion)));
            console.log(`  k0s ${k0s.version}: etcd ${[...versions].join(", ")}`);
            assert.equal(versions.size, 1);
        }
        for (const machine of ALL) {
            const logged = (await runOn(machine, "cat /root/hooks.log")).trim().split("\n");
            assert.deepEqual(logged, [oldK0s.version, newK0s.version], machine.name);
        }
        await assertCluster(LAYOUT);
    });
});
