/** Tests that a bootstrap and an upgrade resume after the Pulumi run is killed. */
import assert from "node:assert/strict";
import { it } from "mocha";
import { assertCluster, eventually, waitForOutput } from "./checks";
import { assertVotersInOneCluster, monitorCluster } from "./etcd-monitor";
import { clusterProgram, type K0sBinary, type Layout } from "./from-blank";
import { kubectl } from "./inspect";
import { describeOnBlankLab, k0sUnderTest, k0sUpgradeOrSkip } from "./lab";
import { c1, c2, c3, c4, type Machine, powerOff, runOn, w1 } from "./machines";

const LAYOUT: Layout = { controllers: [c1, c2, c3], workers: [w1], nodeLocal: true };
const INPUTS = { onUnreachable: "remove-from-cluster", timeouts: { connect: 15, stop: 60 } } as const;
const HAS_ETCD_DATA = "test -e /var/lib/k0s/etcd/member/snap/db";
/** Succeeds once an upgrade has set the old k0s binary aside to install the new binary. */
const HAS_SWAPPED = "test -e /usr/local/bin/k0s.pulumi-mke-previous";
const PRINT_CA = "cat /var/lib/k0s/pki/ca.crt";

/** Waits until the command succeeds on one of the machines, and returns that machine. */
async function firstMachineWhere(command: string, machines: readonly Machine[]): Promise<Machine> {
    let found: Machine | undefined;
    await eventually(600, async () => {
        found = await Promise.any(machines.map((machine) => runOn(machine, command).then(() => machine)));
    });
    return found ?? assert.fail();
}

async function runningVersion(machine: Machine): Promise<string | undefined> {
    return /^Version: (\S+)/m.exec(await runOn(machine, "k0s status"))?.[1];
}

describeOnBlankLab("an interrupted bootstrap and upgrade", [c1, c2, c3, c4], (lab) => {
    const oldK0s = k0sUnderTest();
    let layout = LAYOUT;
    let newK0s = oldK0s;
    let survivor = c2;

    async function up(k0s: K0sBinary): Promise<void> {
        await lab().placeImage(...layout.controllers, w1);
        await lab().engine.up(clusterProgram(layout, k0s, INPUTS));
    }

    /** Kills the CLI and the provider as soon as the command succeeds on the first controller. */
    async function killedUp(k0s: K0sBinary, command: string): Promise<void> {
        const kill = firstMachineWhere(command, [c1]).then(() => lab().killRun());
        await Promise.all([assert.rejects(up(k0s), { name: "CommandError" }), kill]);
        await lab().engine.cancel();
    }

    it("resumes a bootstrap that was killed after etcd had started, and keeps the CA", async () => {
        await killedUp(oldK0s, HAS_ETCD_DATA);
        const ca = await runOn(c1, PRINT_CA);
        await up(oldK0s);
        await assertCluster(layout);
        assert.equal(await runOn(c3, PRINT_CA), ca);
    });

    it("resumes a killed upgrade, and stops it with quorum when the second controller dies", async function () {
        newK0s = k0sUpgradeOrSkip(this);
        await killedUp(newK0s, HAS_SWAPPED);
        const death = firstMachineWhere(HAS_SWAPPED, [c2, c3]).then(async (machine) => {
            survivor = machine === c2 ? c3 : c2;
            await powerOff(machine);
        });
        await Promise.all([assert.rejects(up(newK0s), /#upgrade-failed/), death]);
        const versions = await Promise.all([c1, survivor, w1].map(runningVersion));
        assert.deepEqual(versions, [newK0s.version, oldK0s.version, oldK0s.version]);
        await kubectl(c1, "create configmap has-quorum");
    });

    it("replaces the dead controller while versions differ, and completes the upgrade", async function () {
        if (newK0s === oldK0s) this.skip();
        layout = { ...layout, controllers: [c1, survivor, c4] };
        await waitForOutput(180, c1, "k0s kubectl get nodes", /NotReady/);
        // The new controller may join at the old version, and is then upgraded by the second run.
        const upTwice = () => up(newK0s).then(() => up(newK0s));
        assertVotersInOneCluster(await monitorCluster(c1, layout.controllers, upTwice), [3, 2, 3]);
        for (const machine of [...layout.controllers, w1])
            assert.equal(await runningVersion(machine), newK0s.version, machine.name);
        await assertCluster(layout);
        assert.doesNotMatch(await kubectl(c1, "get nodes,namespaces -o yaml"), /pulumi-mke\/upgrad/);
    });
});
