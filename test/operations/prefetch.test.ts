import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import { afterEach, describe, it } from "mocha";
import { Prefetch } from "../../provider/operations/create/prefetch";
import { newNode } from "../../provider/operations/reconcile/session";
import { openTarget } from "../../provider/operations/reconcile/target";
import { Run } from "../../provider/run/run";
import { PARALLEL_COPIES } from "../../provider/stages/files/stage-binary";
import { inputsFromOutputs } from "../../provider/state/outputs";
import { K0S_VERSION } from "../world/sim";
import { TestCluster } from "../world/support/test-cluster";

describe("copying k0s to a large pool in advance", function () {
    this.timeout("2m");
    let world: TestCluster;
    afterEach(() => world.close());

    it("finishes the running copies when the controller is done, and starts no others", async () => {
        world = await TestCluster.start([]);
        const { sim } = world;
        const { outs } = await world.create("c1");
        const node = newNode(new Run(), inputsFromOutputs(outs), {});
        const workers = Array.from({ length: PARALLEL_COPIES + 2 }, (_, at) =>
            sim.addHost(`worker-${at}`, { address: `10.77.9.${at + 1}` }),
        );
        const dependents = workers.map(({ name }) => {
            const { owner, host, connection, preflight } = world.inputs(name);
            return { kind: "worker", owner, inputs: { host, connection, preflight } };
        });
        node.run.dependents.recordCheck({
            owner: outs["owner"],
            lifecycle: { component: "cp" },
            intent: { dependents },
        });
        const host = openTarget(node).bindToMachine({ machineId: String(outs["machineId"]) });

        await Prefetch.runWithCleanup(node, async (prefetch) => {
            const source = { host, pathOf: () => "/usr/local/bin/k0s", version: K0S_VERSION, arch: "amd64" };
            assert.equal(prefetch.copyToDependents(source), workers.length);
            await nextTurn();
        });

        assert.equal(workers.filter(({ files }) => files.list("/usr/local/bin").length > 0).length, PARALLEL_COPIES);
    });
});

describe("copying k0s to controllers that join together", function () {
    this.timeout("2m");
    let world: TestCluster;
    afterEach(() => world.close());

    it("completes one upload before it starts the next, and reads the source once", async () => {
        world = await TestCluster.start([]);
        await Promise.all([world.create("c2"), world.create("c3")]);
        const details = world.sim.events.map(({ detail }) => detail);
        const uploads = details.filter((detail) => /^upload-(begin|finish)$/.test(detail));
        assert.deepEqual(uploads.slice(0, 4), ["upload-begin", "upload-finish", "upload-begin", "upload-finish"]);
        assert.equal(world.sim.events.filter(({ kind, host }) => kind === "stream" && host === "c1").length, 1);
    });
});

describe("copying a worker's image bundle in advance", function () {
    this.timeout("2m");
    const IMAGES = "/var/lib/k0s/images";
    const files = { [`${IMAGES}/bundle.tar`]: { source: __filename } };
    let world: TestCluster;
    afterEach(() => world.close());

    /** The first controller supplies w1, and then ends with `result`. */
    async function supply(result: () => Promise<void>): Promise<void> {
        world = await TestCluster.start([]);
        const { outs } = await world.create("c1");
        const node = newNode(new Run(), inputsFromOutputs(outs), {});
        const { owner, host, connection, preflight } = world.inputs("w1");
        const dependents = [{ kind: "worker", owner, inputs: { host, connection, preflight, files } }];
        node.run.dependents.recordCheck({
            owner: outs["owner"],
            lifecycle: { component: "cp" },
            intent: { dependents },
        });
        const helper = openTarget(node).bindToMachine({ machineId: String(outs["machineId"]) });
        await Prefetch.runWithCleanup(node, async (prefetch) => {
            prefetch.copyToDependents({
                host: helper,
                pathOf: () => "/usr/local/bin/k0s",
                version: K0S_VERSION,
                arch: "amd64",
            });
            while (bundleCopies() === 0) await sleep(10);
            await result();
        });
    }
    const bundleCopies = () =>
        world.sim.events.filter(({ kind, detail }) => kind === "stream" && detail.includes(IMAGES)).length;

    it("saves the worker's join the copy, also in a later run", async () => {
        await supply(() => Promise.resolve());
        await world.create("w1", { files });
        const disk = world.sim.getHost("w1").files;
        assert.deepEqual([bundleCopies(), disk.list(IMAGES)], [1, ["bundle.tar"]]);
        assert.equal(disk.text(`${IMAGES}/bundle.tar`), readFileSync(__filename, "utf8"));
    });

    it("leaves nothing on the worker if the controller fails", async () => {
        await assert.rejects(
            supply(() => Promise.reject(new Error("no quorum"))),
            /no quorum/,
        );
        assert.equal(world.sim.getHost("w1").files.exists("/var/lib/k0s"), false);
    });
});
