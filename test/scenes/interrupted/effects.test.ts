import assert from "node:assert/strict";
import { RESOURCES } from "../../world/sim";
import { isEviction, isReset, type Scene } from "../../world/engine/scene";
import { describeScenes } from "../../world/engine/describe-scenes";

const LIVE = { cp: "c1", pools: { pool: "w1 w2" } };
const OFFLINE = { ...LIVE, all: { preview: "offline" } } as const;

async function interruptShrink(scene: Scene, interrupt = scene.kill): Promise<void> {
    scene.apps.add({ name: "web", replicas: 2, on: ["w1", "w2"] });
    scene.once(isEviction, interrupt);
    await scene.tryUp({ pools: { pool: "w1" } });
}

async function plannedSteps(scene: Scene): Promise<string[]> {
    assert.equal(await scene.preview(), "");
    return scene.outcomes.map(({ method }) => method);
}

describeScenes("the search of `diff` for open effects", __filename, [
    {
        title: "a live preview announces the cordon of a killed shrink, and one `up` lifts it",
        start: LIVE,
        async play(scene) {
            await interruptShrink(scene);
            assert.deepEqual(await plannedSteps(scene), ["update"]);
            assert.match(scene.log.join("\n"), /Node w2 is still cordoned/);
            await scene.up();
            assert.deepEqual([scene.usable, await plannedSteps(scene)], [["c1", "w1", "w2"], []]);
            const locks = scene.sim.cluster.store
                .list(RESOURCES.leases)
                .filter(({ metadata }) => metadata.name.startsWith("pulumi-mke-"));
            assert.doesNotMatch(JSON.stringify(locks), /"holderIdentity":"[^"]/);
        },
    },
    {
        title: "the workloads of a cancelled drain are due for a check until their record expires",
        start: LIVE,
        async play(scene) {
            await interruptShrink(scene, scene.cancel);
            assert.deepEqual(await plannedSteps(scene), ["update"]);
            const { store } = scene.sim.cluster;
            for (const {
                metadata: { annotations = {} },
            } of store.list(RESOURCES.leases)) {
                const record = annotations["pulumi-mke/workloads"];
                if (record) annotations["pulumi-mke/workloads"] = record.replace(/"writtenAt":[\d.]+/, '"writtenAt":0');
            }
            assert.deepEqual(await plannedSteps(scene), []);
        },
    },
    {
        title: "an offline preview plans nothing until a refresh",
        start: OFFLINE,
        async play(scene) {
            await interruptShrink(scene);
            assert.deepEqual(await plannedSteps(scene), []);
            await scene.refresh();
            assert.deepEqual(await plannedSteps(scene), ["update"]);
        },
    },
    {
        title: "an unreachable cluster plans nothing, and the preview says so",
        start: LIVE,
        async play(scene) {
            await interruptShrink(scene);
            scene.sim.getHost("c1").powerOff();
            assert.deepEqual(await plannedSteps(scene), []);
            assert.equal(scene.log.filter((line) => line.includes("not checked for changes")).length, 1);
        },
    },
    {
        title: "an administrator's cordon and a dead worker are no effects",
        start: LIVE,
        async play(scene) {
            scene.sim.cluster.store.update(RESOURCES.nodes, "w1", (node) => {
                node.spec = { ...node.spec, unschedulable: true };
            });
            scene.sim.getHost("w2").powerOff();
            await scene.wait();
            assert.deepEqual(await plannedSteps(scene), []);
        },
    },
    {
        title: "a revert warns of an erased node whose host is off",
        start: LIVE,
        async play(scene) {
            scene.once(isReset, scene.kill);
            await scene.tryUp({ pools: { pool: "w1" } });
            scene.sim.getHost("w2").powerOff();
            await scene.up();
            assert.match(scene.warnings, /did not complete, and its host is unreachable/);
        },
    },
    {
        title: "a dropped worker is erased if its killed join has enabled k0s, but not started it",
        start: LIVE,
        async play(scene) {
            scene.once(({ detail, values }) => detail === "service" && values?.["ACTION"] === "enable", scene.kill);
            await scene.tryUp({ pools: { pool: "w1 w2 w3" } });
            await scene.up();
            assert.equal(scene.node("w3"), undefined);
            assert.deepEqual(scene.erased, ["w3"]);
        },
    },
    {
        title: "a revert warns while the half-drained node is unreachable, and finishes once it is back",
        start: LIVE,
        async play(scene) {
            await interruptShrink(scene);
            scene.sim.getHost("w2").powerOff();
            assert.deepEqual(await plannedSteps(scene), []);
            await scene.up();
            assert.match(scene.warnings, /its host is unreachable\n {2}Node w2 is still cordoned/);
            assert.match(await scene.tryUp({ per: { w2: { restartTriggers: [1] } } }), /Run again once SSH works/);
            scene.sim.getHost("w2").powerOn();
            await scene.wait();
            await scene.up();
            assert.deepEqual(scene.usable, ["c1", "w1", "w2"]);
        },
    },
]);
