import assert from "node:assert/strict";
import { MARKER_PATH } from "../../../../provider/adapters/host/probe";
import { ETCD_QUOTA, etcdQuotaOf } from "../../../../provider/model/settings/etcd-quota";
import { LOCAL_BALANCER_ENABLED } from "../../../../provider/model/settings/table";
import { describeScenes, type SceneCase } from "../../../world/engine/describe-scenes";
import { serviceActionOf } from "../../../world/engine/events";
import { ran, type Scene } from "../../../world/engine/scene";
import type { SceneProgram } from "../../../world/engine/scene-program";
import { clusterFaults, K0S_YAML, storedDrift, withSpec } from "../../../world/engine/settings";
import { K0S_VERSION } from "../../../world/sim/cluster-setup";
import { Manifests } from "../../../world/sim/k0s/manifests";
import { readConfig } from "../../../world/sim/k0s/node-config";
import { fakeK0sBinary, K0S_PATH } from "../../../world/sim/model/k0s-binary";
import { NEWER, replaceFile, unitOf } from "../../../world/engine/drift/boot-rows";
import { editConfig, editFile } from "../../../world/engine/drift/manual-edits";

const GIB = 2 ** 30;
const PAIR = { plain: true, cp: "c1", pools: { pool: "w1" } } as const;
const maintenance = { id: "1", commands: ["apk upgrade"], reboot: "always" } as const;
const quota = (bytes: number) => ({ storage: { etcd: { extraArgs: { "quota-backend-bytes": String(bytes) } } } });
const balancing = (enabled: boolean) => ({ network: { nodeLocalLoadBalancing: { enabled } } });
const versionOn = ({ sim }: Scene, name: string) => sim.getHost(name).units.daemon?.config.version;
const countRestarts = ({ sim }: Scene) => sim.events.filter((event) => serviceActionOf(event) === "restart").length;

async function restart(scene: Scene, name: string): Promise<void> {
    scene.sim.getHost(name).stopService();
    scene.sim.getHost(name).startService();
    await scene.wait(60);
}

async function assertWorkersFollow(scene: Scene, manifests: Manifests, program: Partial<SceneProgram>): Promise<void> {
    assert.equal(await scene.preview(program), "");
    assert.match(scene.log.join("\n"), /a setting that workers load.*k0s restarts/);
    await scene.up(program);
    assert.deepEqual(clusterFaults(scene, manifests), []);
    assert.equal(await scene.preview(program), "");
    assert.deepEqual(scene.outcomes, []);
}

function install({ sim }: Scene, name: string, version: string): void {
    replaceFile(sim.getHost(name), K0S_PATH, fakeK0sBinary(version));
}

function offerPackage(scene: Scene, name: string, version: string): void {
    scene.once(
        (event) => event.host === name && ran("apk upgrade")(event),
        () => install(scene, name, version),
    );
}

describeScenes("a repair with the checks of an edit", __filename, [
    {
        title: "a quota that the database has outgrown is reported as a repair, and refused in an edit or a join",
        start: { plain: true, cp: "c1" },
        async play(scene) {
            await scene.up(withSpec(quota(GIB)));
            editConfig(scene.sim.getHost("c1"), ETCD_QUOTA, String(8 * GIB));
            await restart(scene, "c1");
            scene.sim.cluster.etcd.dbSize = 3 * GIB;
            const restarts = countRestarts(scene);
            await scene.refresh();
            await scene.up(withSpec(quota(GIB)));
            assert.match(String(storedDrift(scene)), /not repaired by up: .*too little room; put the host's value/);
            const refusal = /too little room for its database of 3072 MiB[^]*to "4294967296" or more/;
            assert.match(await scene.tryUp({ ...withSpec(quota(GIB)), cp: "c1 c2" }), refusal);
            assert.match(await scene.preview(withSpec(quota(3.5 * GIB))), refusal);
            assert.match(await scene.tryUp(withSpec(quota(3.5 * GIB))), refusal);
            assert.equal(countRestarts(scene), restarts);
            await scene.up(withSpec(quota(4 * GIB)));
            assert.match(await scene.tryUp(), refusal);
        },
    },
    {
        title: "a rewritten k0s.yaml keeps a raised quota, and a reinstalled service gets the current taints",
        start: { cp: "c1" },
        remainingDrift: /too little room/,
        async play(scene) {
            const c2 = scene.sim.getHost("c2");
            const program = (taint: string) => ({ ...withSpec(quota(GIB), { taints: [taint] }), cp: "c1 c2" });
            await scene.up(program("a=1:PreferNoSchedule"));
            for (const name of ["c1", "c2"]) {
                editConfig(scene.sim.getHost(name), ETCD_QUOTA, String(8 * GIB));
                await restart(scene, name);
            }
            scene.sim.cluster.etcd.dbSize = 3 * GIB;
            await scene.up(program("a=2:PreferNoSchedule"));
            for (const path of [K0S_YAML, unitOf(c2).file]) c2.files.remove(path);
            await scene.refresh();
            await scene.up(program("a=2:PreferNoSchedule"));
            assert.deepEqual(
                [etcdQuotaOf(readConfig(c2, K0S_YAML)), unitOf(c2).flag("taints")],
                [8 * GIB, "a=2:PreferNoSchedule"],
            );
        },
    },
    ...Object.entries({ "plain workers": PAIR, pools: { cp: "c1", pools: PAIR.pools } }).map(
        ([workers, start]): SceneCase => ({
            title: `${workers} follow in the run that restores node-local load balancing, which needs a refresh`,
            start,
            async play(scene) {
                const manifests = new Manifests(scene.sim.cluster);
                await scene.up(withSpec(balancing(true)));
                editConfig(scene.sim.getHost("c1"), LOCAL_BALANCER_ENABLED, false);
                for (const name of ["c1", "w1"]) await restart(scene, name);
                const program = withSpec({ ...balancing(true), ...quota(4 * GIB) });
                await scene.up(program);
                assert.match(scene.warnings, /restoring it restarts other nodes, so run `pulumi up --refresh`/);
                await scene.refresh();
                await assertWorkersFollow(scene, manifests, program);
            },
        }),
    ),
    {
        title: "plain workers follow in the run that disables or enables node-local load balancing, or in its retry",
        start: { plain: true, cp: "c1 c2 c3", pools: { pool: "w1 w2" } },
        async play(scene) {
            const manifests = new Manifests(scene.sim.cluster);
            await assertWorkersFollow(scene, manifests, withSpec(balancing(false)));
            scene.once((event) => event.host === "w1" && serviceActionOf(event) === "restart", scene.kill);
            await scene.tryUp(withSpec(balancing(true)));
            await scene.up(withSpec(balancing(true)));
            assert.deepEqual(clusterFaults(scene, manifests), []);
        },
    },
    {
        title: "a plain worker that joins in the run that enables node-local load balancing loads it too",
        start: PAIR,
        async play(scene) {
            const manifests = new Manifests(scene.sim.cluster);
            await scene.up(withSpec(balancing(false)));
            await scene.up({ ...withSpec(balancing(true)), pools: { pool: "w1 w2" } });
            assert.deepEqual(clusterFaults(scene, manifests), []);
        },
    },
    {
        title: "without a live preview, the retry of a run that was killed at one plain worker restarts the other too",
        start: { ...PAIR, pools: { pool: "w1 w2" } },
        async play(scene) {
            const manifests = new Manifests(scene.sim.cluster);
            const offline = { env: { PULUMI_MKE_PREVIEW: "offline" } };
            await scene.up(withSpec(balancing(false)));
            scene.once((event) => event.host === "w1" && serviceActionOf(event) === "restart", scene.kill);
            await scene.tryUp(withSpec(balancing(true)), offline);
            await scene.up(withSpec(balancing(true)), offline);
            assert.deepEqual(clusterFaults(scene, manifests), []);
        },
    },
    {
        title: "a restart that would apply a manual edit of a fixed setting is refused, also in the preview",
        start: { plain: true, cp: "c1" },
        async play(scene) {
            const undo = editConfig(scene.sim.getHost("c1"), "spec.api.port", 7443);
            const program = { plane: { restartTriggers: ["1"] } };
            for (const errors of [await scene.preview(program), await scene.tryUp(program)])
                assert.match(errors, /spec\.api\.port in k0s\.yaml differs from the running k0s/);
            assert.equal(countRestarts(scene), 0);
            undo();
            await scene.up(program);
        },
    },
    {
        title: "a node that an older release adopted and restarted keeps a value that it never had",
        start: { cp: "c1" },
        async play(scene) {
            const c1 = scene.sim.getHost("c1");
            scene.stack.state.clear();
            c1.files.removeTree("/etc/pulumi-mke");
            await scene.up(withSpec(quota(GIB)));
            await scene.up(withSpec(quota(GIB), { restartTriggers: ["1"] }));
            editFile(c1, MARKER_PATH, (text) => JSON.stringify({ ...JSON.parse(text), lacking: undefined }));
            await scene.refresh();
            assert.match(storedDrift(scene).join("\n"), /^c1: not repaired by up: .*keeps its own values[^\n]*$/);
        },
    },
    {
        title: "a stopped node gets the binary that it last ran, although the state has an older version",
        start: PAIR,
        async play(scene) {
            for (const name of ["c1", "w1"]) {
                install(scene, name, NEWER);
                await restart(scene, name);
            }
            const w1 = scene.sim.getHost("w1");
            w1.stopService();
            install(scene, "w1", K0S_VERSION);
            await scene.refresh();
            assert.match(await scene.tryUp(), /is v1\.36\.3\S+, but the node's version is v1\.36\.4/);
            w1.files.remove(K0S_PATH);
            await scene.up();
            assert.equal(versionOn(scene, "w1"), NEWER);
        },
    },
    {
        title: "a maintenance upgrades a packaged k0s on all nodes, also if it is killed before a reboot",
        start: { ...PAIR, cp: "c1 c2 c3" },
        async play(scene) {
            const names = ["c1", "c2", "c3", "w1"];
            for (const name of names) offerPackage(scene, name, NEWER);
            const program = { plane: { maintenance }, args: { pool: { maintenance } } };
            assert.equal(await scene.preview(program), "");
            assert.match(scene.log.join("\n"), /may upgrade a packaged k0s/);
            scene.once((event) => event.host === "c2" && serviceActionOf(event) === "enable", scene.kill);
            await scene.tryUp(program);
            await scene.up(program);
            assert.match(scene.warnings, /commands have installed k0s v1\.36\.4/);
            assert.deepEqual(
                [names.map((name) => versionOn(scene, name)), storedDrift(scene)],
                [names.map(() => NEWER), []],
            );
        },
    },
    ...[
        { what: "is ahead of the controllers", version: "v1.37.0+k0s.0", k0s: {} },
        { what: "is older", version: "v1.36.2+k0s.0", k0s: {} },
        { what: "differs from `k0s.version`", version: NEWER, k0s: { version: K0S_VERSION } },
    ].map(({ what, version, k0s }): SceneCase => ({
        title: `a packaged k0s that ${what} stops the reboot, and the node returns to service`,
        start: PAIR,
        async play(scene) {
            offerPackage(scene, "w1", version);
            assert.match(await scene.tryUp({ args: { pool: { maintenance, k0s } } }), /but the node's version is/);
            assert.ok(scene.sim.getHost("w1").bootCount === 0 && scene.usable.includes("w1"));
        },
    })),
]);
