import assert from "node:assert/strict";
import { BACKUP_DIRECTORY } from "../../../provider/stages/membership/backup-archive";
import { describeScenes } from "../../world/engine/describe-scenes";
import type { Scene, SceneStart } from "../../world/engine/scene";
import { hostEntry, SimMke } from "../../world/sim/mke";

const START: SceneStart = { plain: true, cp: "c1 c2 c3", role: "controller+worker" };
const COPIES = `${BACKUP_DIRECTORY}/mke`;
const SCHEDULE = { enabled: true, path: "/backups" };

async function installMke(scene: Scene, schedule: object = SCHEDULE): Promise<SimMke> {
    const entries = ["c1", "c2", "c3"].map((name) => hostEntry(scene.sim.getHost(name).address));
    const mke = new SimMke(scene.sim.cluster, entries);
    mke.edit((spec) => (spec["backup"] = { schedule }));
    await scene.wait(30);
    return mke;
}

/** Writes them in order, so the last is the newest. Each one's content is `<host> <name>`. */
function writeArchives(scene: Scene, host: string, names: readonly string[]): void {
    for (const name of names) scene.sim.getHost(host).files.write(`/backups/${name}`, `${host} ${name}`);
}

function copiesOn(scene: Scene, ...hosts: readonly string[]): (string | undefined)[] {
    return hosts
        .map((host) => scene.sim.getHost(host).files)
        .flatMap((files) => files.list(COPIES).map((name) => files.text(`${COPIES}/${name}`)))
        .toSorted();
}

describeScenes("MKE's scheduled backups", __filename, [
    {
        title: "survive the replacement of every controller, also if different archives have one name",
        start: START,
        async play(scene) {
            await installMke(scene);
            for (const host of ["c1", "c2", "c3"])
                writeArchives(scene, host, ["a.tar", "a.tar.log", "b.tar.tmp", "notes.txt"]);
            await scene.up({ cp: "c4 c5 c6" });
            assert.deepEqual(copiesOn(scene, "c4", "c5", "c6"), ["c1 a.tar", "c2 a.tar", "c3 a.tar"]);
            assert.equal(scene.sim.getHost("c1").files.text("/backups/a.tar"), "c1 a.tar");
            assert.doesNotMatch(scene.warnings, /scheduled backups/);
        },
    },
    {
        title: "are copied whatever characters their paths have",
        start: START,
        async play(scene) {
            await installMke(scene);
            const names = ["2027-01-05T02:00:00Z.tar.gz", "it's $new.tar", "März.tar"];
            writeArchives(scene, "c3", names);
            await scene.up({ cp: "c1 c2" });
            assert.deepEqual(copiesOn(scene, "c1"), names.map((name) => `c3 ${name}`).toSorted());
        },
    },
    {
        title: "are limited to the newest ten, which move on when their controller is erased",
        start: START,
        async play(scene) {
            const mke = await installMke(scene);
            const names = "l k j i h g f e d c b a".split(" ").map((letter) => `${letter}.tar.gz`);
            writeArchives(scene, "c3", names);
            await scene.up({ cp: "c1 c2" });
            const newest = (count: number): string[] => names.slice(-count).map((name) => `c3 ${name}`);
            assert.deepEqual(copiesOn(scene, "c1", "c2"), newest(10).toSorted());
            const [heir, other] = copiesOn(scene, "c1").length > 0 ? (["c1", "c2"] as const) : (["c2", "c1"] as const);

            // Each write advances a simulated disk's clock.
            writeArchives(scene, heir, Array(200).fill("z.tar"));
            mke.edit((spec) => (spec["backup"] = { schedule: { ...SCHEDULE, enabled: false } }));
            await scene.wait(30);
            await scene.up({ cp: other });
            assert.deepEqual(copiesOn(scene, other), [`${heir} z.tar`, ...newest(9)].toSorted());
            assert.deepEqual(copiesOn(scene, heir), []);
        },
    },
    {
        title: "are not copied from a network mount, and cause a warning if the copy fails",
        start: START,
        async play(scene) {
            await installMke(scene);
            for (const host of ["c2", "c3"]) writeArchives(scene, host, ["a.tar"]);
            scene.sim.getHost("c3").networkMounts.push("/backups");
            await scene.up({ cp: "c1 c2" });
            assert.deepEqual(copiesOn(scene, "c1", "c2"), []);
            assert.doesNotMatch(scene.warnings, /scheduled backups/);

            scene.sim.getHost("c1").volumes.set(BACKUP_DIRECTORY, 500);
            await scene.up({ cp: "c1" });
            assert.match(scene.warnings, /scheduled backups on \S+ are LOST[^]*\/backups\/a\.tar[^]*has only 500/);
            assert.equal(scene.sim.getHost("c2").files.text("/backups/a.tar"), "c2 a.tar");
        },
    },
    {
        title: "cause a warning in the preview until their schedule has a path",
        start: START,
        async play(scene) {
            const mke = await installMke(scene, { enabled: true });
            assert.equal(await scene.preview({ cp: "c4 c5 c6" }), "");
            assert.equal(scene.warnings.match(/scheduled backups on \S+ are LOST/g)?.length, 3);
            assert.match(scene.warnings, /spec\.backup\.schedule\.path/);
            for (const schedule of [{ enabled: false }, SCHEDULE]) {
                mke.edit((spec) => (spec["backup"] = { schedule }));
                await scene.wait(30);
                assert.equal(await scene.preview({ cp: "c4 c5 c6" }), "");
                assert.doesNotMatch(scene.warnings, /scheduled backups/);
            }
        },
    },
]);
