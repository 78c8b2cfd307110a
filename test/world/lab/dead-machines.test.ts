/** Tests the replacement of nodes whose machines have died, and the later return of those machines. */
import assert from "node:assert/strict";
import { before, it } from "mocha";
import { MkeControlPlane, MkeWorkerPool } from "pulumi-mke";
import { assertCluster, eventually, waitForOutput } from "./checks";
import { assertVotersInOneCluster, monitorCluster } from "./etcd-monitor";
import { listNames, readyNodes } from "./inspect";
import { describeOnOwnLab, type Lab } from "./lab";
import {
    bootMachine,
    c1,
    c2,
    c3,
    c4,
    CONTROLLER_FLAGS,
    type Machine,
    powerOff,
    w1,
    w2,
    w3,
    WORKER_FLAGS,
} from "./machines";

describeOnOwnLab("a controller and a worker that lost power", { controllers: [c1, c2, c3, c4] }, (lab) => {
    const afterReplacement = { controllers: [c2, c3, c4], workers: [w1, w3] } as const;

    before("creates three controllers and two workers", async () => {
        for (const machine of [w2, w3]) await bootMachine(machine);
        await lab().engine.up(program(lab(), [c1, c2, c3], [w1, w2], "fail"));
        await assertCluster({ controllers: [c1, c2, c3], workers: [w1, w2] });
    });

    it("replaces both dead nodes with machines at new addresses in one up", async () => {
        await Promise.all([c1, w2].map(powerOff));
        await eventually(180, async () => assert.deepEqual(await readyNodes(c2), ["c2", "c3", "w1"]));
        const up = () => lab().engine.up(program(lab(), [c4, c2, c3], [w1, w3], "remove-from-cluster"));
        assertVotersInOneCluster(await monitorCluster(c2, [c2, c3], up), [3, 2, 3]);
        await assertCluster(afterReplacement);
    });

    it("keeps the etcd membership unchanged when the dead machines boot again", async () => {
        await Promise.all([c1, w2].map(bootMachine));
        await waitForOutput(90, c1, "journalctl -b -u k0scontroller --no-pager", /permanently removed/);
        // A kubelet's certificate cannot be revoked, so the worker registers again.
        await eventually(90, async () => assert.ok((await listNames(c2, "nodes")).includes(w2.name)));
        await assertCluster({ ...afterReplacement, workers: [w1, w2, w3] });
    });
});

/**
 * The controllers are a list, so a new address deletes one resource and creates another. The workers are a record with
 * fixed keys, so a new address replaces the resource. Timeouts are the defaults.
 */
function program(
    { connection }: Lab,
    controllers: readonly Machine[],
    [workerA, workerB]: readonly [Machine, Machine],
    onUnreachable: "fail" | "remove-from-cluster",
) {
    return async () => {
        const shared = { connection, onUnreachable, preflight: { cgroupV2: false, minDiskMiB: false as const } };
        const hosts = controllers.map(({ address }) => address);
        const { cluster } = new MkeControlPlane("controller", { ...shared, hosts, installFlags: CONTROLLER_FLAGS });
        new MkeWorkerPool("worker", {
            ...shared,
            cluster,
            hosts: { a: workerA.address, b: workerB.address },
            installFlags: WORKER_FLAGS,
        });
    };
}
