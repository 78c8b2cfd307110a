/** The input `annotations`, and what becomes of the labels and annotations that an administrator has set with kubectl. */
import assert from "node:assert/strict";
import { describeScenes } from "../../world/engine/describe-scenes";
import type { Scene } from "../../world/engine/scene";
import type { SharedInputs } from "../../world/engine/scene-program";
import { storedDrift } from "../../world/engine/settings";
import { EDGE, editNode, label, pasted } from "../../world/engine/undeclared";
import { RESOURCES } from "../../world/sim";

const start = { plain: true, cp: "c1", role: "controller", pools: { pool: "w1" } } as const;
const PEERING = { "kube-router.io/peer.asns": "64601", "kube-router.io/peer.ips": "192.0.2.1" };

const worker = (host: string, inputs: SharedInputs = {}) => ({ pools: { pool: host }, args: { pool: inputs } });

function annotate(scene: Scene, annotations: Record<string, string>, manager = "kubectl-annotate"): void {
    editNode(scene, "w1", ({ metadata }) => {
        const fields = Object.fromEntries(Object.keys(annotations).map((key) => [`f:${key}`, {}]));
        const { managedFields = [] } = metadata as { managedFields?: object[] };
        Object.assign(metadata, {
            annotations: { ...metadata.annotations, ...annotations },
            managedFields: [...managedFields, { manager, fieldsV1: { "f:metadata": { "f:annotations": fields } } }],
        });
    });
}

function setByHand(scene: Scene): void {
    annotate(scene, PEERING);
    label(scene, "w1", EDGE);
}

/** The Node's labels and annotations in the domains that these tests use. */
function metadataOf(scene: Scene, name: string): Record<string, string> {
    const { labels, annotations } = scene.node(name)?.metadata ?? assert.fail(`there is no Node ${name}`);
    const entries = Object.entries({ ...labels, ...annotations });
    return Object.fromEntries(entries.filter(([key]) => /^(example\.com|kube-router\.io)\//.test(key)));
}

describeScenes("a Node's annotations", __filename, [
    {
        title: "are named if kubectl set them for more than this Node, and the printed input gives them to a successor",
        start: {
            ...start,
            beforeAdoption(scene) {
                annotate(scene, {
                    ...PEERING,
                    "kube-router.io/peer.passwords": "aHVudGVyMg==",
                    "kube-router.io/pod-cidrs": "10.244.9.0/24",
                    "example.com/metrics": `https://${scene.sim.getHost("w1").address}:9100`,
                    "kubectl.kubernetes.io/last-applied-configuration": "{}",
                });
                annotate(scene, { "example.com/of-an-operator": "1" }, "operator");
            },
        },
        async play(scene) {
            const inputs = pasted(scene.warnings);
            assert.deepEqual(inputs, { annotations: { ...PEERING, "kube-router.io/peer.passwords": "…" } });
            assert.match(scene.warnings, /fill in each … from the Node/);
            let conditions: unknown;
            scene.once(
                ({ values }) => values?.["body"]?.includes("kube-router.io/peer.asns") === true,
                () => (conditions = scene.node("w2")?.status?.["conditions"]),
            );
            await scene.up(worker("w2", { annotations: PEERING }));
            const ready = (conditions as { type: string; status: string }[]).find(({ type }) => type === "Ready");
            assert.equal(ready?.status, "False", "the CNI must find them when it starts");
            assert.match(scene.warnings, /successor w2 lacks .*\n +annotation kube-router.io\/peer.passwords\nTo keep/);
            assert.doesNotMatch(scene.log.join("\n"), /aHVudGVyMg|could not read/);
            assert.deepEqual(metadataOf(scene, "w2"), PEERING);
        },
    },
    {
        title: "follow the program, and a manual edit is drift that never shows a value",
        start,
        async play(scene) {
            const declared = { labels: EDGE, annotations: { "example.com/a": "declared-value", "example.com/b": "" } };
            await scene.up(worker("w2", declared));
            editNode(scene, "w2", ({ metadata }) => {
                metadata.annotations = { ...metadata.annotations, "example.com/a": "own-value", "example.com/c": "1" };
            });
            await scene.refresh();
            assert.deepEqual(storedDrift(scene), ["w2: annotation example.com/a of Node w2 differs from the program"]);
            await scene.up(worker("w2", declared));
            assert.deepEqual(metadataOf(scene, "w2"), { ...EDGE, ...declared.annotations, "example.com/c": "1" });
            await scene.up(worker("w2"));
            assert.deepEqual(metadataOf(scene, "w2"), { "example.com/c": "1" });
        },
    },
    {
        title: "and labels stay if the commit that pasted them is reverted, and get their former values back",
        start: { ...start, beforeAdoption: setByHand },
        async play(scene) {
            const changed = { labels: { "example.com/edge": "no" }, annotations: { "kube-router.io/peer.asns": "1" } };
            for (const inputs of [pasted(scene.warnings), changed]) {
                await scene.up(worker("w1", inputs));
                const { labels, annotations } = inputs as typeof changed;
                assert.deepEqual(metadataOf(scene, "w1"), { ...PEERING, ...labels, ...annotations });
                await scene.up(worker("w1"));
                assert.deepEqual(metadataOf(scene, "w1"), { ...PEERING, ...EDGE });
                assert.equal(await scene.refresh({ expectNoChanges: true }), "");
            }
        },
    },
    {
        title: "and labels that the adoption declared stay, also if the run that drops them is killed",
        start: { ...start, beforeAdoption: setByHand, args: { pool: { labels: EDGE, annotations: PEERING } } },
        async play(scene) {
            const kept = { labels: { "example.com/new": "1" }, annotations: { "example.com/note": "1" } };
            scene.once(({ values }) => values?.["body"]?.includes("pulumi-mke/owner") === true, scene.kill);
            await scene.tryUp(worker("w1", kept));
            assert.deepEqual(scene.stack.state.get("w1")?.outs["annotations"], PEERING);
            await scene.wait();
            await scene.up(worker("w1", kept));
            assert.deepEqual(metadataOf(scene, "w1"), { ...PEERING, ...EDGE, ...kept.labels, ...kept.annotations });
        },
    },
    {
        title: "and labels are restored on a Node that was deleted, and still go when the program drops them @long",
        start,
        async play(scene) {
            const declared = worker("w2", { labels: EDGE, annotations: PEERING });
            await scene.up(declared);
            scene.sim.cluster.store.delete(RESOURCES.nodes, "w2");
            await scene.up(declared, { refresh: true });
            assert.deepEqual(metadataOf(scene, "w2"), { ...PEERING, ...EDGE });
            await scene.up(worker("w2"));
            assert.deepEqual(metadataOf(scene, "w2"), {});
        },
    },
]);
