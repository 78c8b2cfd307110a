/** Tests running nodes that get a new machine ID, and the copies of a machine that must not pass for it. */
import assert from "node:assert/strict";
import { describeScenes, type SceneCase } from "../../../world/engine/describe-scenes";
import { atNth, isChange } from "../../../world/engine/events";
import type { Scene } from "../../../world/engine/scene";
import { storedDrift } from "../../../world/engine/settings";
import { RESOURCES } from "../../../world/sim";
import type { SimHost } from "../../../world/sim/model/host";

const START = { plain: true, cp: "c1 c2 c3", pools: { pool: "w1" }, all: { triggers: [0] } } as const;
const NEW_ID = "a".repeat(32);
const MARKER = "/etc/pulumi-mke/node.json";

async function rebootWithNewId(scene: Scene, name: string, alsoChange?: (host: SimHost) => void): Promise<SimHost> {
    const host = scene.sim.getHost(name);
    host.powerOff();
    host.machineId = NEW_ID;
    alsoChange?.(host);
    host.powerOn();
    await scene.wait(200);
    return host;
}

function memberIds({ sim }: Scene): string[] {
    return sim.members().map(({ id }) => String(id));
}

async function assertKept(scene: Scene, name: string): Promise<void> {
    const members = memberIds(scene);
    await scene.refresh();
    assert.match(storedDrift(scene).join(), /machine ID/);
    assert.equal(await scene.preview(), "");
    await scene.up();
    await scene.refresh();
    assert.deepEqual(
        [scene.stack.state.get(name)?.outs["machineId"], storedDrift(scene), scene.erased, memberIds(scene)],
        [NEW_ID, [], [], members],
    );
}

const sameMachineScenes = ["c2", "w1"].flatMap((name): SceneCase[] => [
    {
        title: `up stores the new ID of ${name}`,
        start: START,
        async play(scene) {
            await rebootWithNewId(scene, name);
            await assertKept(scene, name);
        },
    },
    {
        title: `up stores the new ID of ${name} without a reboot, and restarts k0s to report it`,
        start: START,
        async play(scene) {
            scene.sim.getHost(name).machineId = NEW_ID;
            await assertKept(scene, name);
            assert.match(JSON.stringify(scene.node(name)?.status), new RegExp(`"machineID":"${NEW_ID}"`));
        },
    },
    {
        title: `triggers erases ${name} and joins it again`,
        start: START,
        async play(scene) {
            await rebootWithNewId(scene, name);
            await scene.up({ per: { [name]: { triggers: ["1"] } } });
            assert.deepEqual([scene.erased, memberIds(scene).length, scene.usable.length], [[name], 3, 4]);
        },
    },
]);

const killedScenes = [4, 8, 12, 16, 20, 24].map((at): SceneCase => ({
    title: `a replacement that is killed at change ${at} finishes in the next run`,
    start: START,
    async play(scene) {
        await rebootWithNewId(scene, "c2");
        const program = { per: { c2: { triggers: ["1"] } } };
        const stop = scene.on(atNth(at, isChange, scene.kill));
        await scene.tryUp(program);
        stop();
        await scene.wait();
        await scene.up(program);
        assert.deepEqual([memberIds(scene).length, scene.usable.length], [3, 4]);
    },
}));

function editMarker({ files }: SimHost, changes: object): void {
    files.write(MARKER, JSON.stringify({ ...(JSON.parse(files.text(MARKER) ?? "") as object), ...changes }));
}

/** Each function leaves a machine with the node's disk and a new ID at the node's address, and one proof missing. */
const COPIES: Readonly<Record<string, (scene: Scene, name: string) => Promise<unknown>>> = {
    "a disk image with a new host key": (scene, name) =>
        rebootWithNewId(scene, name, (host) => (host.hostKey = scene.sim.getHost("c7").hostKey)),
    "a disk image with another node's marker": (scene, name) =>
        rebootWithNewId(scene, name, (host) => editMarker(host, { token: "other" })),
    "a disk image on which k0s does not run": async (scene, name) => {
        (await rebootWithNewId(scene, name)).stopService();
        await scene.wait();
    },
    "a clone, while the original's kubelet reports to the cluster": async (scene, name) => {
        const original = scene.node(name)?.status?.["nodeInfo"];
        await rebootWithNewId(scene, name);
        scene.sim.cluster.store.update(RESOURCES.nodes, name, (node) => {
            node.status = { ...node.status, nodeInfo: original };
        });
    },
};

const copyScenes = Object.entries(COPIES).flatMap(([title, create]) =>
    ["c2", "w1"].map((name): SceneCase => ({
        title: `${title} does not pass for ${name}`,
        start: START,
        remainingDrift: /./,
        async play(scene) {
            await create(scene, name);
            const { files } = scene.sim.getHost(name);
            const before = [files.text(MARKER), memberIds(scene), scene.stack.state.get(name)?.outs["machineId"]];
            await scene.refresh();
            assert.match(await scene.tryUp(), /machine ID differs|different SSH host key/);
            const after = [files.text(MARKER), memberIds(scene), scene.stack.state.get(name)?.outs["machineId"]];
            assert.deepEqual(after, before);
            await scene.tryUp(name === "w1" ? { pools: {} } : { cp: "c1 c3" });
            assert.deepEqual([scene.erased, files.text(MARKER)], [[], before[0]]);
        },
    })),
);

describeScenes("a node with a new machine ID", __filename, [
    ...sameMachineScenes,
    ...killedScenes,
    ...copyScenes,
    ...["c1", "c1 c2 c3"].map((cp): SceneCase => ({
        title: `up stores the new ID of c1 among the controllers ${cp}, which have no kubelet`,
        start: { plain: true, cp, role: "controller" },
        async play(scene) {
            await rebootWithNewId(scene, "c1");
            await assertKept(scene, "c1");
        },
    })),
    {
        title: "a controller that also has a new host key keeps its member, and the advice keeps the node",
        start: START,
        async play(scene) {
            await rebootWithNewId(scene, "c2", (host) => (host.hostKey = scene.sim.getHost("c7").hostKey));
            const members = memberIds(scene);
            assert.match(await scene.tryUp({ per: { c2: { triggers: ["1"] } } }), /pulumi state delete/);
            scene.stack.state.delete("c2");
            await scene.up();
            assert.deepEqual([memberIds(scene), scene.erased], [members, []]);
        },
    },
]);
