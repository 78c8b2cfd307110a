// @sampled
import assert from "node:assert/strict";
import { ETCD_MAINTENANCE_PATH } from "../../../provider/stages/membership/etcd-maintenance";
import { isCordon, serviceActionOf } from "../../world/engine/events";
import type { Scene, SceneStart } from "../../world/engine/scene";
import { hostEntry, SimMke } from "../../world/sim/mke";
import { describeScenes } from "../../world/engine/describe-scenes";

const ONE: SceneStart = { cp: "c1", role: "controller+worker", pools: { pool: "w1" } };
const THREE: SceneStart = { ...ONE, cp: "c1 c2 c3" };
const GPU = { labels: { disk: "ssd", rack: "a" }, taints: ["gpu=yes:NoSchedule"] };
const withW2 = (inputs: object) => ({ pools: { pool: "w1 w2" }, per: { w2: inputs } });

async function installMke(scene: Scene, controllers: string): Promise<SimMke> {
    const addressOf = (name: string): string => scene.sim.getHost(name).address;
    const entries = controllers.split(" ").map((name) => hostEntry(addressOf(name)));
    const mke = new SimMke(scene.sim.cluster, [...entries, hostEntry(addressOf("w1"), "worker")]);
    await scene.wait(30);
    return mke;
}

interface Entry {
    readonly ssh: { readonly address: string };
    installFlags?: string[];
}

function entryOf(scene: Scene, hosts: unknown, name: string): Entry {
    return (hosts as Entry[]).find(({ ssh }) => ssh.address === scene.sim.getHost(name).address) ?? assert.fail();
}

function serviceFlags(scene: Scene, name: string): string[] {
    return (scene.sim.getHost(name).units.installed?.args ?? []).filter((flag) => /^--(labels|taints)=/.test(flag));
}

/** Makes the maintenance binary print `status` on each controller. */
function reportStatus(scene: Scene, status: string): void {
    for (const name of ["c1", "c2", "c3"]) scene.sim.getHost(name).files.write(ETCD_MAINTENANCE_PATH, status, 0o755);
}

const statusOf = (isRunning: boolean): string => JSON.stringify({ DefragInProgress: isRunning, members: {} });
const countStops = ({ sim }: Scene): number =>
    sim.events.filter((event) => /^(stop|restart|end)$/.test(serviceActionOf(event))).length;

describeScenes("MKE's own records and services", __filename, [
    {
        title: "a new node's entry has the labels and taints of its service, and follows their edits",
        start: ONE,
        async play(scene) {
            const mke = await installMke(scene, "c1");
            const startupTaints = ["new=yes:PreferNoSchedule"];
            await scene.up(withW2({ ...GPU, startupTaints }));
            assert.equal(serviceFlags(scene, "w2").length, 2);
            assert.deepEqual(entryOf(scene, mke.hosts, "w2").installFlags, serviceFlags(scene, "w2"));
            mke.edit((spec) => entryOf(scene, spec["hosts"], "w2").installFlags?.push("--theirs=1"));
            await scene.up(withW2({ labels: { disk: "hdd" }, taints: ["a=b:NoSchedule"], startupTaints }));
            assert.deepEqual(entryOf(scene, mke.hosts, "w2").installFlags, [
                "--labels=disk=hdd",
                serviceFlags(scene, "w2")[1],
                "--theirs=1",
            ]);
            await scene.up(withW2({ startupTaints }));
            assert.deepEqual(entryOf(scene, mke.hosts, "w2").installFlags, [
                "--taints=new=yes:PreferNoSchedule",
                "--theirs=1",
            ]);
        },
    },
    {
        title: "a revert restores the entry's labels after a killed edit",
        start: ONE,
        async play(scene) {
            const mke = await installMke(scene, "c1");
            await scene.up(withW2(GPU));
            scene.once(({ kind, detail }) => kind === "api-write" && detail.includes("mkeconfigs"), scene.kill);
            await scene.tryUp(withW2({ ...GPU, labels: { disk: "hdd", zone: "b" } }));
            assert.equal(entryOf(scene, mke.hosts, "w2").installFlags?.[0], "--labels=disk=hdd,zone=b");
            await scene.wait();
            await scene.up(withW2(GPU));
            assert.deepEqual(entryOf(scene, mke.hosts, "w2").installFlags, serviceFlags(scene, "w2"));
        },
    },
    {
        title: "a revert keeps a label in the entry that the service had before the program declared it",
        start: { ...ONE, installedWith: { w1: ["--labels=disk=ssd"] } },
        async play(scene) {
            const mke = await installMke(scene, "c1");
            mke.edit((spec) => (entryOf(scene, spec["hosts"], "w1").installFlags = ["--labels=disk=ssd"]));
            await scene.wait(30);
            await scene.up({ per: { w1: { labels: GPU.labels } } });
            await scene.up();
            assert.deepEqual(entryOf(scene, mke.hosts, "w1").installFlags, ["--labels=disk=ssd"]);
        },
    },
    {
        title: "Ctrl-C ends a drained controller's wait for a defragmentation",
        start: THREE,
        async play(scene) {
            (await installMke(scene, "c1 c2 c3")).upgradeTo("v4.2.3");
            scene.once(isCordon, () => {
                reportStatus(scene, statusOf(true));
                scene.sim.world.clock.after(100, scene.cancel);
            });
            assert.match(await scene.tryUp({ cp: "c1 c2 c4" }), /defragmentation on \S+: the run was cancelled/);
            assert.deepEqual([scene.erased, scene.usable.includes("c3")], [[], true]);
        },
    },
    {
        title: "an entry that an earlier release wrote causes no diff, and is completed by the node's next update",
        start: ONE,
        async play(scene) {
            const mke = await installMke(scene, "c1");
            await scene.up(withW2(GPU));
            mke.edit((spec) => delete entryOf(scene, spec["hosts"], "w2").installFlags);
            await scene.refresh();
            await scene.up(withW2(GPU));
            assert.equal(entryOf(scene, mke.hosts, "w2").installFlags, undefined);
            await scene.up(withW2({ ...GPU, restartTriggers: ["1"] }));
            assert.deepEqual(entryOf(scene, mke.hosts, "w2").installFlags, serviceFlags(scene, "w2"));
        },
    },
    {
        title: "an adopted node's entry gets no label that its service lacks",
        start: { ...ONE, per: { w1: { labels: GPU.labels } } },
        async play(scene) {
            const mke = await installMke(scene, "c1");
            await scene.up({ per: { w1: { labels: GPU.labels, restartTriggers: ["1"] } } });
            assert.equal(entryOf(scene, mke.hosts, "w1").installFlags, undefined);
        },
    },
    ...Object.entries({
        removal: { cp: "c1 c2 c4" },
        restart: { plane: { restartTriggers: ["1"] } },
        reboot: { plane: { maintenance: { id: "1", reboot: "always" } } },
    } as const).map(([name, changes]) => ({
        title: `a controller's ${name} waits for a running defragmentation`,
        start: THREE,
        async play(scene: Scene) {
            (await installMke(scene, "c1 c2 c3")).upgradeTo("v4.2.3");
            reportStatus(scene, statusOf(true));
            const stops = countStops(scene);
            assert.match(await scene.tryUp(changes), /waiting for MKE's defragmentation/);
            assert.deepEqual([countStops(scene), scene.erased], [stops, []]);
            scene.sim.world.clock.after(120, () => reportStatus(scene, statusOf(false)));
            await scene.up(changes);
            assert.match(scene.log.join("\n"), /waiting for MKE's defragmentation … finished/);
        },
    })),
    {
        title: "a maintenance binary is not run before MKE 4.2.2, and an unknown status only warns",
        start: THREE,
        async play(scene) {
            const mke = await installMke(scene, "c1 c2 c3");
            reportStatus(scene, "unknown");
            await scene.up({ plane: { restartTriggers: ["1"] } });
            assert.doesNotMatch(scene.warnings, /defragmenting/);
            mke.upgradeTo("v4.2.2");
            await scene.up({ plane: { restartTriggers: ["2"] } });
            assert.match(scene.warnings, /could not check whether MKE is defragmenting/);
        },
    },
]);
