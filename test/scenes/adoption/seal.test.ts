import assert from "node:assert/strict";
import { describeScenes, type SceneCase } from "../../world/engine/describe-scenes";
import { deleteEtcdData } from "../../world/engine/manual-changes";
import type { Scene } from "../../world/engine/scene";
import type { Unit } from "../../world/sim/model/units";

const TOKEN_FILE = "/etc/k0s/k0stoken";
const UNSEALED = /cp-n1: warning: its service has no --token-file/;
const TOKEN = "H4sI".repeat(60);
const LOCK_EXPIRY = 960;
const start = { cp: "c1 c2 c3" };
const LABELLED = { all: { labels: { tier: "a" } } };

function unitOf({ sim }: Scene): Unit {
    return sim.getHost("c1").units.installed ?? assert.fail("c1 has no service");
}

function editArgs(scene: Scene, edit: (args: readonly string[]) => string[]): void {
    unitOf(scene).writeFile(edit(unitOf(scene).args));
    unitOf(scene).reload();
}

/** As k0sctl's upgrade does. */
function removeFlag(scene: Scene): void {
    editArgs(scene, (args) => args.filter((arg) => !arg.startsWith("--token-file")));
}

async function clustersAfterDataLoss(scene: Scene): Promise<number> {
    deleteEtcdData(scene.sim.getHost("c1"));
    unitOf(scene).start();
    await scene.wait(60);
    return scene.sim.world.clusters.length;
}

async function assertRestarts(scene: Scene): Promise<void> {
    unitOf(scene).stop();
    unitOf(scene).start();
    await scene.wait(90);
    assert.deepEqual([unitOf(scene).restarts, scene.usable], [0, ["c1", "c2", "c3"]]);
}

function withOtherSource(source: string, beforeAdoption: (scene: Scene) => void): SceneCase {
    return {
        title: `is left as it is with a token in ${source}, and still starts`,
        start: { ...start, beforeAdoption },
        async play(scene) {
            assert.doesNotMatch(scene.warnings, UNSEALED);
            await scene.up(LABELLED);
            assert.equal(unitOf(scene).flag("token-file"), undefined);
            await assertRestarts(scene);
        },
    };
}

describeScenes("another tool's first controller", __filename, [
    {
        title: "is sealed by its adoption, still starts, and creates no cluster without its etcd data",
        start,
        async play(scene) {
            assert.doesNotMatch(scene.warnings, UNSEALED);
            assert.ok(!unitOf(scene).daemon?.config.tokenFile, "k0s was restarted");
            assert.equal(await scene.refresh({ expectNoChanges: true }), "");
            await assertRestarts(scene);
            assert.equal(await clustersAfterDataLoss(scene), 1);
            assert.match(unitOf(scene).journal.join("\n"), /failed to decode the join token/);
        },
    },
    {
        title: "is sealed only by an update after another voter has joined",
        start: { cp: "c1" },
        async play(scene) {
            assert.match(scene.warnings, UNSEALED);
            assert.equal(unitOf(scene).flag("token-file"), undefined);
            await scene.up({ cp: "c1 c2 c3" });
            await scene.up({ cp: "c1 c2 c3", ...LABELLED });
            assert.equal(unitOf(scene).flag("token-file"), TOKEN_FILE);
        },
    },
    {
        title: "causes a warning but no update once the flag is gone, until the next update seals it without a restart",
        start,
        async play(scene) {
            removeFlag(scene);
            const { daemon } = unitOf(scene);
            assert.equal(await scene.refresh({ expectNoChanges: true }), "");
            assert.match(scene.warnings, UNSEALED);
            await scene.up();
            assert.deepEqual(scene.outcomes, []);
            await scene.up(LABELLED);
            assert.equal(unitOf(scene).daemon, daemon);
            await scene.refresh();
            assert.doesNotMatch(scene.warnings, UNSEALED);
            assert.equal(await clustersAfterDataLoss(scene), 1);
        },
    },
    {
        title: "is sealed by the next update if a run was killed before systemd loaded the flag",
        start,
        async play(scene) {
            removeFlag(scene);
            const restore = scene.sim.world.requests.intercept(({ type, host }) => {
                if (type !== "ssh" || host !== "c1" || !unitOf(scene).command.includes(TOKEN_FILE)) return undefined;
                scene.kill();
                return "dropped";
            });
            await scene.tryUp(LABELLED);
            restore();
            assert.equal(unitOf(scene).flag("token-file"), undefined);
            await scene.wait(LOCK_EXPIRY);
            await scene.up(LABELLED);
            assert.equal(await clustersAfterDataLoss(scene), 1);
        },
    },
    ...["an update", "the printed command"].map((remedy): SceneCase => ({
        title: `causes a warning while systemd has not loaded an administrator's flag, until ${remedy} loads it`,
        start,
        async play(scene) {
            removeFlag(scene);
            const args = [...unitOf(scene).args, "--token-file=/etc/k0s/own"];
            scene.sim.getHost("c1").files.write("/etc/k0s/own", "# placeholder", 0o600);
            unitOf(scene).writeFile(args);
            assert.equal(await scene.refresh({ expectNoChanges: true }), "");
            assert.match(
                scene.warnings,
                /systemd has not loaded its service's --token-file[^]*`systemctl daemon-reload`/,
            );
            if (remedy === "an update") await scene.up(LABELLED);
            else unitOf(scene).reload();
            await scene.refresh();
            assert.doesNotMatch(scene.warnings, /--token-file/);
            assert.deepEqual([unitOf(scene).args, await clustersAfterDataLoss(scene)], [args, 1]);
        },
    })),
    {
        title: "is sealed by an update of its flags, which a revert undoes @long",
        start,
        async play(scene) {
            removeFlag(scene);
            await scene.up({ plane: { installFlags: ["--debug=true"] } });
            assert.deepEqual(
                [unitOf(scene).flag("debug"), unitOf(scene).daemon?.config.tokenFile],
                ["true", TOKEN_FILE],
            );
            await scene.up();
            assert.deepEqual([unitOf(scene).flag("debug"), unitOf(scene).flag("token-file")], [undefined, TOKEN_FILE]);
        },
    },
    ...["", "an administrator's token"].map((content): SceneCase => ({
        title: `${content === "" ? "fills an empty" : "keeps an administrator's"} token file, and creates no cluster with it @long`,
        start: { ...start, beforeAdoption: ({ sim }) => sim.getHost("c1").files.write(TOKEN_FILE, content, 0o600) },
        async play(scene) {
            assert.match(scene.sim.getHost("c1").files.text(TOKEN_FILE) ?? "", content === "" ? /^# / : /^an admin/);
            assert.equal(await clustersAfterDataLoss(scene), 1);
        },
    })),
    {
        title: "is adopted with a warning if its command cannot be edited safely",
        start: { ...start, installedWith: { c1: ["-v"] } },
        async play(scene) {
            assert.match(scene.warnings, /no --token-file[^]*is not in the format that `k0s install` writes/);
            assert.equal(unitOf(scene).flag("token-file"), undefined);
            await assertRestarts(scene);
        },
    },
    withOtherSource("an argument", (scene) => editArgs(scene, (args) => [...args, TOKEN])),
    withOtherSource("K0S_TOKEN", (scene) => {
        const { host, file } = unitOf(scene);
        host.files.write(`${file}.d/env.conf`, `[Service]\nEnvironment="K0S_TOKEN=${TOKEN}"\n`, 0o600);
    }),
]);
