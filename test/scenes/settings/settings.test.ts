// @sampled
import assert from "node:assert/strict";
import { stringify } from "yaml";
import { withField } from "../../../provider/model/settings/config-fields";
import { atNth, serviceActionOf } from "../../world/engine/events";
import { BALANCER_ADDRESS, type Scene } from "../../world/engine/scene";
import {
    addSecondBalancer,
    clusterFaults,
    configsOf,
    controllersOf,
    holdersOf,
    K0S_YAML,
    kubeletServerOf,
    SECOND_BALANCER,
    storedDrift,
    withSpec,
} from "../../world/engine/settings";
import type { SimEvent } from "../../world/sim";
import { defineResource } from "../../world/sim/apps/custom-resources";
import { Manifests } from "../../world/sim/k0s/manifests";
import { readConfig } from "../../world/sim/k0s/node-config";
import { helmChart, patchCoreDns, withCharts } from "../../world/support/k0s-config";
import { advisedOverride, describeScenes } from "../../world/engine/describe-scenes";
import { keyFileWith } from "../../world/support/key-file";

const ALL = ["c1", "c2", "c3"];
const THREE = { cp: "c1 c2 c3", role: "controller", pools: { pool: "w1 w2" } } as const;
const ONE = { ...THREE, cp: "c1" };
const BALANCED = { ...THREE, balancer: "spread" } as const;
const TYPO = ["spec", "controllerManager", "extraArgs", "no-such-flag"];
const withTypo = (value: string | null) => ({ plane: { k0sConfig: withField({}, TYPO, value) } });
const withApiArgs = (extraArgs: object) => withSpec({ api: { extraArgs } });
const BAD_DNS = withSpec(patchCoreDns("Deployment", "broken"));
const MOVE = withSpec({ api: { externalAddress: SECOND_BALANCER } });
const LOCAL_BALANCING = withSpec({ network: { nodeLocalLoadBalancing: { enabled: true } } });
const PROFILE = { workerProfiles: [{ name: "default", values: { maxPods: 200 } }] };
const LOCK_EXPIRY = 960;
const OFFLINE = { env: { PULUMI_MKE_PREVIEW: "offline" } };

const isStart = (event: SimEvent) => /^(re)?start$/.test(serviceActionOf(event));
const isStartOf = (name: string) => (event: SimEvent) => isStart(event) && event.host === name;

async function restartsDuring(scene: Scene, action: () => Promise<unknown>): Promise<string> {
    const since = scene.sim.events.length;
    await action();
    return scene.sim.events
        .slice(since)
        .filter(isStart)
        .map(({ host }) => host)
        .join(" ");
}

/** Changes k0s.yaml as another tool, or release 0.9.0, would: without a record of the old value. */
async function editByHand(scene: Scene, path: string[], value: unknown, names = ALL): Promise<void> {
    for (const { host, unit } of controllersOf(scene).filter((daemon) => names.includes(daemon.host.name))) {
        host.files.write(K0S_YAML, stringify(withField({ ...readConfig(host, K0S_YAML) }, path, value)));
        unit.crash("restarted");
        await scene.wait(60);
    }
}

/** With c3 as k0s's leader, a setting takes effect only at the last restart. */
function deployUnderC3(scene: Scene): Manifests {
    scene.sim.cluster.leader.holder = controllersOf(scene).at(-1);
    return new Manifests(scene.sim.cluster);
}

describeScenes("changed k0s settings", __filename, [
    {
        title: "an argument that the controller manager rejects stops at the first controller, and is rolled back",
        start: THREE,
        async play(scene) {
            const before = configsOf(scene);
            const restarts = await restartsDuring(scene, async () =>
                assert.match(
                    await scene.tryUp(withTypo("1")),
                    /does not stay running[^]*unknown flag: --no-such-flag[^]*were restored/,
                ),
            );
            assert.deepEqual([restarts, configsOf(scene)], ["c1 c1", before]);
            assert.equal(await restartsDuring(scene, () => scene.up()), "");
        },
    },
    {
        title: "a controller manager that already fails is drift, which null repairs for good",
        start: THREE,
        async play(scene) {
            const manifests = deployUnderC3(scene);
            await editByHand(scene, TYPO, "1");
            await scene.refresh();
            assert.deepEqual(
                storedDrift(scene),
                ALL.map((name) => `${name}: kube-controller-manager does not stay running`),
            );
            assert.match(scene.warnings, /Lease\/kube-controller-manager is not renewed/);
            assert.match(await scene.tryUp(), /set one to `null`/);
            await scene.up(withTypo(null));
            await scene.up();
            assert.deepEqual(
                [clusterFaults(scene, manifests), holdersOf(scene, "no-such"), storedDrift(scene)],
                [[], [], []],
            );
        },
    },
    {
        title: "a controller is not erased for a successor whose controller manager fails",
        start: THREE,
        async play(scene) {
            assert.match(
                await scene.tryUp({ cp: "c1 c2 c4", per: { c4: withTypo("1").plane } }),
                /does not stay running/,
            );
            const otherRange = withSpec({ network: { serviceCIDR: "10.112.0.0/16" } }).plane;
            assert.match(
                await scene.tryUp({ cp: "c1 c2 c4", per: { c4: otherRange } }),
                /serviceCIDR cannot be changed/,
            );
            await scene.up({ cp: "c1 c2 c4" }, { programError: new Error("no deletes") });
            await editByHand(scene, TYPO, "1", ["c4"]);
            assert.match(await scene.tryUp({ cp: "c1 c2 c4" }), /does not stay running/);
            // Processes that have only just been restarted on the old controller do not excuse its successor.
            for (const daemon of controllersOf(scene))
                if (daemon.host.name === "c3") daemon.apiStartedAt = scene.sim.now;
            assert.match(await scene.tryUp({ cp: "c1 c2 c4" }), /does not stay running/);
            assert.deepEqual(scene.erased, []);
        },
    },
    {
        title: "a dropped field gets its earlier value, even on controllers that have replaced the edited ones",
        start: THREE,
        async play(scene) {
            await editByHand(scene, ["spec", "api", "extraArgs", "v"], "2");
            const edit = withApiArgs({ v: "4", "event-ttl": "2h" });
            await scene.up(edit);
            await scene.up({ ...edit, cp: "c4 c2 c3" });
            await scene.up({ cp: "c4 c2 c5" });
            assert.deepEqual(
                configsOf(scene).map(({ spec }) => spec?.api?.extraArgs),
                [{ v: "2" }, { v: "2" }, { v: "2" }],
            );
        },
    },
    {
        title: "a dropped field whose earlier value is unknown stays, with a warning that names null",
        start: { ...ONE, ...withApiArgs({ v: "4" }) },
        async play(scene) {
            await editByHand(scene, ["spec", "api", "extraArgs", "v"], "4");
            assert.equal(await restartsDuring(scene, () => scene.up(withSpec({}))), "");
            assert.match(scene.warnings, /spec.api.extraArgs.v stays in k0s.yaml.*\n.*`null`/);
            await scene.up(withApiArgs({ v: null }));
            assert.deepEqual(holdersOf(scene, "extraArgs"), []);
        },
    },
    {
        title: "adding and dropping a chart leaves another tool's chart installed",
        start: ONE,
        async play(scene) {
            await editByHand(scene, ["spec", "extensions"], withCharts(helmChart("openebs")).extensions);
            const manifests = deployUnderC3(scene);
            const installed = () => manifests.spec.extensions?.helm?.charts?.map(({ name }) => name);
            await scene.up(withSpec(withCharts(helmChart("ingress"))));
            assert.deepEqual(installed(), ["openebs", "ingress"]);
            await scene.up();
            assert.match(scene.warnings, /charts\[ingress\]: k0s UNINSTALLS/);
            assert.deepEqual(installed(), ["openebs"]);
        },
    },
    {
        title: "a fixed setting is refused in an update and in a join, unless it has the cluster's value or is permitted",
        start: THREE,
        async play(scene) {
            const edit = withSpec({ network: { clusterDomain: "prod.example" } });
            const restarts = await restartsDuring(scene, async () => {
                assert.match(await scene.tryUp({ ...edit, cp: "c4 c5 c6" }), /clusterDomain cannot be changed/);
                assert.match(await scene.tryUp(edit), /clusterDomain cannot be changed/);
                assert.match(
                    await scene.tryUp({ args: { pool: { installFlags: ["--kubelet-extra-args=--root_dir /mnt"] } } }),
                    /kubelet-root-dir cannot/,
                );
                await scene.up(withSpec({ network: { clusterDomain: "cluster.local" } }));
            });
            const error = await scene.tryUp(edit);
            assert.deepEqual([restarts, scene.outcomes[0]?.method], ["", "diff"]);
            await scene.up(edit, advisedOverride(error));
            assert.deepEqual(holdersOf(scene, "prod.example"), ALL);
        },
    },
    {
        title: "a setting that breaks DNS at the last restart is undone on all controllers, and no retry succeeds with it",
        start: THREE,
        async play(scene) {
            const manifests = deployUnderC3(scene);
            const before = configsOf(scene);
            assert.match(
                await scene.tryUp(BAD_DNS),
                /does not resolve[^]*restored on c3, c1, c2, and the cluster works again/,
            );
            assert.deepEqual([manifests.isDnsWorking, configsOf(scene)], [true, before]);
            // Without a live preview, the retry skips c1 and c2, whose stored inputs have the setting.
            assert.equal(
                await restartsDuring(scene, async () =>
                    assert.match(await scene.tryUp(BAD_DNS, OFFLINE), /were rolled back on c1/),
                ),
                "",
            );
            assert.match(await scene.tryUp(BAD_DNS), /the cluster works again/);
            await scene.refresh();
            assert.equal(
                storedDrift(scene).filter((drift) => drift.includes("k0s settings was rolled back")).length,
                3,
            );
            assert.equal(await restartsDuring(scene, () => scene.up()), "");
            assert.deepEqual([configsOf(scene), storedDrift(scene)], [before, []]);
        },
    },
    {
        title: "a setting is undone on a first controller that the same update has sealed @long",
        start: THREE,
        async play(scene) {
            deployUnderC3(scene);
            const unit = scene.sim.getHost("c1").units.installed ?? assert.fail("c1 has no service");
            unit.writeFile(unit.args.filter((arg) => !arg.startsWith("--token-file")));
            unit.reload();
            const errors = await scene.tryUp({ ...BAD_DNS, all: { installFlags: ["--debug=true"] } });
            assert.match(errors, /restored on c3, c1, c2, and the cluster works again/);
            assert.deepEqual([unit.flag("debug"), unit.flag("token-file")], [undefined, "/etc/k0s/k0stoken"]);
        },
    },
    ...[3, 5].map((count) => ({
        title: `the retry of a run that was killed at its restart number ${count} undoes the setting that breaks DNS`,
        start: THREE,
        async play(scene: Scene) {
            const manifests = deployUnderC3(scene);
            scene.on(atNth(count, isStart, scene.kill));
            await scene.tryUp(BAD_DNS);
            await scene.wait(LOCK_EXPIRY);
            assert.match(await scene.tryUp(BAD_DNS), /the cluster works again/);
            assert.deepEqual([manifests.isDnsWorking, holdersOf(scene, "broken")], [true, []]);
        },
    })),
    {
        title: "a rollback restores the control plane's taint, but neither it nor the revert removes encryption",
        start: { ...ONE, role: "controller+worker" },
        async play(scene) {
            deployUnderC3(scene);
            const taints = scene.node("c1")?.spec?.["taints"];
            const spec = {
                ...patchCoreDns("Deployment", "broken"),
                api: { extraArgs: { "encryption-provider-config": "/etc/k0s/key.yaml" } },
            };
            assert.match(
                await scene.tryUp(
                    withSpec(spec, {
                        installFlags: ["--no-taints"],
                        files: { "/etc/k0s/key.yaml": { content: keyFileWith("identity"), mode: "0644" } },
                    }),
                ),
                /the cluster works again/,
            );
            assert.match(await scene.tryUp(), /encryption-provider-config cannot be changed/);
            assert.deepEqual([holdersOf(scene, "key.yaml"), scene.node("c1")?.spec?.["taints"]], [["c1"], taints]);
        },
    },
    {
        title: "a revert repairs the DNS that a killed run has broken",
        start: THREE,
        async play(scene) {
            const manifests = deployUnderC3(scene);
            scene.once(isStartOf("c3"), scene.kill);
            await scene.tryUp(BAD_DNS);
            await scene.wait(LOCK_EXPIRY);
            await scene.up(withSpec({}));
            assert.deepEqual([manifests.isDnsWorking, holdersOf(scene, "broken")], [true, []]);
        },
    },
    {
        title: "the revert of a killed run is not rolled back if DNS stays broken, and passes once DNS works",
        start: ONE,
        async play(scene) {
            const manifests = deployUnderC3(scene);
            scene.once(isStart, scene.kill);
            await scene.tryUp(withApiArgs({ v: "edited" }));
            await scene.wait(LOCK_EXPIRY);
            manifests.isDnsWorking = false;
            assert.match(await scene.tryUp(), /nothing was rolled back.\nAnother controller may .*: run `pulumi up`/);
            manifests.isDnsWorking = true;
            await scene.up();
            assert.deepEqual(holdersOf(scene, "edited"), []);
        },
    },
    {
        title: "workers that all die during an edit fail it, but do not block the next run",
        start: ONE,
        async play(scene) {
            deployUnderC3(scene);
            scene.once(isStart, () => ["w1", "w2"].forEach((name) => scene.sim.getHost(name).powerOff()));
            assert.match(await scene.tryUp(withApiArgs({ v: "2" })), /w1 does not renew/);
            await scene.up(withApiArgs({ v: "2" }));
        },
    },
    {
        title: "a check that failed before a killed edit must pass once it has recovered",
        start: ONE,
        async play(scene) {
            const manifests = deployUnderC3(scene);
            manifests.isDnsWorking = false;
            scene.once(isStart, scene.kill);
            await scene.tryUp(withApiArgs({ v: "2" }));
            await scene.wait(LOCK_EXPIRY);
            manifests.isDnsWorking = true;
            assert.match(await scene.tryUp(BAD_DNS), /does not resolve/);
        },
    },
    {
        title: "enabling dynamic configuration again keeps the chart that was added meanwhile",
        start: ONE,
        async play(scene) {
            const manifests = deployUnderC3(scene);
            const [dynamic, charts] = [{ installFlags: ["--enable-dynamic-config"] }, withCharts(helmChart("ingress"))];
            for (const program of [withSpec({}, dynamic), withSpec(charts), withSpec(charts, dynamic)])
                await scene.up(program);
            assert.deepEqual(manifests.spec.extensions, charts.extensions);
        },
    },
    {
        title: "a cluster-wide edit in a run that removes a controller is refused, and passes in a run of its own",
        start: THREE,
        async play(scene) {
            const charts = withCharts(helmChart("ingress"));
            assert.match(await scene.tryUp({ ...withSpec(charts), cp: "c1 c2" }), /in separate runs/);
            assert.deepEqual(holdersOf(scene, "ingress"), []);
            await scene.up({ cp: "c1 c2" });
            await scene.up({ ...withSpec(charts), cp: "c1 c2" });
            assert.deepEqual(holdersOf(scene, "ingress"), ["c1", "c2"]);
        },
    },
    {
        title: "a failure from before the edit is reported by a refresh, and does not block the edit",
        start: ONE,
        async play(scene) {
            deployUnderC3(scene).isDnsWorking = false;
            await scene.refresh();
            assert.match(scene.warnings, /does not resolve/);
            await scene.up(withSpec(withCharts(helmChart("ingress"))));
            assert.match(scene.warnings, /what already fails is not checked .*\n {2}the cluster.s DNS/);
        },
    },
    {
        title: "workers move to a new external address, also if the run is killed after the controllers",
        start: BALANCED,
        async play(scene) {
            addSecondBalancer(scene);
            scene.once(isStartOf("w1"), scene.kill);
            await scene.tryUp(MOVE);
            await scene.wait(LOCK_EXPIRY);
            assert.deepEqual(scene.usable, ["w1", "w2"]);
            await scene.up(MOVE);
            assert.deepEqual(
                ["w1", "w2"].map((name) => kubeletServerOf(scene, name)),
                [SECOND_BALANCER, SECOND_BALANCER],
            );
            await scene.refresh();
            await scene.up(MOVE);
            assert.deepEqual(scene.outcomes, []);
            await scene.up(withSpec({ api: { externalAddress: SECOND_BALANCER, extraArgs: { v: "2" } } }));
            assert.deepEqual(holdersOf(scene, BALANCER_ADDRESS), []);
        },
    },
    {
        title: "an external address that reaches no API server is refused before the first restart",
        start: BALANCED,
        async play(scene) {
            assert.equal(
                await restartsDuring(scene, async () =>
                    assert.match(await scene.tryUp(MOVE), /reaches no API server of this cluster/),
                ),
                "",
            );
        },
    },
    {
        title: "workers that a new external address has cut off are drift, and are redirected",
        start: BALANCED,
        async play(scene) {
            addSecondBalancer(scene);
            await editByHand(scene, ["spec", "api", "externalAddress"], SECOND_BALANCER);
            await scene.wait();
            await scene.refresh();
            assert.match(storedDrift(scene).join(), /w1: its kubelet uses .* certificates no longer name/);
            await scene.up();
            assert.deepEqual(scene.usable, ["w1", "w2"]);
        },
    },
    {
        title: "every kubelet restarts after the leader has enabled node-local load balancing",
        start: { ...THREE, role: "controller+worker", balancer: "none" },
        async play(scene) {
            const manifests = deployUnderC3(scene);
            for (const cp of ["c4 c5 c6", "c1 c2 c4"])
                assert.match(
                    await scene.tryUp({ ...LOCAL_BALANCING, cp }),
                    /cannot be enabled while controllers join or leave/,
                );
            assert.equal(await restartsDuring(scene, () => scene.up(LOCAL_BALANCING)), "c1 c2 c3 c1 c2 w1 w2");
            await scene.refresh();
            assert.deepEqual([clusterFaults(scene, manifests), storedDrift(scene)], [[], []]);
        },
    },
    {
        title: "the workers that use a changed profile restart",
        start: ONE,
        async play(scene) {
            const up = (spec: object) => restartsDuring(scene, () => scene.up(withSpec(spec)));
            assert.equal(await up({ workerProfiles: [{ name: "gpu", values: {} }] }), "c1");
            assert.equal(await up(PROFILE), "c1 w1 w2");
        },
    },
    {
        title: "dynamic configuration applies and undoes cluster-wide fields without a restart, unless MKE owns them",
        start: THREE,
        async play(scene) {
            const manifests = deployUnderC3(scene);
            const dynamic = (spec: object) => withSpec(spec, { installFlags: ["--enable-dynamic-config"] });
            await scene.up(dynamic({}));
            const restarts = await restartsDuring(scene, async () => {
                await scene.up(dynamic(withCharts(helmChart("ingress"))));
                assert.match(
                    await scene.tryUp(dynamic(withCharts(helmChart("ingress", "broken")))),
                    /chart not found[^]*restored on c1, and/,
                );
                assert.deepEqual(manifests.spec.extensions?.helm?.charts, [helmChart("ingress")]);
                await scene.up(dynamic({}));
            });
            assert.deepEqual([restarts, manifests.spec.extensions], ["", undefined]);
            defineResource(scene.sim.cluster.store, { apiVersion: "mke.mirantis.com/v1alpha1", kind: "MkeConfig" });
            assert.match(await scene.tryUp(dynamic(withCharts(helmChart("ingress")))), /in the MkeConfig/);
        },
    },
    {
        title: "--no-taints removes the control plane's taint, and its revert restores the taint",
        start: { cp: "c1" },
        async play(scene) {
            const taints = () => scene.node("c1")?.spec?.["taints"] ?? [];
            const before = taints();
            await scene.up({ plane: { installFlags: ["--no-taints"] } });
            assert.deepEqual(taints(), []);
            await scene.up();
            assert.deepEqual(taints(), before);
        },
    },
]);
