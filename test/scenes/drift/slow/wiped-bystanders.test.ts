import assert from "node:assert/strict";
import { advisedOverride, describeScenes } from "../../../world/engine/describe-scenes";
import { deleteEtcdData, resetK0s } from "../../../world/engine/manual-changes";
import type { Scene } from "../../../world/engine/scene";
import type { SceneProgram } from "../../../world/engine/scene-program";
import type { SimHost } from "../../../world/sim";
import { NEXT_PATCH, runningVersion, upgradeTo } from "../../../world/support/upgrade";

type Edit = Partial<SceneProgram>;

const PLAIN = { plain: true, cp: "c1 c2 c3", pools: { pool: "w1" } } as const;
const COMPONENTS = { cp: "c1 c2 c3", pools: { pool: "w1" } } as const;
const LABEL = { labels: { team: "a" } };
const RESTART = { plane: { restartTriggers: ["again"] } };
const SETTING = {
    plane: { k0sConfig: { spec: { network: { kubeProxy: { metricsBindAddress: "127.0.0.1:10249" } } } } },
};
const REFRESH = { refresh: true } as const;
const MANUAL_COMMANDS = /kubectl delete node|etcd leave/;

async function wipe(scene: Scene, name: string, damage: (host: SimHost) => unknown = resetK0s): Promise<void> {
    damage(scene.sim.getHost(name));
    await scene.wait(600);
}

async function deploy(scene: Scene, edit: Edit, options?: Parameters<Scene["up"]>[1]): Promise<void> {
    assert.equal(await scene.preview(edit, options), "");
    await scene.up(edit, options);
}

async function assertNeedsRefresh(scene: Scene, edit: Edit): Promise<void> {
    for (const error of [await scene.preview(edit), await scene.tryUp(edit)]) {
        assert.match(error, /k0s was wiped from \w+: run `pulumi up --refresh`/);
        assert.doesNotMatch(error, MANUAL_COMMANDS);
    }
    await deploy(scene, edit, REFRESH);
}

/** Follows the error's advice to rebuild a controller first, and then applies the edit. */
async function rebuildFirst(scene: Scene, edit: Edit, error: string): Promise<void> {
    const [, name = ""] =
        /`pulumi up --refresh --target 'urn:pulumi:[^']*ControllerNode::([\w-]+)'`/.exec(error) ?? assert.fail(error);
    await deploy(scene, edit, { ...REFRESH, targets: [name] });
    await deploy(scene, edit, REFRESH);
    await assertApplied(scene, edit);
}

function advisedPermission(error: string): Record<string, string> {
    const [, hosts = ""] = /PULUMI_MKE_REMOVE_UNREACHABLE=(\S+) pulumi up/.exec(error) ?? assert.fail(error);
    return { PULUMI_MKE_REMOVE_UNREACHABLE: hosts };
}

async function assertApplied(scene: Scene, edit: Edit): Promise<void> {
    assert.doesNotMatch(scene.warnings, /deferred/);
    assert.equal(await scene.preview(edit, { ...REFRESH, expectNoChanges: true }), "");
}

describeScenes("a commit beside a wiped node", __filename, [
    {
        title: "joins a worker and a controller beside a wiped worker, which it does not rebuild unannounced",
        start: PLAIN,
        async play(scene) {
            await wipe(scene, "w1");
            const grown = { pools: { pool: "w2 w1" } };
            await deploy(scene, grown);
            const edit = { ...grown, cp: "c1 c2 c3 c4", all: LABEL };
            await deploy(scene, edit);
            assert.deepEqual(scene.usable, ["c1", "c2", "c3", "c4", "w2"]);
            await deploy(scene, edit);
            assert.ok(scene.usable.includes("w1"));
        },
    },
    {
        title: "joins a worker beside a controller whose machine was reinstalled",
        start: COMPONENTS,
        remainingDrift: /^c2: /,
        async play(scene) {
            await wipe(scene, "c2", (host) => host.replaceWithBlankMachine());
            await deploy(scene, { pools: { pool: "w1 w2" } });
            assert.deepEqual(scene.usable, ["c1", "c3", "w1", "w2"]);
        },
    },
    {
        title: "needs a refresh to join a controller, which waits for the rebuild although Pulumi starts it first",
        start: PLAIN,
        async play(scene) {
            await wipe(scene, "c2");
            await assertNeedsRefresh(scene, { cp: "c4 c1 c2" });
            assert.deepEqual(scene.usable, ["c1", "c2", "c4", "w1"]);
        },
    },
    {
        title: "needs a refresh to join a controller, if the wiped controller is not edited",
        start: COMPONENTS,
        async play(scene) {
            await wipe(scene, "c2");
            await assertNeedsRefresh(scene, { cp: "c1 c2 c4" });
        },
    },
    {
        title: "needs a refresh to remove a healthy controller beside a wiped worker",
        start: PLAIN,
        async play(scene) {
            await wipe(scene, "w1");
            await assertNeedsRefresh(scene, { cp: "c1 c2" });
        },
    },
    {
        title: "names the refresh for a controller that has lost only its etcd data",
        start: PLAIN,
        async play(scene) {
            await wipe(scene, "c2", deleteEtcdData);
            const edit = { cp: "c1 c2 c4" };
            assert.match(await scene.preview(edit), /is blocked[^]*`pulumi up --refresh`/);
            await deploy(scene, edit, REFRESH);
        },
    },
    {
        title: "reinstalls a healthy controller only after the rebuild",
        start: { ...PLAIN, all: { triggers: [0] } },
        async play(scene) {
            await wipe(scene, "c2");
            await deploy(scene, { per: { c1: { triggers: ["again"] } } }, REFRESH);
            assert.deepEqual(scene.usable, ["c1", "c2", "c3", "w1"]);
        },
    },
    {
        title: "replaces a control plane's first host, on which the rebuild depends, with the command that the preview names",
        start: COMPONENTS,
        async play(scene) {
            await wipe(scene, "c2");
            const edit = { cp: "c4 c2 c3" };
            await deploy(scene, edit, { ...advisedOverride(await scene.preview(edit)), ...REFRESH });
            assert.deepEqual(scene.usable, ["c2", "c3", "c4", "w1"]);
        },
    },
    {
        title: "needs a refresh to restart the controllers, which wait for the rebuild",
        start: PLAIN,
        async play(scene) {
            await wipe(scene, "c2");
            assert.match(await scene.preview(SETTING), /k0s was wiped from c2: run `pulumi up --refresh`/);
            assert.equal(await scene.preview(SETTING, REFRESH), "");
            assert.doesNotMatch(scene.warnings, /would be refused/);
            await scene.up(SETTING, REFRESH);
            await assertApplied(scene, SETTING);
        },
    },
    {
        title: "needs a refresh to upgrade the controllers",
        start: { ...PLAIN, pools: {} },
        async play(scene) {
            await wipe(scene, "c3");
            const edit = { all: upgradeTo(scene.sim, NEXT_PATCH) };
            assert.match(await scene.preview(edit), /k0s was wiped from c3: run `pulumi up --refresh`/);
            await deploy(scene, edit, REFRESH);
            assert.equal(runningVersion(scene.sim.getHost("c1")), NEXT_PATCH);
        },
    },
    {
        title: "names the wiped worker that blocks another worker's upgrade",
        start: { plain: true, cp: "c1", pools: { pool: "w1 w2" } },
        async play(scene) {
            await wipe(scene, "w1");
            const edit = { all: upgradeTo(scene.sim, NEXT_PATCH) };
            const error = await scene.preview(edit);
            assert.match(error, /k0s was wiped from w1: run `pulumi up --refresh`/);
            assert.doesNotMatch(error, MANUAL_COMMANDS);
            await deploy(scene, edit, REFRESH);
        },
    },
    ...(["restart", "upgrade"] as const).map((change) => ({
        title: `fails the preview of a control plane's ${change}, on which the rebuild depends, with advice that works`,
        start: COMPONENTS,
        async play(scene: Scene) {
            await wipe(scene, "c2");
            const edit = change === "restart" ? SETTING : { all: upgradeTo(scene.sim, NEXT_PATCH) };
            await rebuildFirst(scene, edit, await scene.preview(edit, REFRESH));
        },
    })),
    {
        title: "names the rebuild's own command if Pulumi runs one step at a time and starts with a restart",
        start: PLAIN,
        async play(scene) {
            await wipe(scene, "c3");
            await rebuildFirst(scene, RESTART, await scene.tryUp(RESTART, { ...REFRESH, parallel: 1 }));
        },
    },
    {
        title: "rebuilds two wiped controllers that have no Nodes, with the command that the preview names",
        start: { ...PLAIN, cp: "c1 c2 c3 c4 c5", role: "controller", pools: {} },
        async play(scene) {
            await wipe(scene, "c2");
            await wipe(scene, "c4");
            const error = await scene.preview(RESTART, REFRESH);
            await deploy(scene, RESTART, { ...REFRESH, env: advisedPermission(error) });
            assert.deepEqual(scene.erased.toSorted(), ["c2", "c4"]);
            await assertApplied(scene, RESTART);
        },
    },
    {
        title: "announces that a targeted rebuild erases another wiped controller, whose removal is permitted",
        start: { ...PLAIN, cp: "c1 c2 c3 c4 c5", pools: {} },
        async play(scene) {
            await wipe(scene, "c2");
            await wipe(scene, "c4");
            const env = { PULUMI_MKE_REMOVE_UNREACHABLE: scene.sim.getHost("c4").address };
            await scene.up({}, { ...REFRESH, env, targets: ["c2"] });
            assert.match(scene.warnings, /the wiped node c4 .* ERASED/);
        },
    },
    ...Object.entries({
        "swaps for another": { cp: "c1 c5 c3 c4" },
        "gives a new host": { cp: "c1 c2=c5 c3 c4" },
        "deletes while it restarts the others": { ...RESTART, cp: "c1 c3 c4" },
    }).map(([title, edit]) => ({
        title: `fails the preview for a wiped controller that the commit ${title}, with advice that works`,
        start: { ...PLAIN, cp: "c1 c2 c3 c4", pools: {} },
        async play(scene: Scene) {
            await wipe(scene, "c2");
            await deploy(scene, edit, { env: advisedPermission(await scene.preview(edit)) });
            assert.deepEqual(scene.erased, ["c2"]);
        },
    })),
    {
        title: "fails the preview of a restart if the run skips the rebuild",
        start: PLAIN,
        async play(scene) {
            await wipe(scene, "c2");
            for (const selection of [{ targets: ["c1"] }, { excludes: ["c2"] }])
                assert.match(await scene.preview(RESTART, { ...REFRESH, ...selection }), /k0s was wiped from c2/);
        },
    },
    ...(["setting", "version"] as const).map((change) => ({
        title: `applies a new ${change} in the run whose refresh finds a stopped controller`,
        start: { ...PLAIN, role: "controller" } as const,
        async play(scene: Scene) {
            scene.sim.getHost("c2").stopService();
            await scene.wait(400);
            const edit = change === "setting" ? SETTING : { all: upgradeTo(scene.sim, NEXT_PATCH) };
            await deploy(scene, edit, REFRESH);
            await assertApplied(scene, edit);
        },
    })),
    {
        title: "does not hang if Pulumi runs one step at a time and starts with the join",
        start: PLAIN,
        async play(scene) {
            await wipe(scene, "c2");
            const [edit, options] = [{ cp: "c4 c1 c2" }, { ...REFRESH, parallel: 1 }];
            await scene.up(edit, { ...advisedOverride(await scene.tryUp(edit, options)), ...options });
            assert.deepEqual(scene.usable, ["c1", "c2", "c4", "w1"]);
        },
    },
]);
