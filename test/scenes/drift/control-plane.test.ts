import assert from "node:assert/strict";
import type { Scene } from "../../world/engine/scene";
import { storedDrift } from "../../world/engine/settings";
import { installK0sBinary } from "../../world/sim/model/k0s-binary";
import { advisedOverride, describeScenes, overrideInDrift } from "../../world/engine/describe-scenes";
import { addUnmanagedController } from "../../world/engine/drift/manual-edits";

const THREE = { cp: "c1 c2 c3", pools: { pool: "w1" } } as const;
const MEMBERS = ["c1", "c2", "c3"];

async function refreshedDrift(scene: Scene): Promise<string> {
    assert.equal(await scene.refresh(), "");
    return storedDrift(scene).join("\n");
}

/** Checks that only the command in the drift removes the ghost. */
async function assertRemovedOnRequest(scene: Scene, message: RegExp): Promise<void> {
    const drift = await refreshedDrift(scene);
    assert.match(drift, message);
    await scene.up({ all: { onUnreachable: "remove-from-cluster" } });
    await scene.up({ all: { labels: { tier: "a" } } });
    assert.deepEqual([scene.sim.members().length, storedDrift(scene).join("\n")], [4, drift]);
    assert.equal(await scene.preview({ all: { labels: { tier: "a" } } }, overrideInDrift(drift)), "");
    await scene.up({ all: { labels: { tier: "a" } } }, overrideInDrift(drift));
    assert.deepEqual([scene.sim.memberNames().sort(), storedDrift(scene), scene.erased], [MEMBERS, [], []]);
    assert.deepEqual([await refreshedDrift(scene), scene.node("c4")], ["", undefined]);
}

describeScenes("drift of the control plane", __filename, [
    {
        title: "an unmanaged controller is a ghost only once it is dead, and the advised command removes it",
        start: THREE,
        async play(scene) {
            const c4 = await addUnmanagedController(scene);
            c4.powerOff();
            await scene.wait(70);
            scene.sim.world.clock.after(5, () => c4.powerOn());
            assert.equal(await refreshedDrift(scene), "");
            await scene.wait(90);
            c4.powerOff();
            await scene.wait(400);
            await assertRemovedOnRequest(
                scene,
                /c4 at .* is dead, .*3 of 4 voters are healthy, so etcd tolerates 0 more/,
            );
        },
    },
    {
        title: "a voter that was added without a machine is a ghost, and the advised command removes it",
        start: THREE,
        async play(scene) {
            scene.sim.cluster.etcd.add("10.93.0.99", false);
            await assertRemovedOnRequest(scene, /<unnamed> at 10\.93\.0\.99 .*no resource of this stack manages it/);
        },
    },
    {
        title: "the removal of a ghost that is killed after its member has left is finished by the same command",
        start: THREE,
        async play(scene) {
            (await addUnmanagedController(scene)).powerOff();
            await scene.wait(400);
            const permission = overrideInDrift(await refreshedDrift(scene));
            scene.once(() => scene.sim.members().length === 3, scene.kill);
            await scene.tryUp({}, permission);
            assert.notEqual(scene.node("c4"), undefined);
            await scene.up({}, permission);
            assert.deepEqual([await refreshedDrift(scene), scene.node("c4")], ["", undefined]);
        },
    },
    {
        title: "a dead controller is no ghost while it has a resource, but is after `pulumi state delete`",
        start: { ...THREE, cp: "c1 c2 c3 c4" },
        async play(scene) {
            scene.sim.getHost("c4").powerOff();
            await scene.wait(400);
            assert.equal(await refreshedDrift(scene), "c4: the host does not answer by SSH");
            for (const [name, { outs }] of scene.stack.state)
                if (outs["nodeName"] === "c4") scene.stack.state.delete(name);
            await scene.up({ cp: "c1 c2 c3" }, overrideInDrift(await refreshedDrift(scene)));
            assert.deepEqual([scene.sim.memberNames().sort(), storedDrift(scene)], [MEMBERS, []]);
        },
    },
    {
        title: "a ghost whose host responds stays, and a join that a ghost blocks names a command that works",
        start: THREE,
        async play(scene) {
            const c4 = await addUnmanagedController(scene);
            c4.stopService();
            await scene.wait(400);
            await scene.up({}, overrideInDrift(await refreshedDrift(scene)));
            assert.equal(scene.sim.members().length, 4);
            assert.match(scene.log.join("\n"), /responds to SSH/);
            c4.powerOff();
            await scene.up({ cp: "c1 c2 c5" }, advisedOverride(await scene.tryUp({ cp: "c1 c2 c5" })));
            assert.deepEqual([scene.sim.memberNames().sort(), storedDrift(scene)], [["c1", "c2", "c5"], []]);
        },
    },
    {
        title: "controllers on different versions get a warning that says how to finish the upgrade",
        start: THREE,
        async play(scene) {
            const c2 = scene.sim.getHost("c2");
            installK0sBinary(c2.files, "v1.36.4+k0s.0");
            c2.stopService();
            c2.startService();
            await scene.wait(90);
            assert.equal(await refreshedDrift(scene), "");
            assert.match(
                scene.warnings,
                /run k0s \S+ and v1\.36\.4\S+, although no upgrade.*\n.*set `k0s.version` to v1\.36\.4.*\nRunbook: \S+#version-mismatch/,
            );
        },
    },
]);
