import assert from "node:assert/strict";
import { BootstrapFixture } from "../../world/engine/bootstrap-fixture";
import { describeScenes } from "../../world/engine/describe-scenes";
import { isScript } from "../../world/engine/events";
import type { SimEvent } from "../../world/sim";

/** Each probe takes CPU time from k0s. Raise a limit only for a new check, and give it the narrowest scope. */
function assertProbes(events: readonly SimEvent[], limits: { readonly total: number; readonly whole: number }): void {
    const probes = events.filter(isScript("probe"));
    const whole = probes.filter(({ values }) => (values?.["SCOPE"] ?? "all") === "all");
    assert.ok(
        probes.length <= limits.total && whole.length <= limits.whole,
        `${probes.length} probes, ${whole.length} of them whole`,
    );
}

const THREE = { cp: "c1 c2 c3", pools: { pool: "w1" }, plain: "by position", balancer: "spread" } as const;

describeScenes("the work of joins and removals", __filename, [
    {
        title: "the replacement of three controllers stays within its number of probes",
        start: THREE,
        async play(scene) {
            const since = scene.sim.events.length;
            await scene.up({ cp: "c4 c5 c6" });
            assertProbes(scene.sim.events.slice(since), { total: 114, whole: 46 });
        },
    },
    {
        title: "a bootstrap of three controllers and two workers stays within its number of probes",
        start: { cp: "c1" },
        play: () =>
            BootstrapFixture.use(1, async (site) => {
                await site.up(["c1", "c2", "c3"], { workers: ["w1", "w2"] });
                assertProbes(site.sim.events, { total: 88, whole: 45 });
            }),
    },
    {
        title: "a controller without a kubelet joins while the previous one's processes are checked, and a third does not",
        start: { ...THREE, role: "controller" },
        async play(scene) {
            const k0sConfig = { spec: { scheduler: { extraArgs: { "no-such-flag": "1" } } } };
            const broken = { k0sConfig };
            const error = await scene.tryUp({ cp: "c4 c5 c6", per: { c4: broken, c5: broken, c6: broken } });
            assert.match(error, /kube-scheduler does not stay running/);
            assert.match(error, /the rollout stopped/);
            assert.deepEqual([scene.sim.cluster.etcd.members.length, scene.erased], [5, []]);
        },
    },
]);
