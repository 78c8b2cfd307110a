/** A pull request's runner often has no route to the hosts, and its preview must still show the plan. */
import assert from "node:assert/strict";
import { describeScenes, type SceneCase } from "../../world/engine/describe-scenes";
import type { Scene } from "../../world/engine/scene";
import type { SceneProgram } from "../../world/engine/scene-program";
import type { SimHost } from "../../world/sim";

const START = { plain: true, cp: "c1 c2 c3", pools: { pool: "w1 w2" } } as const;

const OUTAGES: Readonly<Record<string, (host: SimHost) => void>> = {
    "refuses connections": (host) => (host.refusesSsh = true),
    "drops packets": (host) => host.addFirewallRule({ port: 22 }),
};

/** Each edit, and the part of the plan that its preview must print. */
const EDITS: readonly (readonly [Partial<SceneProgram>, RegExp])[] = [
    [{ pools: { pool: "w1 w2 w3" } }, /^w3: live: the join was not checked/m],
    [{ pools: { pool: "w1" } }, /^w2: no longer listed: .* ERASED/m],
    [{ pools: { pool: "w1 w2=w3" } }, /^w2: will be replaced: .* ERASED/m],
    [{ cp: "c1 c2 c3 c4" }, /^c4: live: the join was not checked/m],
    [{ cp: "c1 c2" }, /^c3: no longer listed: .* ERASED/m],
    [{ cp: "c1 c2 c3=c4" }, /^c3: will be replaced: .* ERASED/m],
];

async function assertPassesWithOneWarning(scene: Scene, edit: Partial<SceneProgram>): Promise<void> {
    assert.equal(await scene.preview(edit), "");
    assert.equal(scene.warnings.match(/warning:/g)?.length, 1, `${JSON.stringify(edit)}\n${scene.warnings}`);
    assert.match(scene.warnings, /cannot be reached by SSH/);
}

describeScenes("a preview that cannot reach the cluster", __filename, [
    ...Object.entries(OUTAGES).map(([outage, cutOff]): SceneCase => ({
        title: `passes with one warning if every host ${outage}, also with an added, a dropped or a replaced node`,
        start: START,
        async play(scene) {
            scene.sim.hosts.forEach(cutOff);
            await assertPassesWithOneWarning(scene, {});
            assert.deepEqual(scene.outcomes, []);
            for (const [edit, plan] of EDITS) {
                await assertPassesWithOneWarning(scene, edit);
                assert.match(scene.log.join("\n"), plan);
            }
        },
    })),
    {
        title: "passes with one warning on a runner that lacks the program's key",
        start: START,
        async play(scene) {
            const { privateKey, ...connection } = scene.sim.connectionArgs("c1");
            const all = { connection };
            await scene.up({ all }, { env: { PULUMI_MKE_PRIVATE_KEY: privateKey } });
            for (const [edit, plan] of [[{}, /^/] as const, ...EDITS]) {
                assert.equal(await scene.preview({ ...edit, all }), "");
                assert.equal(scene.warnings.match(/warning:/g)?.length, 1, scene.warnings);
                assert.match(scene.warnings, /no SSH credentials|none of the controllers can be used/);
                assert.match(scene.log.join("\n"), plan);
            }
        },
    },
]);
