import assert from "node:assert/strict";
import { afterEach, describe, it } from "mocha";
import { buildHostReport } from "../../../provider/inspect/host-report";
import { type RawObject, objectOrEmpty } from "../../../provider/model/raw-object";
import { withDryRun } from "../../../provider/operations/dry-run";
import { announceUpdate } from "../../../provider/preview/effects";
import { Run } from "../../../provider/run/run";
import { inputsFromOutputs, type NodeOutputs } from "../../../provider/state/outputs";
import { useShortLockRelease, runUntilKilled, TestCluster } from "../../world/support/test-cluster";
import { checkedInputs, storedOutputs } from "../../world/support/node-builders";
import { newRun } from "../../world/support/provider";
import { isRestart, runningVersion, upgradeTo, NEXT_PATCH } from "../../world/support/upgrade";

const RENEW = { restartTriggers: ["2027"] };

describe("restarting running nodes", function () {
    this.timeout("2m");
    let world: TestCluster;
    useShortLockRelease();
    afterEach(() => world.close());

    const restarted = (): string[] => world.sim.events.filter(isRestart).map(({ host = "" }) => host);

    /** Adopts the nodes, and returns a function that updates all of them concurrently. */
    async function adopt(
        names: readonly string[],
        inputs: RawObject = {},
    ): Promise<(more: RawObject) => Promise<RawObject>[]> {
        const nodes = await Promise.all(names.map(async (name) => ({ name, ...(await world.create(name, inputs)) })));
        return (more) => nodes.map(({ name, id, outs }) => world.update(name, id, outs, { ...inputs, ...more }));
    }

    async function startWithTwoWorkers(speed: number): Promise<void> {
        world = await TestCluster.start(["w1"], { speed });
        world.sim.addHost("w2", { address: world.sim.getHost("w1").address.replace(/31$/, "32") });
        world.sim.addJoinedNode("w2", "worker");
    }

    /** Records every host that is restarted while another of `names` is down. */
    function overlaps(names: readonly string[]): string[] {
        const found: string[] = [];
        world.sim.onEvent((event) => {
            const others = names.filter((name) => name !== event.host).map((name) => world.sim.getHost(name));
            if (isRestart(event) && others.some((host) => runningVersion(host) === undefined))
                found.push(event.host ?? "");
        });
        return found;
    }

    it("restarts controllers one at a time when restartTriggers is set", async () => {
        world = await TestCluster.start(["c2", "c3"]);
        const names = ["c1", "c2", "c3"];
        const update = await adopt(names);
        const together = overlaps(names);
        await Promise.all(update(RENEW));
        assert.deepEqual([restarted().sort(), together], [names, []]);
        world.sim.assertInvariants();
    });

    it("restarts workers without maxUnavailable one at a time", async () => {
        await startWithTwoWorkers(5);
        const update = await adopt(["w1", "w2"]);
        const together = overlaps(["w1", "w2"]);
        await Promise.all(update(RENEW));
        assert.deepEqual([restarted().sort(), together], [["w1", "w2"], []]);
    });

    it("restarts nothing for an adoption, for unchanged triggers or for their removal, and once with an upgrade", async () => {
        world = await TestCluster.start([]);
        const { id, outs } = await world.create("c1", RENEW);
        const labelled = await world.update("c1", id, outs, { ...RENEW, labels: { zone: "a" } });
        const removed = await world.update("c1", id, labelled);
        assert.deepEqual(restarted(), []);
        await world.update("c1", id, removed, { ...RENEW, ...upgradeTo(world.sim, NEXT_PATCH) });
        assert.deepEqual(restarted(), ["c1"]);
    });

    it("finishes a killed restart even if the trigger is reverted", async () => {
        world = await TestCluster.start(["w1"]);
        const { sim } = world;
        const made = await world.create("w1");
        sim.onEvent(({ values }) => values?.["ACTION"] === "reread" && sim.setBastionBlocked(true));
        await runUntilKilled(world, () =>
            world.update("w1", made.id, made.outs, { ...RENEW, timeouts: { connect: 1 } }),
        );
        newRun();
        assert.deepEqual(restarted(), []);
        const { drift } = await world.update("w1", made.id, await world.refresh("w1", made));
        assert.deepEqual([drift, restarted()], [[], ["w1"]]);
    });

    it("does not restart the next worker after a settings change was rolled back", async () => {
        await startWithTwoWorkers(10);
        const { sim } = world;
        const update = await adopt(["w1", "w2"], { pool: { name: "a" }, timeouts: { ready: 3 } });
        // The new settings fail on each host, and the old ones work.
        sim.onEvent((event) => {
            const { host: name = "" } = event;
            if (isRestart(event)) sim.getHost(name).hostName = sim.getHost(name).hostName === name ? "other" : name;
        });
        const errors = await Promise.all(update({ environment: { A: "1" } }).map((one) => one.then(String, String)));
        const [first] = restarted();
        assert.deepEqual(restarted(), [first, first]);
        assert.match(errors.join("\n"), new RegExp(`The rollout has stopped at ${first}`));
    });

    it("predicts the refusal of every restart on a renamed host, but not of a taint", async () => {
        world = await TestCluster.start(["w1"]);
        const { id, outs } = await world.create("w1");
        const olds = outs as unknown as NodeOutputs;
        world.sim.getHost("w1").hostName = "other";
        const topicFor = async (change: RawObject): Promise<unknown> => {
            const inputs = inputsFromOutputs({ ...outs, ...change });
            const result = await withDryRun(new Run(), inputs, olds, { olds, use: (dryRun) => dryRun });
            return objectOrEmpty(buildHostReport({ ...inputs, name: "w1" }, result).update)["topic"];
        };
        const restarting = [
            RENEW,
            { installFlags: ["--debug"] },
            { environment: { A: "1" } },
            upgradeTo(world.sim, NEXT_PATCH),
        ];
        for (const change of restarting)
            assert.equal(await topicFor(change), "renamed-machine", JSON.stringify(change));
        assert.equal(await topicFor({ taints: ["a=b:NoSchedule"] }), undefined);
        await assert.rejects(world.update("w1", id, outs, RENEW), { topic: "renamed-machine" });
        assert.deepEqual(restarted(), []);
    });
});

describe("the preview of restartTriggers", () => {
    it("announces a restart when they change, and none when they are removed", () => {
        const effect = (before: RawObject, after: RawObject): string =>
            announceUpdate(storedOutputs(checkedInputs(before)) as unknown as NodeOutputs, checkedInputs(after), [
                "restartTriggers",
            ]).text;
        assert.equal(effect({}, RENEW), "k0s restarts without a drain");
        assert.match(effect(RENEW, {}), /k0s keeps running/);
    });
});
