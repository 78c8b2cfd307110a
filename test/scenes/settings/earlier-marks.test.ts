/** Releases up to 0.15.0 know only one annotation for the settings that a node has yet to load. */
import assert from "node:assert/strict";
import { describeScenes } from "../../world/engine/describe-scenes";
import { RESOURCES } from "../../world/sim";

const ANNOTATION = "pulumi-mke/pending-settings";
const start = { cp: "c1", role: "controller", pools: { pool: "w1" }, balancer: "nlb" } as const;

describeScenes("the annotation of earlier releases for pending settings", __filename, [
    {
        title: "is drift that `up` leaves alone, until a reboot has loaded the setting",
        start,
        async play(scene) {
            scene.sim.cluster.store.update(RESOURCES.nodes, "w1", ({ metadata }) => {
                metadata.annotations = { ...metadata.annotations, [ANNOTATION]: "spec.workerProfiles[default]" };
            });
            assert.equal(await scene.refresh(), "");
            assert.match(scene.warnings, /not repaired by up: k0s may not have loaded spec\.workerProfiles/);
            await scene.up();
            assert.deepEqual(scene.outcomes, []);

            await scene.up({ args: { pool: { maintenance: { id: "1", reboot: "always" } } } });
            assert.equal(await scene.refresh(), "");
            assert.doesNotMatch(scene.warnings, /not have loaded/);
        },
    },
    {
        title: "still gets a setting that cuts workers off, for a stack of workers on such a release",
        start,
        async play(scene) {
            const plane = { k0sConfig: { spec: { network: { nodeLocalLoadBalancing: { enabled: true } } } } };
            await scene.up({ plane }, { targets: ["cp-n1"] });
            assert.match(scene.node("w1")?.metadata.annotations?.[ANNOTATION] ?? "", /nodeLocalLoadBalancing/);
            await scene.up({ plane });
            assert.equal(scene.node("w1")?.metadata.annotations?.[ANNOTATION], undefined);
        },
    },
]);
