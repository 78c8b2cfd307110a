/** Tests that a failed or cancelled run stops removing nodes. */
import assert from "node:assert/strict";
import type { PulumiFn } from "@pulumi/pulumi/automation";
import { it } from "mocha";
import { assertCluster, eventually } from "./checks";
import { bootstrapProgram } from "./from-blank";
import { describeOnOwnLab, k0sUnderTest } from "./lab";
import { bootMachine, c1, c2, type Machine, runOn, w1, w2, w3 } from "./machines";

/**
 * The tests control a host through files: `broken` fails its join, and `hold` pauses its removal. The file `leaving`
 * shows that its removal has started.
 */
const hooks = {
    beforeAdd: ["test ! -e /root/broken"],
    beforeRemove: ["touch /root/leaving; while test -e /root/hold; do sleep 1; done"],
};

describeOnOwnLab("a failed or cancelled run", { controllers: [c1, c2], install: false }, (lab) => {
    function program(controllers: readonly Machine[], workers: readonly Machine[]): PulumiFn {
        return bootstrapProgram(k0sUnderTest(), {
            controlPlane: { hooks, hosts: controllers.map(({ address }) => address) },
            pool: { hooks, hosts: workers.map(({ address }) => address), maxUnavailable: 1 },
        });
    }

    const leavingWorkers = async (): Promise<Machine[]> => {
        const files = await Promise.all([w1, w2].map((worker) => runOn(worker, "ls /root")));
        return [w1, w2].filter((_, index) => files[index]?.includes("leaving"));
    };

    it("bootstraps a controller and two workers", async () => {
        for (const machine of [w2, w3]) await bootMachine(machine);
        await lab().placeImage(c1, c2, w1, w2, w3);
        await lab().engine.up(program([c1], [w1, w2]));
        await assertCluster({ controllers: [c1], workers: [w1, w2] });
    });

    it("leaves the old workers running after a controller has failed under --continue-on-error", async () => {
        await runOn(c2, "touch /root/broken");
        await assert.rejects(
            lab().engine.up(program([c1, c2], [w3]), { continueOnError: true }),
            /it stays in the cluster, because "pool-\S+" did not join/,
        );
        assert.deepEqual(await leavingWorkers(), []);
        await assertCluster({ controllers: [c1], workers: [w1, w2] });
    });

    it("stops removing a pool after one Ctrl-C, and keeps the node whose removal had started", async () => {
        for (const worker of [w1, w2]) await runOn(worker, "touch /root/hold");
        const run = assert.rejects(
            lab().engine.up(program([c1], [])),
            /the run was cancelled before it reached this node/,
        );
        await eventually(180, async () => assert.equal((await leavingWorkers()).length, 1));
        lab().engine.interrupt();
        await eventually(30, async () => assert.match(lab().output, /Ctrl-C: nodes that have begun/));
        for (const worker of [w1, w2]) await runOn(worker, "rm /root/hold");
        await run;
        assert.equal((await leavingWorkers()).length, 1);
        await assertCluster({ controllers: [c1], workers: [w1, w2] });
    });
});
