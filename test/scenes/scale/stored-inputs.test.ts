/** Pulumi serialises the whole state for each resource whose stored inputs change. */
import assert from "node:assert/strict";
import { TOKEN_INPUT } from "../../../provider/model/program/hidden-inputs";
import { describeScenes } from "../../world/engine/describe-scenes";
import type { Scene, SceneStart } from "../../world/engine/scene";

const PLAIN: SceneStart = { plain: true, cp: "c1", pools: { pool: "w1" } };

const storedInputs = ({ stack }: Scene) => structuredClone([...stack.state].map(([, { inputs }]) => inputs));
const storedToken = ({ stack }: Scene): unknown => stack.state.get("w1")?.inputs[TOKEN_INPUT];

describeScenes("the stored inputs of a node", __filename, [
    ...[true, false].map((plain) => ({
        title: `do not change in the run after its creation, in ${plain ? "plain resources" : "components"}`,
        start: { ...PLAIN, plain },
        async play(scene: Scene) {
            const before = storedInputs(scene);
            await scene.up();
            assert.deepEqual(storedInputs(scene), before);
        },
    })),
    {
        title: "keep their token in an update, and get a new one in a replacement",
        start: PLAIN,
        async play(scene: Scene) {
            const token = storedToken(scene);
            await scene.up({ all: { labels: { a: "b" } } });
            assert.equal(storedToken(scene), token);
            await scene.up({ pools: { pool: "w1=w2" } });
            assert.notEqual(storedToken(scene), token);
            assert.equal(storedToken(scene), scene.stack.state.get("w1")?.outs["token"]);
        },
    },
    {
        title: "get no token if an earlier release has dropped it",
        start: PLAIN,
        async play(scene: Scene) {
            for (const { inputs } of scene.stack.state.values()) Reflect.deleteProperty(inputs, TOKEN_INPUT);
            const before = storedInputs(scene);
            await scene.up();
            assert.deepEqual(storedInputs(scene), before);
        },
    },
]);
