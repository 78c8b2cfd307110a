import assert from "node:assert/strict";
import { atNth, serviceActionOf } from "../../../world/engine/events";
import type { Scene } from "../../../world/engine/scene";
import { controllersOf, holdersOf, withSpec } from "../../../world/engine/settings";
import type { SimEvent, Simulation } from "../../../world/sim";
import { Manifests } from "../../../world/sim/k0s/manifests";
import { installK0sBinary } from "../../../world/sim/model/k0s-binary";
import { type KubeObject, RESOURCES } from "../../../world/sim/model/store";
import { helmChart, patchCoreDns, withCharts } from "../../../world/support/k0s-config";
import { describeScenes } from "../../../world/engine/describe-scenes";
import { keyFileWith } from "../../../world/support/key-file";

const THREE = { cp: "c1 c2 c3", role: "controller", pools: { pool: "w1" } } as const;
const ONE = { ...THREE, cp: "c1" };
const DB = withCharts(helmChart("db"));
const MISSING_DB = withCharts(helmChart("db", "broken"));
const BAD_DNS = patchCoreDns("Deployment", "broken");
const TYPO = { controllerManager: { extraArgs: { "no-such-flag": "1" } } };
const DYNAMIC = { installFlags: ["--enable-dynamic-config"] };
const LOCK_EXPIRY = 960;
const KEPT = /db\/db stays installed.*`helm -n db uninstall db`/;

const isStart = (event: SimEvent) => /^(re)?start$/.test(serviceActionOf(event));

/** The last controller leads, and `helm install` has created the release `db`. */
async function deploy(scene: Scene) {
    const { cluster } = scene.sim;
    cluster.leader.holder = controllersOf(scene).at(-1);
    const { helm, charts, configs } = new Manifests(cluster);
    helm.install("db");
    await scene.wait(5);
    return { helm, charts, configs, listCharts: () => cluster.store.list(charts).map(({ metadata }) => metadata.name) };
}

/** Installs this k0s before the cluster starts, and returns the address of its only controller. */
const withK0s = (version: string) => (sim: Simulation) => {
    for (const name of ["c1", "w1"]) installK0sBinary(sim.getHost(name).files, version);
    return sim.getHost("c1").address;
};

async function passLeadershipAround(scene: Scene): Promise<void> {
    for (const controller of [...controllersOf(scene), ...controllersOf(scene)]) {
        scene.sim.cluster.leader.holder = controller;
        await scene.wait(20);
    }
}

describeScenes("undoing an edit of k0s's settings", __filename, [
    ...[
        { cause: "a missing chart", spec: MISSING_DB, start: THREE },
        { cause: "a setting that breaks DNS", spec: { ...DB, ...BAD_DNS }, start: ONE },
        { cause: "a failing controller manager", spec: { ...DB, ...TYPO }, start: ONE },
        { cause: "a missing chart in the ClusterConfig object", spec: MISSING_DB, start: ONE, plane: DYNAMIC },
    ].map(({ cause, spec, start, plane }) => ({
        title: `a release survives the rollback and the revert of a takeover with ${cause}`,
        start,
        async play(scene: Scene) {
            const { helm, listCharts } = await deploy(scene);
            await scene.up(withSpec({}, plane));
            assert.match(await scene.tryUp(withSpec(spec, plane)), /works again.*\n.*db\/db stays|k0s runs with them/);
            assert.match(scene.warnings, /takes over the existing Helm release db\/db/);
            assert.deepEqual(holdersOf(scene, "example/db"), []);
            await scene.up(withSpec({}, plane));
            await passLeadershipAround(scene);
            assert.deepEqual([helm.uninstalled, listCharts()], [[], []]);
        },
    })),
    ...[3, 5].map((count) => ({
        title: `a release survives the revert of a takeover that was killed at its restart number ${count}`,
        start: THREE,
        async play(scene: Scene) {
            const { helm } = await deploy(scene);
            scene.on(atNth(count, isStart, scene.kill));
            await scene.tryUp(withSpec(MISSING_DB));
            await scene.wait(LOCK_EXPIRY);
            await passLeadershipAround(scene);
            await scene.tryUp();
            await passLeadershipAround(scene);
            await scene.refresh();
            await scene.up();
            await passLeadershipAround(scene);
            // c1's update is deferred until the killed controller has finished its restart.
            await scene.up();
            await passLeadershipAround(scene);
            assert.deepEqual([helm.uninstalled, holdersOf(scene, "example/db")], [[], []]);
        },
    })),
    {
        title: "a release survives the revert of a takeover that was killed just before Pulumi saved it",
        start: ONE,
        async play(scene) {
            const { helm } = await deploy(scene);
            scene.once(({ detail }) => /^PATCH .*k0s-addon-chart-db/.test(detail), scene.kill);
            await scene.tryUp(withSpec(DB));
            await scene.wait(LOCK_EXPIRY);
            await scene.refresh();
            await scene.up();
            assert.deepEqual([helm.uninstalled, holdersOf(scene, "example/db")], [[], []]);
        },
    },
    {
        title: "a release survives the revert of a takeover that took effect despite Ctrl-C",
        start: ONE,
        async play(scene) {
            const { helm } = await deploy(scene);
            scene.once(isStart, scene.cancel);
            await scene.tryUp(withSpec(DB));
            await scene.up();
            assert.deepEqual([helm.uninstalled, holdersOf(scene, "example/db")], [[], []]);
        },
    },
    ...["deployed", "failed"].map((status) => ({
        title: `a takeover of a ${status} release is refused before k0s 1.35.2, and a new chart is installed`,
        start: { ...ONE, balancer: withK0s("v1.35.1+k0s.1") },
        async play(scene: Scene) {
            const { helm, listCharts } = await deploy(scene);
            helm.install("db", { status });
            assert.match(await scene.tryUp(withSpec(DB)), /takes over a release only from v1\.35\.2/);
            assert.deepEqual([holdersOf(scene, "example/db"), listCharts()], [[], []]);
            await scene.up(withSpec(withCharts(helmChart("web"))));
            assert.deepEqual([helm.uninstalled, helm.history("web").length], [[], 1]);
        },
    })),
    {
        title: "a corrected takeover upgrades the release, which stays after a revert until it is uninstalled as advised",
        start: THREE,
        async play(scene) {
            const { helm, listCharts } = await deploy(scene);
            await scene.tryUp(withSpec(MISSING_DB));
            await scene.up(withSpec(DB));
            assert.deepEqual([helm.uninstalled, helm.history("db").length], [[], 2]);
            // Helm keeps ten revisions, so the history may no longer show that the release is older than its chart.
            scene.sim.cluster.store.delete(RESOURCES.secrets, "sh.helm.release.v1.db.v1", "db");
            await scene.up();
            assert.match(scene.warnings, KEPT);
            await passLeadershipAround(scene);
            assert.deepEqual([helm.uninstalled, listCharts(), holdersOf(scene, "example/db")], [[], [], []]);
            helm.uninstall("db");
            await passLeadershipAround(scene);
            assert.deepEqual(helm.history("db"), []);
        },
    },
    ...[{}, DYNAMIC].map((plane) => ({
        title: `dropping two charts from ${plane === DYNAMIC ? "the ClusterConfig object" : "k0s.yaml"} uninstalls only the release that the program installed`,
        start: ONE,
        async play(scene: Scene) {
            const { helm, listCharts } = await deploy(scene);
            await scene.up(withSpec({}, plane));
            await scene.up(withSpec(withCharts(helmChart("db"), helmChart("web")), plane));
            await scene.up(withSpec({}, plane));
            await scene.wait(20);
            assert.match(scene.warnings, KEPT);
            assert.doesNotMatch(scene.warnings, /web\/web stays/);
            assert.deepEqual([helm.uninstalled, listCharts()], [["web"], []]);
        },
    })),
    {
        title: "a release that the program installed is uninstalled although its chart reached the controllers in two runs",
        start: THREE,
        async play(scene) {
            const { helm } = await deploy(scene);
            const web = withSpec(withCharts(helmChart("web")));
            await scene.up({ per: { c3: web.plane } });
            await scene.up(web);
            await scene.up();
            assert.deepEqual(helm.uninstalled, ["web"]);
        },
    },
    {
        title: "a release that is older than its chart stays although nothing has recorded the takeover",
        start: ONE,
        async play(scene) {
            const { helm, charts } = await deploy(scene);
            await scene.up(withSpec(DB));
            // As 0.16.0 has left it.
            const unprotect = ({ metadata }: KubeObject): void => {
                const kept = Object.entries(metadata.annotations ?? {}).filter(([key]) => key.startsWith("k0s."));
                const finalizers = ["helm.k0sproject.io/uninstall-helm-release"];
                Object.assign(metadata, { annotations: Object.fromEntries(kept), ownerReferences: [], finalizers });
            };
            scene.sim.cluster.store.update(charts, "k0s-addon-chart-db", unprotect, "kube-system");
            await scene.up();
            assert.match(scene.warnings, KEPT);
            assert.deepEqual(helm.uninstalled, []);
        },
    },
    {
        title: "a chart is installed afresh if its release was uninstalled after a failed takeover",
        start: ONE,
        async play(scene) {
            const { helm } = await deploy(scene);
            await scene.tryUp(withSpec(MISSING_DB));
            helm.uninstall("db");
            await scene.up(withSpec(DB));
            assert.equal(helm.history("db").length, 1);
        },
    },
    {
        title: "a rollback uninstalls a release of its own run, but not one of a killed run",
        start: ONE,
        async play(scene) {
            const { helm } = await deploy(scene);
            const edit = withSpec({ ...withCharts(helmChart("web")), ...BAD_DNS });
            await scene.tryUp(edit);
            assert.deepEqual(helm.uninstalled.splice(0), ["web"]);
            scene.once(isStart, scene.kill);
            await scene.tryUp(edit);
            await scene.wait(LOCK_EXPIRY);
            assert.match(await scene.tryUp(edit), /web\/web stays/);
            assert.deepEqual(helm.uninstalled, []);
        },
    },
    {
        title: "a takeover is refused while the release's last upgrade has failed, because k0s would reinstall it",
        start: ONE,
        async play(scene) {
            const { helm } = await deploy(scene);
            helm.install("db", { status: "failed" });
            assert.match(await scene.tryUp(withSpec(DB)), /would UNINSTALL[^]*helm -n db rollback db/);
            helm.install("db");
            await scene.up(withSpec(DB));
            assert.deepEqual(helm.uninstalled, []);
        },
    },
    {
        title: "a release survives changes of the leader while only a new controller has its chart",
        start: ONE,
        async play(scene) {
            const { helm } = await deploy(scene);
            await scene.up({ cp: "c1 c2", per: { c2: withSpec(DB).plane } });
            await passLeadershipAround(scene);
            assert.deepEqual(helm.uninstalled, []);
        },
    },
    {
        title: "disabling dynamic configuration keeps a release that only the ClusterConfig object lists",
        start: ONE,
        async play(scene) {
            const { helm, configs } = await deploy(scene);
            await scene.up(withSpec({}, DYNAMIC));
            const charts = withCharts(helmChart("web"));
            scene.sim.cluster.store.update(
                configs,
                "k0s",
                ({ spec = {} }) => Object.assign(spec, charts),
                "kube-system",
            );
            await scene.wait(20);
            await scene.up();
            assert.match(scene.warnings, /web\/web stays/);
            assert.deepEqual(helm.uninstalled, []);
        },
    },
    {
        title: "a controller's own rollback keeps the encryption with which its API server has run",
        start: ONE,
        async play(scene) {
            const api = { extraArgs: { "encryption-provider-config": "/etc/k0s/key.yaml" } };
            const files = { "/etc/k0s/key.yaml": { content: keyFileWith("identity"), mode: "0644" } };
            for (const outcome of [/encryption-provider-config stays/, /were restored/]) {
                assert.match(await scene.tryUp(withSpec({ api, ...TYPO }, { files })), outcome);
                assert.deepEqual([holdersOf(scene, "key.yaml"), holdersOf(scene, "no-such")], [["c1"], []]);
            }
            await scene.tryUp();
            assert.deepEqual(holdersOf(scene, "key.yaml"), ["c1"]);
            await scene.up(withSpec({ api }, { files }));
        },
    },
]);
