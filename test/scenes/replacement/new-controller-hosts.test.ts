// @sampled
import assert from "node:assert/strict";
import type { MkeControlPlaneArgs } from "pulumi-mke";
import { isHostChange, type Matcher, serviceActionOf } from "../../world/engine/events";
import { isReset, type Scene } from "../../world/engine/scene";
import { namesIn, type SceneProgram } from "../../world/engine/scene-program";
import { describeScenes, type SceneCase } from "../../world/engine/describe-scenes";

const START = { cp: "c1 c2", pools: { pool: "w1" } } as const;
const BOOTSTRAP = { bootstrap: true, k0s: { version: "v1.36.3+k0s.2" } };

/** The scenes start with keyed hosts, so every resource of a list is new. */
function listOf({ sim }: Scene, names: string, plane?: Partial<MkeControlPlaneArgs>): Partial<SceneProgram> {
    return { plane: { ...plane, hosts: namesIn(names).map((name) => sim.getHost(name).address) } };
}

function assertMembers({ sim }: Scene, names: string, clusterCount = 1): void {
    const members = sim.members().map(({ name }) => name);
    assert.deepEqual([members.sort(), sim.world.clusters.length], [namesIn(names), clusterCount]);
}

async function assertRefused(scene: Scene, edit: Partial<SceneProgram>, reason: RegExp): Promise<void> {
    const since = scene.sim.events.length;
    assert.match(await scene.tryUp(edit), reason);
    assert.deepEqual(scene.sim.events.slice(since).filter(isHostChange), []);
}

function killedAt(moment: string, matches: Matcher): SceneCase {
    return {
        title: `finishes after a kill at ${moment}`,
        start: START,
        async play(scene) {
            scene.once(matches, scene.kill);
            await scene.tryUp(listOf(scene, "c4 c5"));
            await scene.wait();
            await scene.up(listOf(scene, "c4 c5"));
            assertMembers(scene, "c4 c5");
        },
    };
}

describeScenes("replacing every resource of a control plane", __filename, [
    {
        title: "takes one run, and so does the revert",
        start: START,
        async play(scene) {
            await scene.up(listOf(scene, "c4 c5"));
            assertMembers(scene, "c4 c5");
            await scene.up();
            assertMembers(scene, "c1 c2");
        },
    },
    killedAt("the first start of k0s", (event) => serviceActionOf(event) === "start"),
    killedAt("the first reset", isReset),
    ...["c1", "c1 c2"].map((cp) => ({
        title: `can be reverted to ${cp} after a kill at the last reset`,
        start: { ...START, cp },
        async play(scene: Scene) {
            scene.once((event) => isReset(event) && event.host === "c1", scene.kill);
            await scene.tryUp(listOf(scene, "c4 c5"));
            await scene.wait();
            // Only a refresh shows that c1 was erased. The resource of c2 is gone, so it joins without one.
            if (cp !== "c1") assert.doesNotMatch(await scene.tryUp(), /none of the controllers/);
            assert.equal(await scene.refresh(), "");
            assert.equal(await scene.preview(), "");
            await scene.up();
            assertMembers(scene, cp);
        },
    })),
    {
        title: "can be reverted or retried after the first join has failed",
        start: START,
        async play(scene) {
            const { failingScripts } = scene.sim.getHost("c4");
            failingScripts.set("install-service", "no space left on device");
            assert.match(await scene.tryUp(listOf(scene, "c4 c5")), /no space left/);
            await scene.up();
            assertMembers(scene, "c1 c2");
            assert.match(await scene.tryUp(listOf(scene, "c4 c5")), /no space left/);
            failingScripts.clear();
            await scene.up(listOf(scene, "c4 c5"));
            assertMembers(scene, "c4 c5");
        },
    },
    {
        title: "removes a dead previous controller first",
        start: { ...START, cp: "c1 c2 c3", plane: { onUnreachable: "remove-from-cluster" } },
        async play(scene) {
            scene.sim.getHost("c1").powerOff();
            await scene.wait();
            await scene.up(listOf(scene, "c4 c5 c6"));
            assertMembers(scene, "c4 c5 c6");
        },
    },
    {
        title: "starts no second cluster if the same edit adds bootstrap, even while the previous hosts are down",
        start: { cp: "c1" },
        async play(scene) {
            scene.sim.getHost("c1").powerOff();
            assert.match(await scene.tryUp(listOf(scene, "c4", BOOTSTRAP)), /none of the controllers can be used/);
            scene.sim.getHost("c1").powerOn();
            await scene.wait();
            await scene.up(listOf(scene, "c4", BOOTSTRAP));
            assertMembers(scene, "c4");
            await scene.up(listOf(scene, "c5", BOOTSTRAP));
            assertMembers(scene, "c5");
        },
    },
    {
        title: "neither joins nor adopts another cluster that runs on a new host",
        start: { cp: "c1" },
        async play(scene) {
            scene.sim.bootstrapController("c5");
            await assertRefused(scene, listOf(scene, "c5"), /another cluster/);
            scene.sim.getHost("c1").powerOff();
            await assertRefused(scene, listOf(scene, "c4 c5"), /another cluster/);
        },
    },
    {
        title: "does not use a previous host whose host key has changed",
        start: { cp: "c1" },
        async play(scene) {
            const stored = scene.stack.state.get("cp-n1") ?? assert.fail();
            const hostKey = `SHA256:${"A".repeat(43)}`;
            scene.stack.state.set("cp-n1", { ...stored, outs: { ...stored.outs, hostKey } });
            await assertRefused(scene, listOf(scene, "c4"), /host key/);
        },
    },
]);
