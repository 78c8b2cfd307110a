/** Tests that the provider compares host clocks with the cluster's clock, not with the local clock. */
import assert from "node:assert/strict";
import { afterEach, describe, it } from "mocha";
import { RefusedError } from "../../../provider/basics/errors";
import { useShortLockRelease, TestCluster } from "../../world/support/test-cluster";
import { RESOURCES } from "../../world/sim";

const HOUR_SECONDS = 3600;

describe("clock skew", function () {
    this.timeout("5m");
    useShortLockRelease();
    let world: TestCluster;
    afterEach(() => world.close());

    it("does not affect joins or the age of a NotReady Node if the machine that runs Pulumi is two hours behind", async () => {
        world = await TestCluster.start(["c2"], { clockSkew: 2 * HOUR_SECONDS });
        const { sim } = world;
        await world.create("w1");
        sim.getHost("w1").powerOff();
        await sim.waitUntil("the Node is NotReady for more than a minute", () => isNotReadyFor(world, "w1", 61));
        await assert.rejects(
            // The refusal must be immediate. If the provider treated the Node as briefly flapping, it would wait and time out.
            world.create("c3", { backup: { skip: true }, timeouts: { ready: 60 } }),
            (error: Error) => error instanceof RefusedError && /Node w1 is NotReady/.test(error.message),
        );
    });

    it("of a joining host is refused before anything is written, unless the check is disabled", async () => {
        world = await TestCluster.start(["c2"]);
        const { sim } = world;
        Object.assign(sim.getHost("w1").options, { clockSkew: -600 });
        const start = sim.events.length;
        await assert.rejects(world.create("w1"), /pre-flight on .*: its clock is (599|60\d) s behind the API server's/);
        const written = sim.events
            .slice(start)
            .filter(({ kind, detail }) => kind === "stream" || /install/.test(detail));
        assert.deepEqual(written, []);
        await world.create("w1", { preflight: { os: false, minDiskMiB: false, maxClockSkew: false } });
    });
});

function isNotReadyFor({ sim }: TestCluster, name: string, seconds: number): boolean {
    const { clock } = sim.world;
    const { conditions = [] } = (sim.cluster.store.get(RESOURCES.nodes, name)?.status ?? {}) as {
        conditions?: { status: string; lastTransitionTime: string }[];
    };
    const [ready] = conditions;
    if (ready === undefined || ready.status === "True") return false;
    return clock.toEpochMs(clock.now) - Date.parse(ready.lastTransitionTime) >= seconds * 1000;
}
