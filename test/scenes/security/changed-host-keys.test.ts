import assert from "node:assert/strict";
import { fingerprintOf } from "../../../provider/adapters/ssh/host-key";
import { advisedOverride, describeScenes } from "../../world/engine/describe-scenes";
import { atNth } from "../../world/engine/events";
import type { Scene } from "../../world/engine/scene";
import type { SceneProgram } from "../../world/engine/scene-program";
import { connectionVia } from "../../world/engine/setup";
import { K0S_VERSION } from "../../world/sim";
import { parseKey } from "../../world/sim/servers/ssh-server";
import { newSshKey } from "../../world/support/ssh-key";

type Edit = Partial<SceneProgram>;

const PLAIN = { plain: true, cp: "c1 c2 c3", pools: { pool: "w1" } } as const;
const COMPONENTS = { cp: "c1 c2 c3", pools: { pool: "w1" } } as const;
const NAMES_CHANGED_KEY = /SSH host key of 10\.93\.0\.12 has changed[^]*find out which machine/;
const REFRESH = { refresh: true } as const;
const ELASTIC_IP = "10.93.0.99";

/** Another machine takes the address. Returns a check that it has run no command. */
async function replaceMachine(scene: Scene, name: string): Promise<() => void> {
    const host = scene.sim.getHost(name);
    host.replaceWithBlankMachine();
    await scene.wait(300);
    const since = host.commandLines.length;
    return () => assert.deepEqual(host.commandLines.slice(since), []);
}

function pinOf(scene: Scene, name: string): Edit {
    const hostKey = fingerprintOf(parseKey(scene.sim.getHost(name).hostKey).getPublicSSH());
    return { per: { [name]: { connection: { ...connectionVia(scene.sim, scene.stack.bastion), hostKey } } } };
}

function atElasticIp(trigger: string): Edit {
    const w1 = { host: ELASTIC_IP, triggers: [trigger] };
    return { per: { w1 } };
}

async function assertRebuilt(scene: Scene, edit: Edit, options: Parameters<Scene["up"]>[1]): Promise<void> {
    assert.equal(await scene.preview(edit, options), "");
    await scene.up(edit, options);
    assert.deepEqual(scene.usable, ["c1", "c2", "c3", "w1"]);
}

describeScenes("a changed host key at a dead node's address", __filename, [
    ...["c2", "w1"].map((name) => ({
        title: `gets no login as ${name} until the advised variable confirms it${name === "w1" ? " @long" : ""}`,
        start: PLAIN,
        async play(scene: Scene) {
            const assertNoLogin = await replaceMachine(scene, name);
            assert.match(await scene.preview({}, REFRESH), /different SSH host key/);
            const error = await scene.tryUp({}, REFRESH);
            assertNoLogin();
            await assertRebuilt(scene, {}, { ...REFRESH, ...advisedOverride(error) });
        },
    })),
    ...Object.entries({
        hostKey: (scene: Scene) => pinOf(scene, "c2"),
        onUnreachable: (): Edit => ({ all: { onUnreachable: "remove-from-cluster" } }),
        triggers: (): Edit => ({ per: { c2: { triggers: ["new"] } } }),
    }).flatMap(([input, editOf]) =>
        [PLAIN, COMPONENTS].map((start) => ({
            title: `is confirmed in one run by \`${input}\` ${start === PLAIN ? "of a resource" : "in a component @long"}`,
            start: { ...start, all: { triggers: ["old"] } },
            async play(scene: Scene) {
                await replaceMachine(scene, "c2");
                await assertRebuilt(scene, editOf(scene), REFRESH);
            },
        })),
    ),
    {
        title: "is confirmed by the advised change of `triggers` even if the old node still runs",
        start: {
            ...PLAIN,
            ...atElasticIp("old"),
            beforeAdoption({ sim }) {
                sim.addLoadBalancer(ELASTIC_IP, ["w1"]);
            },
        },
        async play(scene) {
            scene.sim.addLoadBalancer(ELASTIC_IP, ["w2"]);
            assert.match(await scene.tryUp({}, REFRESH), /is alive[^]*change `triggers`/);
            const edit = atElasticIp("new");
            assert.equal(await scene.preview(edit), "");
            await scene.up(edit);
            assert.deepEqual([scene.usable, scene.erased], [["c1", "c2", "c3", "w2"], []]);
        },
    },
    {
        title: "is skipped in `cluster.controllers` by a targeted worker and by a join token",
        start: { ...COMPONENTS, balancer: "nlb" },
        remainingDrift: /^c2: /,
        async play(scene) {
            const assertNoLogin = await replaceMachine(scene, "c2");
            await scene.up({ pools: { pool: "w1 w2" } }, { targets: ["pool-n2"] });
            await scene.up({ pools: { pool: "w1 w2" }, token: {} });
            assert.deepEqual(scene.usable, ["c1", "c3", "w1", "w2"]);
            assertNoLogin();
        },
    },
    {
        title: "stops a controller's join, with advice that finishes it @long",
        start: COMPONENTS,
        async play(scene) {
            const assertNoLogin = await replaceMachine(scene, "c2");
            const edit = { cp: "c1 c2 c3 c4" };
            const error = await scene.tryUp(edit);
            assertNoLogin();
            await scene.up(edit, { ...REFRESH, ...advisedOverride(error) });
            assert.deepEqual(scene.usable, ["c1", "c2", "c3", "c4", "w1"]);
        },
    },
    {
        title: "is named when it stops the first controller's replacement, with advice that finishes it @long",
        start: COMPONENTS,
        async play(scene) {
            await replaceMachine(scene, "c2");
            const edit = { cp: "c4 c2 c3" };
            const error = await scene.preview(edit);
            assert.match(error, NAMES_CHANGED_KEY);
            await scene.up(edit, { ...REFRESH, ...advisedOverride(error) });
            assert.deepEqual(scene.usable, ["c2", "c3", "c4", "w1"]);
        },
    },
    {
        title: "is named when it stops the first controller's restart, with advice that finishes it",
        start: COMPONENTS,
        async play(scene) {
            await replaceMachine(scene, "c2");
            const edit = { plane: { restartTriggers: ["1"] } };
            const error = await scene.preview(edit);
            assert.match(error, NAMES_CHANGED_KEY);
            const [command = ""] = / +PULUMI_MKE_.* --refresh(?= --target \S+::cp-n2'?$)/m.exec(error) ?? [];
            await scene.up(edit, { ...REFRESH, ...advisedOverride(command), targets: ["cp-n2"] });
            await assertRebuilt(scene, edit, REFRESH);
        },
    },
    {
        title: "gets no login from the survey of a `bootstrap` that is added later",
        start: COMPONENTS,
        remainingDrift: /^c2: /,
        async play(scene) {
            const assertNoLogin = await replaceMachine(scene, "c2");
            await scene.up({ plane: { bootstrap: true, k0s: { version: K0S_VERSION } } });
            assertNoLogin();
        },
    },
    {
        title: "gets no login when the program drops the node",
        start: PLAIN,
        async play(scene) {
            const assertNoLogin = await replaceMachine(scene, "c2");
            await scene.up({ cp: "c1 c3" });
            assert.deepEqual(scene.sim.memberNames(), ["c1", "c3"]);
            assertNoLogin();
        },
    },
    {
        title: "is no obstacle to the retry of a killed replacement @long",
        start: { ...PLAIN, all: { triggers: ["old"] } },
        async play(scene) {
            await replaceMachine(scene, "c2");
            const edit = { per: { c2: { triggers: ["new"] } } };
            scene.on(atNth(1, ({ host, detail }) => host === "c2" && detail === "install-service", scene.kill));
            await scene.tryUp(edit);
            await assertRebuilt(scene, edit, {});
        },
    },
    {
        title: "is confirmed as advised if the machine of a failed join was reinstalled",
        start: PLAIN,
        async play(scene) {
            const edit = { pools: { pool: "w1 w2" } };
            scene.sim.getHost("w2").dropsPodTraffic = "inbound";
            assert.match(await scene.tryUp(edit), /cut off/);
            scene.sim.getHost("w2").dropsPodTraffic = undefined;
            const assertNoLogin = await replaceMachine(scene, "w2");
            const error = await scene.tryUp(edit);
            assert.match(error, /different SSH host key/);
            assertNoLogin();
            const options = { ...REFRESH, ...advisedOverride(error) };
            assert.equal(await scene.preview(edit, options), "");
            await scene.up(edit, options);
            assert.deepEqual(scene.usable, ["c1", "c2", "c3", "w1", "w2"]);
        },
    },
    {
        title: "needs no confirmation if the wiped machine has kept its key @long",
        start: PLAIN,
        async play(scene) {
            scene.sim.getHost("c2").replaceWithBlankMachine({ keepsHostKey: true });
            await scene.wait(300);
            await assertRebuilt(scene, {}, REFRESH);
        },
    },
    {
        title: "keeps a worker from its only controller, until that controller's `hostKey` names the key @long",
        start: { ...PLAIN, cp: "c1" },
        async play(scene) {
            scene.sim.getHost("c1").hostKey = newSshKey();
            const edit = { pools: { pool: "w1 w2" } };
            assert.match(await scene.tryUp(edit), /host key mismatch[^]*`connection\.hostKey`[^]*PULUMI_MKE_REMOVE/);
            await scene.up({ ...edit, ...pinOf(scene, "c1") });
            assert.deepEqual(scene.usable, ["c1", "w1", "w2"]);
        },
    },
]);
