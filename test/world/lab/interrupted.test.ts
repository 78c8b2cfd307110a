/** Tests that a bootstrap and an upgrade resume after the Pulumi run is killed. */
import assert from "node:assert/strict";
import { it } from "mocha";
import { killProcess } from "../support/engine-processes";
import { assertCluster, eventually } from "./checks";
import { monitorCluster } from "./etcd-monitor";
import { binaryIn, clusterProgram, type K0sBinary, type Layout } from "./from-blank";
import { describeOnOwnLab, k0sUnderTest } from "./lab";
import { c1, c2, c3, c4, powerOff, type Machine, runOn, w1 } from "./machines";

const LAYOUT: Layout = { controllers: [c1, c2, c3], workers: [w1], nodeLocal: true };
const OPTIONS = { controllers: [c1, c2, c3, c4], bootstrap: false, external: false } as const;
const INPUTS = { onUnreachable: "remove-from-cluster", timeouts: { connect: 15, stop: 60 } } as const;
const HAS_ETCD_DATA = "test -e /var/lib/k0s/etcd/member/snap/db";
/** Succeeds once an upgrade has set the old k0s binary aside to install the new binary. */
const HAS_SWAPPED = "test -e /usr/local/bin/k0s.pulumi-mke-previous";
const CA = "cat /var/lib/k0s/pki/ca.crt";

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

describeOnOwnLab("an interrupted bootstrap and upgrade", OPTIONS, (lab) => {
    const from = k0sUnderTest();
    let layout = LAYOUT;
    let to = from;
    let survivor = c2;

    async function up(k0s: K0sBinary): Promise<void> {
        for (const machine of [...layout.controllers, w1]) await lab().placeImage(machine);
        await lab().engine.up(clusterProgram(layout, k0s, INPUTS));
    }

    /** Kills the CLI and the provider as soon as the command succeeds on the first controller. */
    async function killedUp(k0s: K0sBinary, command: string): Promise<void> {
        const { engine } = lab();
        const kill = firstMachineWhere(command, [c1]).then(() => engine.processes().forEach(killProcess));
        await Promise.all([assert.rejects(up(k0s), { name: "CommandError" }), kill]);
        await engine.cancel();
    }

    it("resumes a bootstrap that was killed after etcd had started, and keeps the CA", async () => {
        await killedUp(from, HAS_ETCD_DATA);
        const ca = await runOn(c1, CA);
        await up(from);
        await assertCluster(layout);
        assert.equal(await runOn(c3, CA), ca);
    });

    it("resumes a killed upgrade, and stops it with quorum when the second controller dies", async function () {
        to = binaryIn("K0S_UPGRADE_BINARY") ?? this.skip();
        await killedUp(to, HAS_SWAPPED);
        const death = firstMachineWhere(HAS_SWAPPED, [c2, c3]).then(async (machine) => {
            survivor = machine === c2 ? c3 : c2;
            await powerOff(machine);
        });
        await Promise.all([assert.rejects(up(to), /#upgrade-failed/), death]);
        const versions = await Promise.all([c1, survivor, w1].map(runningVersion));
        assert.deepEqual(versions, [to.version, from.version, from.version]);
        await runOn(c1, "k0s kubectl create configmap has-quorum");
    });

    it("replaces the dead controller while versions differ, and completes the upgrade", async function () {
        if (to === from) this.skip();
        layout = { ...layout, controllers: [c1, survivor, c4] };
        await eventually(180, async () => assert.match(await runOn(c1, "k0s kubectl get nodes"), /NotReady/));
        const { voters, clusterIds } = await monitorCluster(
            c1,
            () => layout.controllers,
            // The new controller may join at the old version, and is then upgraded by the second run.
            () => up(to).then(() => up(to)),
        );
        assert.deepEqual([voters, clusterIds.length], [[3, 2, 3], 1]);
        for (const machine of [...layout.controllers, w1])
            assert.equal(await runningVersion(machine), to.version, machine.name);
        await assertCluster(layout);
        assert.doesNotMatch(await runOn(c1, "k0s kubectl get nodes,namespaces -o yaml"), /pulumi-mke\/upgrad/);
    });
});
