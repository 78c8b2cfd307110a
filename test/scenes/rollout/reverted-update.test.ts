import assert from "node:assert/strict";
import { afterEach, describe, it } from "mocha";
import type { RawObject } from "../../../provider/model/raw-object";
import { driftOf } from "../../../provider/model/drift";
import { describeDrift } from "../../../provider/model/drift-sentences";
import { SECRET_SIGNATURE } from "../../../provider/state/failed-update";
import { K0S_VERSION, RESOURCES } from "../../world/sim";
import { captureLog, TestCluster } from "../../world/support/test-cluster";
import { newRun } from "../../world/support/provider";
import { outputsAfterFailure } from "../../world/support/stored-failure";
import {
    DROP_IN,
    isRestart,
    LEGACY_DROP_IN,
    NEXT_PATCH,
    runningVersion,
    upgradeLeftovers,
    upgradeTo,
} from "../../world/support/upgrade";

const PREVIOUS_MINOR = "v1.35.2+k0s.0";

describe("reverting a failed update", function () {
    this.timeout("2m");
    let world: TestCluster;
    afterEach(() => world.close());

    const isCordoned = (name: string): boolean =>
        world.sim.cluster.store.get(RESOURCES.nodes, name)?.spec?.["unschedulable"] === true;

    /** Runs `fault` on the host just before its new k0s starts, and returns the state after the failed upgrade. */
    async function failUpgrade(
        name: string,
        version: string,
        fault: () => void,
        more: RawObject = {},
    ): Promise<{ id: string; outs: RawObject }> {
        const { sim } = world;
        const { id, outs } = await world.create(name);
        sim.onEvent(({ detail }) => detail === "swap-binary" && fault());
        const inputs = { ...upgradeTo(sim, version), timeouts: { ready: 3, api: 5 }, ...more };
        const failed = await outputsAfterFailure(world.update(name, id, outs, inputs), /rollout has stopped/);
        sim.onEvent(undefined);
        newRun();
        assert.deepEqual(
            [failed["status"], failed["drift"]],
            ["degraded", [describeDrift(driftOf("upgrade-interrupted"))]],
        );
        return { id, outs: failed };
    }

    async function upgradeController(version: string): Promise<{ id: string; outs: RawObject }> {
        const { id, outs } = await world.create("c1");
        return { id, outs: await world.update("c1", id, outs, upgradeTo(world.sim, version)) };
    }

    const breakDropIn = (name: string) => (): void => world.sim.getHost(name).files.write(DROP_IN, LEGACY_DROP_IN);

    it("rolls back a controller whose new minor version never started", async () => {
        world = await TestCluster.start(["c2", "c3"], { k0s: PREVIOUS_MINOR });
        const { id, outs } = await failUpgrade("c2", K0S_VERSION, breakDropIn("c2"));
        const { status, drift } = await world.update("c2", id, outs, upgradeTo(world.sim, PREVIOUS_MINOR));
        assert.deepEqual([status, drift, runningVersion(world.sim.getHost("c2"))], ["ready", [], PREVIOUS_MINOR]);
        assert.deepEqual([upgradeLeftovers(world.sim), isCordoned("c2")], [[], false]);
        world.sim.assertInvariants();
    });

    it("hashes k0s's executables only once a failed patch upgrade is pointed at the next minor version", async () => {
        world = await TestCluster.start(["c2", "c3"], { k0s: PREVIOUS_MINOR });
        const { sim } = world;
        const countHashes = (): number => sim.events.filter(({ detail }) => detail === "sha256").length;
        const { id, outs } = await world.create("c2");
        const upgrade = (version: string, olds: RawObject): Promise<RawObject> =>
            world.update("c2", id, olds, { ...upgradeTo(sim, version), timeouts: { ready: 3, api: 5 } });
        const { failingScripts } = sim.getHost("c2");
        failingScripts.set("swap-binary", "read-only file system");
        const failed = await outputsAfterFailure(upgrade("v1.35.3+k0s.0", outs), /rollout has stopped/);
        assert.equal(countHashes(), 0);

        newRun();
        failingScripts.clear();
        sim.onEvent(({ detail }) => detail === "swap-binary" && breakDropIn("c2")());
        await assert.rejects(upgrade(K0S_VERSION, failed), /rollout has stopped/);
        newRun();
        sim.onEvent(undefined);
        const { drift } = await world.update("c2", id, failed, upgradeTo(sim, PREVIOUS_MINOR));
        assert.deepEqual([drift, runningVersion(sim.getHost("c2"))], [[], PREVIOUS_MINOR]);
    });

    it("refuses to roll back a controller whose newer etcd may have run, and resumes as advised", async () => {
        world = await TestCluster.start(["c2", "c3"], { k0s: PREVIOUS_MINOR });
        const c2 = world.sim.getHost("c2");
        const { id, outs } = await failUpgrade("c2", K0S_VERSION, breakDropIn("c2"));
        c2.files.write("/var/lib/k0s/bin/etcd", "a newer etcd");
        await assert.rejects(world.update("c2", id, outs, upgradeTo(world.sim, PREVIOUS_MINOR)), {
            topic: "upgrade-failed",
            message: /may have run \/var\/lib\/k0s\/bin\/etcd[^]*Set `k0s.version` to v1\.36\.3/,
        });
        newRun();
        c2.files.remove(DROP_IN);
        const { drift } = await world.update("c2", id, outs, upgradeTo(world.sim, K0S_VERSION));
        assert.deepEqual([drift, runningVersion(c2)], [[], K0S_VERSION]);
    });

    it("rolls back a worker that never started if the opt-in and the version are removed", async () => {
        world = await TestCluster.start(["w1"], { k0s: PREVIOUS_MINOR });
        await upgradeController(K0S_VERSION);
        const { id, outs } = await failUpgrade("w1", K0S_VERSION, breakDropIn("w1"));
        const { drift } = await world.update("w1", id, outs);
        assert.deepEqual(
            [drift, runningVersion(world.sim.getHost("w1")), isCordoned("w1")],
            [[], PREVIOUS_MINOR, false],
        );
    });

    for (const [from, to] of [
        [K0S_VERSION, NEXT_PATCH],
        [PREVIOUS_MINOR, K0S_VERSION],
    ] as const) {
        const isPatch = to === NEXT_PATCH;
        it(`${isPatch ? "rolls back a patch" : "keeps a minor"} upgrade of a worker whose new k0s runs`, async () => {
            world = await TestCluster.start(["w1"], { speed: 10, k0s: from });
            const w1 = world.sim.getHost("w1");
            await upgradeController(to);
            // An undrained node whose kubelet fails after a patch upgrade is rolled back in the same run.
            const failed = isPatch
                ? await failUpgrade("w1", to, () => undefined, { hooks: { afterUpgrade: ["exit 1"] } })
                : await failUpgrade("w1", to, () => void (w1.hostName = "other"));
            w1.hostName = "w1";
            // Without a rollback, nothing restarts the kubelet under its restored name.
            if (!isPatch) {
                w1.stopService();
                w1.startService();
            }
            const outs = { ...failed.outs, k0sVersion: to };
            const inputs = upgradeTo(world.sim, from);
            await TestCluster.providerFor("w1").diff(failed.id, outs, await world.checkedInputs("w1", inputs));
            const log = await captureLog(async () => {
                assert.deepEqual((await world.update("w1", failed.id, outs, inputs))["drift"], []);
            });
            assert.equal(/no rollback: .* has already started/.test(log.join("\n")), !isPatch);
            assert.equal(runningVersion(w1), isPatch ? from : to);
        });
    }

    it("reports controllers on two versions as drift until the upgrade is finished as advised", async () => {
        world = await TestCluster.start(["c2"]);
        const c2 = await world.create("c2");
        const c1 = await upgradeController(NEXT_PATCH);
        const reverted = await world.update("c1", c1.id, c1.outs);
        assert.match(String(reverted["drift"]), /left the controllers on .* set k0s.version to v1\.36\.4/);
        const refreshed = await world.refresh("c2", c2);
        assert.deepEqual(refreshed["drift"], reverted["drift"]);
        const target = upgradeTo(world.sim, NEXT_PATCH);
        const finished = [
            await world.update("c1", c1.id, reverted, target),
            await world.update("c2", c2.id, refreshed, target),
        ];
        assert.deepEqual([finished.map(({ drift }) => drift), upgradeLeftovers(world.sim)], [[[], []], []]);
    });

    it("stores a failed settings change with the old values as secrets, and clears it without another restart", async () => {
        world = await TestCluster.start(["w1"], { speed: 10 });
        const { sim } = world;
        const good = { environment: { PASSWORD: "old" } };
        const made = await world.create("w1");
        const outs = await world.update("w1", made.id, made.outs, good);
        let restarts = 0;
        sim.onEvent((event) => {
            if (isRestart(event)) sim.getHost("w1").hostName = (restarts += 1) === 1 ? "other" : "w1";
        });
        const update = world.update("w1", made.id, outs, { environment: { A: "1" }, timeouts: { ready: 3 } });
        const failed = await outputsAfterFailure(update, /old settings were restored, and k0s runs/);
        await assert.rejects(update, ({ properties }: { properties: RawObject }) => {
            assert.deepEqual(properties["environment"], { PASSWORD: { ...SECRET_SIGNATURE, value: "old" } });
            return true;
        });
        assert.deepEqual(failed["drift"], [describeDrift(driftOf("update-failed"))]);
        newRun();
        const { drift } = await world.update("w1", made.id, failed, good);
        assert.deepEqual([drift, restarts], [[], 2]);
    });
});
