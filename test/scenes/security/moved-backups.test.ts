import assert from "node:assert/strict";
import { sha256Hex } from "../../../provider/basics/hash";
import { PRESERVE_DIRECTORY } from "../../../provider/model/machine/directory-entries";
import { BACKUP_DIRECTORY } from "../../../provider/stages/membership/backup-archive";
import { describeScenes } from "../../world/engine/describe-scenes";
import type { Scene } from "../../world/engine/scene";
import { shareDirectory } from "../../world/sim/model/shared-directory";
import { TIMED_GLITCHES } from "../../world/soak/glitches/glitches";

const START = { cp: "c1 c2 c3", role: "controller" } as const;
const UPGRADE = "20200101T000000Z-c1-before-upgrade.tar.gz";
const BUNDLE = `bundles/${sha256Hex("images")}.tar`;
const CONTENTS: Readonly<Record<string, string>> = { [UPGRADE]: "archive", [BUNDLE]: "images" };

function plant(scene: Scene, name: string, contents = CONTENTS): void {
    for (const [file, content] of Object.entries(contents))
        scene.sim.getHost(name).files.write(`${BACKUP_DIRECTORY}/${file}`, content, 0o600);
}

function backupsOn(scene: Scene, ...names: readonly string[]): string[] {
    return names
        .flatMap((name) => scene.sim.getHost(name).files.inventory())
        .filter((line) => line.startsWith(`${BACKUP_DIRECTORY}/`) && !line.endsWith("/"))
        .map((line) => line.slice(BACKUP_DIRECTORY.length + 1).replace(/ .*/, ""));
}

function assertHasPlanted(scene: Scene, name: string): void {
    for (const [file, content] of Object.entries(CONTENTS))
        assert.equal(scene.sim.getHost(name).files.text(`${BACKUP_DIRECTORY}/${file}`), content, file);
}

describeScenes("the backups of an erased controller", __filename, [
    {
        title: "move once, with their bundles, to a controller that outlasts the run",
        start: START,
        async play(scene) {
            plant(scene, "c1", { ...CONTENTS, ".outgoing-7": "archive", "notes.txt": "mine" });
            await scene.up({ cp: "c4 c5 c6" });
            assert.deepEqual(backupsOn(scene, "c1", "c2", "c3"), ["notes.txt"]);
            const uploads = scene.sim.events.filter(
                ({ detail, values }) => detail === "upload-finish" && values?.["FILE"]?.endsWith(UPGRADE),
            );
            assert.equal(uploads.length, 1);
            assertHasPlanted(scene, uploads[0]?.host ?? "");
            const first = /-(c\d-before-add\.tar\.gz)/.exec(scene.log.join("\n"))?.[1] ?? assert.fail();
            assert.ok(backupsOn(scene, "c4", "c5", "c6").some((name) => name.endsWith(first)));
        },
    },
    {
        title: "go to the next controller if space is short, and stay with a warning if no copy succeeds",
        start: START,
        async play(scene) {
            const { sim } = scene;
            const all = { backup: { skip: true } };
            await scene.up({ all });
            plant(scene, "c3");
            for (const path of ["/var/lib/pulumi-mke", BACKUP_DIRECTORY]) sim.getHost("c1").volumes.set(path, 500);
            await scene.up({ all, cp: "c1 c2" });
            assert.deepEqual(backupsOn(scene, "c1", "c3"), []);
            assertHasPlanted(scene, "c2");

            sim.getHost("c1").volumes.clear();
            sim.getHost("c1").failingScripts.set("upload-finish", "sha256 of the upload differs");
            await scene.up({ all, cp: "c1" });
            assert.deepEqual(scene.erased, ["c3", "c2"]);
            assertHasPlanted(scene, "c2");
            assert.match(scene.warnings, /backups with the cluster's keys stay in [^]*cannot verify the file/);
        },
    },
    {
        title: "include the directory that a restore has preserved, which moves whole to one controller",
        start: START,
        async play(scene) {
            const { sim } = scene;
            const fenced = ["member/snap/db", "pki/ca.key"].map((file) => `20200101T000000Z-etcd-aB3dE5/${file}`);
            const paths = [...fenced, "20200101T000000Z-aB3dE5/audit.log"].map(
                (file) => `${PRESERVE_DIRECTORY}/${file}`,
            );
            for (const path of paths) sim.getHost("c3").files.write(path, "data", 0o600);
            // The second file cannot be copied to c1.
            sim.getHost("c1").files.write(paths[1] ?? "", "another", 0o600);
            await scene.up({ cp: "c1 c2" });
            const pathsOn = (name: string) => paths.filter((path) => sim.getHost(name).files.text(path) === "data");
            assert.deepEqual([pathsOn("c2"), pathsOn("c3")], [paths.slice(0, 2), paths.slice(2)]);
        },
    },
    {
        title: "never overwrite another file of the same name @long",
        start: START,
        async play(scene) {
            plant(scene, "c3");
            for (const name of ["c1", "c2"]) plant(scene, name, { [UPGRADE]: "another" });
            await scene.up({ cp: "c1 c2" });
            assert.deepEqual(backupsOn(scene, "c3"), [UPGRADE]);
            assert.equal(scene.sim.getHost("c1").files.text(`${BACKUP_DIRECTORY}/${UPGRADE}`), "another");
        },
    },
    {
        title: "move in the retry of a run that was killed between a copy and the deletion of its original @long",
        start: START,
        async play(scene) {
            plant(scene, "c3");
            scene.once(
                ({ detail, values }) => detail === "upload-finish" && /backups/.test(values?.["FILE"] ?? ""),
                scene.kill,
            );
            await scene.tryUp({ cp: "c1 c2" });
            assert.notDeepEqual(backupsOn(scene, "c3"), []);
            await scene.up({ cp: "c1 c2" });
            assert.deepEqual(backupsOn(scene, "c3"), []);
            assertHasPlanted(scene, "c1");
        },
    },
    {
        title: "are not deleted on the evidence of a copy that this run has not written",
        start: START,
        async play(scene) {
            for (const name of ["c1", "c2", "c3"]) plant(scene, name);
            for (const name of ["c1", "c2"])
                scene.sim.getHost(name).failingScripts.set("upload-finish", "sync: Input/output error");
            await scene.up({ cp: "c1 c2" });
            assertHasPlanted(scene, "c3");
            assert.match(scene.warnings, /backups with the cluster's keys stay in /);
        },
    },
    ...[
        { script: "list-files", names: ["c3"] },
        { script: "probe", names: ["c1", "c2"] },
    ].map(({ script, names }) => ({
        title: `are not left behind because SSH fails on ${names.join(" and ")} for over a minute`,
        start: START,
        async play(scene: Scene) {
            const { sim } = scene;
            plant(scene, "c3");
            let isMoving = false;
            const stop = sim.world.requests.intercept(({ what }) => {
                if (!isMoving || what !== script) return undefined;
                stop();
                for (const name of names) TIMED_GLITCHES["ssh-down"]?.start(scene, sim.getHost(name), 70);
                return "dropped";
            });
            const onOutput = (text: string): void => void (isMoving ||= text.includes("moving backups"));
            await scene.up({ cp: "c1 c2" }, { onOutput, env: { PULUMI_MKE_LOG: "debug" } });
            assert.match(scene.log.join("\n"), /moving backups … failed/);
            assert.deepEqual([backupsOn(scene, "c3"), backupsOn(scene, "c1", "c2").includes(UPGRADE)], [[], true]);
        },
    })),
    ...Object.entries({
        "an NFS export that all controllers mount": { names: ["c1", "c2", "c3", "c4"], isNetworkMount: true },
        "an NFS export that no other controller mounts": { names: ["c3"], isNetworkMount: true },
        "shared storage that looks like a local disk": { names: ["c1", "c2", "c3", "c4"], isNetworkMount: false },
    }).map(([storage, { names, isNetworkMount }]) => ({
        title: `stay on ${storage}`,
        start: START,
        async play(scene: Scene) {
            const hosts = names.map((name) => scene.sim.getHost(name));
            const files = shareDirectory(hosts, BACKUP_DIRECTORY, isNetworkMount);
            plant(scene, "c3");
            await scene.up({ cp: "c1 c2 c3=c4" });
            assert.deepEqual(scene.erased, ["c3"]);
            assertHasPlanted(scene, "c3");
            assert.ok(!files.list(BACKUP_DIRECTORY).some((name) => name.startsWith(".")));
            assert.doesNotMatch(`${scene.warnings}${scene.log.join("\n")}`, /keys stay|moved \d+ backup/);
        },
    })),
    {
        title: "stay with a warning if that controller exports them to the others",
        start: START,
        async play(scene) {
            const hosts = ["c1", "c2", "c3"].map((name) => scene.sim.getHost(name));
            shareDirectory(hosts, BACKUP_DIRECTORY, true);
            scene.sim.getHost("c3").networkMounts.pop();
            plant(scene, "c3");
            await scene.up({ cp: "c1 c2" });
            assertHasPlanted(scene, "c3");
            assert.match(scene.warnings, /keys stay in [^]*mounts \S+ from this host/);
        },
    },
    {
        title: "end on the last controller of a destroyed cluster, beside its last backup",
        start: { ...START, plane: { onDestroy: "reset" } },
        async play(scene) {
            plant(scene, "c2");
            assert.equal(await scene.destroy(), "");
            const last = scene.erased.at(-1) ?? "";
            assert.deepEqual(backupsOn(scene, ...scene.erased.slice(0, -1)), []);
            assertHasPlanted(scene, last);
            assert.ok(backupsOn(scene, last).some((name) => name.endsWith(`-${last}-before-remove.tar.gz`)));
        },
    },
]);
