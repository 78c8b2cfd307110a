// @sampled
/** What a removal finds out before it evicts a pod. */
import assert from "node:assert/strict";
import { advisedOverride, describeScenes } from "../../world/engine/describe-scenes";
import { isEviction, type Scene } from "../../world/engine/scene";
import { editNode } from "../../world/engine/undeclared";
import { isCommandStart } from "../../world/engine/events";
import { launchUnmanaged, RESOURCES } from "../../world/sim";
import type { App } from "../../world/sim/apps/app";
import { containersOf } from "../../world/sim/apps/images";
import { HOSTNAME } from "../../world/sim/apps/manifests";
import type { KubeObject } from "../../world/sim/model/store";
import { StatusError } from "../../world/sim/servers/api-request";

const start = { cp: "c1", role: "controller", pools: { pool: "w1 w2" } } as const;
const ONE = { ...start, pools: { pool: "w1" } };
const all = { drain: { timeout: 20 } };
const REPLACE_BOTH = { pools: { pool: "w3 w4" }, all };
const REPLACE_W1 = { pools: { pool: "w3 w2" }, all };
const REPLACE_ONE = { pools: { pool: "w3" }, all };
const REBOOT = { args: { pool: { maintenance: { id: "1", reboot: "always" } } }, all } as const;
const PINNED = /pod default\/vpn-\S+ is pinned to the Node name w1/;
const VPN = { name: "vpn", on: ["w1"], nodeSelector: { [HOSTNAME]: "w1" } };
const POD_SECURITY = 'pods "web-1" is forbidden: violates PodSecurity "restricted:latest": runAsNonRoot != true';
const TYPE = "node.kubernetes.io/instance-type";

const hasEvicted = ({ sim }: Scene): boolean => sim.events.some(isEviction);

function setCores(scene: Scene, name: string, cpu: string): void {
    editNode(scene, name, ({ status }) => Object.assign(status?.["allocatable"] ?? {}, { cpu }));
}

/** Rolls a Deployment out with this `spec.nodeName`. */
async function setNodeName(scene: Scene, app: App, nodeName: string | undefined): Promise<void> {
    app.nodeName = nodeName;
    app.rollOut();
    await scene.wait(20);
}

function rejectPods(scene: Scene, code: number, message: string): void {
    scene.apps.admitPod = () => {
        throw new StatusError(code, "Failure", message);
    };
}

/** Adds a Deployment that has lost one of its two pods, and cannot replace it. */
async function addWithLastPod(scene: Scene, createError: string): Promise<App> {
    const web = scene.apps.add({ name: "web", on: ["w1", "w2"] });
    web.createError = createError;
    web.pods[1]?.terminate();
    await scene.wait(20);
    return web;
}

function quotaError(usedMemory: string): string {
    const amounts = (memory: string, pods: number): string => `limits.memory=${memory},pods=${pods}`;
    return `pods "web-1" is forbidden: exceeded quota: team, requested: ${amounts("1Gi", 1)}, used: ${amounts(usedMemory, 4)}, limited: ${amounts("2Gi", 4)}`;
}

describeScenes("the checks before an eviction", __filename, [
    {
        title: "keep a pod that fits only other departing Nodes, until a larger machine joins",
        start,
        async play(scene) {
            for (const name of ["w1", "w2"]) setCores(scene, name, "8");
            const api = scene.apps.add({ name: "api", on: ["w1"], cpu: 3 });
            assert.equal(await scene.preview(REPLACE_BOTH), "");
            assert.match(await scene.tryUp(REPLACE_BOTH), /too little free cpu for 1 pod \(default\/api-/);
            assert.deepEqual([hasEvicted(scene), api.nodes], [false, ["w1"]]);
            Object.assign(scene.sim.getHost("w5").options, { cpus: 4 });
            await scene.up({ pools: { pool: "w3 w4 w5" } });
            assert.deepEqual([api.nodes, scene.warnings], [["w5"], ""]);
        },
    },
    {
        title: "wait for a resource that the successor advertises late",
        start: ONE,
        async play(scene) {
            setCores(scene, "w1", "8");
            const api = scene.apps.add({ name: "api", on: ["w1"], cpu: 3 });
            let hadEvicted: boolean | undefined;
            scene.sim.world.clock.after(100, () => {
                hadEvicted = hasEvicted(scene);
                setCores(scene, "w3", "8");
            });
            await scene.up({ pools: { pool: "w3" } });
            assert.deepEqual([hadEvicted, api.nodes, scene.warnings], [false, ["w3"], ""]);
        },
    },
    {
        title: "ask for room for an extended resource only if the pod's own Node lists it",
        start: ONE,
        async play(scene) {
            const setGpus = (count: string | undefined): void =>
                editNode(scene, "w1", ({ status }) =>
                    Object.assign(status?.["allocatable"] ?? {}, { "a.io/gpu": count }),
                );
            const [pod = assert.fail("no pod")] = scene.apps.add({ name: "model", on: ["w1"] }).pods;
            const request = (object: KubeObject): void =>
                void Object.assign(containersOf(object)[0] ?? {}, { resources: { requests: { "a.io/gpu": "1" } } });
            scene.sim.cluster.store.update(RESOURCES.pods, pod.object.metadata.name, request, "default");
            setGpus("1");
            assert.match(await scene.tryUp(REPLACE_ONE), /too little free a\.io\/gpu/);
            setGpus(undefined);
            await scene.up(REPLACE_ONE);
            assert.deepEqual(scene.erased, ["w1"]);
        },
    },
    {
        title: "do not promise the same room to two drains that run side by side",
        start: { ...start, args: { pool: { maxUnavailable: 2 } } },
        async play(scene) {
            for (const name of ["w1", "w2"]) setCores(scene, name, "4");
            Object.assign(scene.sim.getHost("w4").options, { cpus: 1 });
            const apps = ["w1", "w2"].map((node) =>
                scene.apps.add({ name: `on-${node}`, kind: "StatefulSet", on: [node], cpu: 1.5, graceSeconds: 9 }),
            );
            assert.match(await scene.tryUp(REPLACE_BOTH), /too little free cpu/);
            assert.equal(apps.filter(({ minServing }) => minServing === 1).length, 1);
        },
    },
    {
        title: "do not ask for room for a replica that was Pending before the successor joined",
        start: ONE,
        async play(scene) {
            const api = scene.apps.add({ name: "api", replicas: 3, cpu: 1 });
            await scene.wait(20);
            await scene.up({ pools: { pool: "w3" } });
            assert.deepEqual([scene.erased, api.serving], [["w1"], 2]);
        },
    },
    {
        title: "warn in the preview and fail the run for a pod with `spec.nodeName`, until it is unpinned",
        start,
        async play(scene) {
            const vpn = scene.apps.add({ name: "vpn", on: ["w1"] });
            await setNodeName(scene, vpn, "w1");
            assert.equal(await scene.preview(REPLACE_W1), "");
            assert.match(scene.warnings, PINNED);
            assert.match(await scene.tryUp(REPLACE_W1), PINNED);
            assert.equal(hasEvicted(scene), false);
            await setNodeName(scene, vpn, undefined);
            await scene.up(REPLACE_W1);
            assert.deepEqual([scene.erased, vpn.serving], [["w1"], 1]);
        },
    },
    {
        title: "give a pinned pod up with the advised rule",
        start,
        async play(scene) {
            await setNodeName(scene, scene.apps.add({ name: "vpn", on: ["w1"] }), "w1");
            const error = await scene.tryUp(REPLACE_W1);
            assert.ok(error.includes('{ namespace: "default", selector: "app=vpn", pods: "skip" }'));
            const rules = [{ namespace: "default", selector: "app=vpn", pods: "skip" } as const];
            await scene.up({ ...REPLACE_W1, all: { drain: { rules } } });
            assert.deepEqual(scene.erased, ["w1"]);
        },
    },
    {
        title: 'let a pinned pod go under drain.protection: "none", whose run does not wait hours for it',
        start: { ...start, all: { drain: { protection: "none" } } },
        async play(scene) {
            await setNodeName(scene, scene.apps.add({ name: "vpn", on: ["w1"] }), "w1");
            const edit = { pools: REPLACE_W1.pools };
            assert.equal(await scene.preview(edit), "");
            const startedAt = scene.sim.now;
            await scene.up(edit);
            assert.match(scene.warnings, /default\/vpn/);
            assert.ok(scene.sim.now - startedAt < 1200);
        },
    },
    {
        title: "count on no autoscaler for a pinned pod",
        start,
        async play(scene) {
            launchUnmanaged(scene.sim, "spot1");
            await scene.wait(60);
            scene.apps.add(VPN);
            assert.match(await scene.tryUp({ pools: { pool: "- w2" }, all }), PINNED);
        },
    },
    {
        title: "let `hooks.beforeRemove` remove a pinned pod, and keep the node if it does not",
        start: { ...start, args: { pool: { hooks: { beforeRemove: ["touch /opt/leave"] } } } },
        async play(scene) {
            const vpn = scene.apps.add(VPN);
            assert.equal(await scene.preview(REPLACE_W1), "");
            assert.match(await scene.tryUp(REPLACE_W1), PINNED);
            scene.once(isCommandStart("touch /opt/leave"), () => vpn.delete());
            await scene.up(REPLACE_W1);
            assert.deepEqual(scene.erased, ["w1"]);
        },
    },
    {
        title: "let an operator delete the Deployment that it runs for the departing Node",
        start,
        async play(scene) {
            const exporter = scene.apps.add({ ...VPN, parent: { apiVersion: "ceph.rook.io/v1", kind: "CephCluster" } });
            scene.once(isEviction, () => exporter.delete());
            await scene.up(REPLACE_W1);
            assert.deepEqual([scene.erased, scene.warnings], [["w1"], ""]);
        },
    },
    {
        title: "name each working DaemonSet that fits no Node that stays",
        start,
        async play(scene) {
            for (const name of ["w1", "w2", "w3", "w4"]) scene.apps.label(name, { [TYPE]: name < "w3" ? "m5" : "m6" });
            scene.apps.add({ name: "by-name", kind: "DaemonSet", nodeSelector: { [HOSTNAME]: "w1" } });
            scene.apps.add({ name: "by-type", kind: "DaemonSet", nodeSelector: { [TYPE]: "m5" } });
            scene.apps.add({ name: "anywhere", kind: "DaemonSet" });
            scene.sim.getHost("w1").missingImages.add("broken");
            scene.apps.add({ name: "broken", kind: "DaemonSet", nodeSelector: { [HOSTNAME]: "w1" } });
            await scene.wait(30);
            const named = () => scene.warnings.match(/\S+ works on w\d(?=, but fits no Node that stays)/g)?.sort();
            assert.equal(await scene.preview(REPLACE_BOTH), "");
            assert.deepEqual(named(), ["default/by-name works on w1"]);
            await scene.up(REPLACE_BOTH);
            assert.deepEqual(named(), [
                "default/by-name works on w1",
                "default/by-type works on w1",
                "default/by-type works on w2",
            ]);
        },
    },
    {
        title: "keep the only pod of a workload whose next pod violates PodSecurity, until that is admitted",
        start,
        async play(scene) {
            scene.apps.add({ name: "web", kind: "StatefulSet", volume: "network", on: ["w1"] });
            rejectPods(scene, 403, POD_SECURITY);
            assert.equal(await scene.preview(REPLACE_W1), "");
            assert.match(await scene.tryUp(REPLACE_W1), /cannot create another \(dry run: .*violates PodSecurity/);
            assert.equal(hasEvicted(scene), false);
            scene.apps.admitPod = undefined;
            await scene.up(REPLACE_W1);
            assert.deepEqual(scene.erased, ["w1"]);
        },
    },
    ...Object.entries({
        "a webhook": 'admission webhook "policy.example.com" denied the request: unsigned image',
        "a quota that stays exceeded without that pod": quotaError("3Gi"),
        "a quota that requires limits": 'pods "web-1" is forbidden: failed quota: team: must specify limits.cpu',
    }).map(([cause, message]) => ({
        title: `keep the last pod of a ReplicaSet while ${cause} rejects its new pods`,
        start,
        async play(scene: Scene) {
            const web = await addWithLastPod(scene, message);
            assert.equal(await scene.preview(REPLACE_W1), "");
            assert.match(
                scene.warnings,
                /refused unless this changes first\s+Deployment default\/web .*ReplicaFailure/,
            );
            const error = await scene.tryUp(REPLACE_W1);
            assert.ok(error.includes(`cannot create another (ReplicaFailure: ${message})`), error);
            assert.match(error, /wait until the ReplicaSet has created the missing pod/);
            assert.equal(hasEvicted(scene), false);
            web.createError = undefined;
            await scene.wait(20);
            await scene.up(REPLACE_W1);
            assert.deepEqual([scene.erased, web.minServing], [["w1"], 1]);
        },
    })),
    {
        title: "keep the last pod of a ReplicaSet with a ReplicaFailure in a reboot too",
        start,
        async play(scene) {
            const web = await addWithLastPod(scene, "denied");
            assert.equal(await scene.preview(REBOOT), "");
            assert.match(scene.warnings, /the drain of Node w1 would be refused now: .*ReplicaFailure: denied/);
            assert.match(await scene.tryUp(REBOOT), /cannot create another \(ReplicaFailure: denied\)/);
            assert.equal(hasEvicted(scene), false);
            web.createError = undefined;
            await scene.wait(20);
            await scene.up(REBOOT);
            assert.equal(web.minServing, 1);
        },
    },
    {
        title: "keep a pod whose next one violates PodSecurity in a reboot too, and only warn without protection",
        start,
        async play(scene) {
            scene.apps.add({ name: "web", on: ["w1"] });
            rejectPods(scene, 403, POD_SECURITY);
            assert.equal(await scene.preview(REBOOT), "");
            assert.doesNotMatch(scene.warnings, /PodSecurity/);
            assert.match(await scene.tryUp(REBOOT), /cannot create another \(dry run: .*violates PodSecurity/);
            assert.equal(hasEvicted(scene), false);
            await scene.up({ ...REBOOT, all: { drain: { protection: "none" } } });
            assert.match(scene.warnings, /cannot create another/);
        },
    },
    {
        title: "only warn of a ReplicaFailure for a quota that the eviction frees",
        start,
        async play(scene) {
            const web = await addWithLastPod(scene, quotaError("1536Mi"));
            scene.once(isEviction, () => (web.createError = undefined));
            await scene.up(REPLACE_W1);
            assert.match(scene.warnings, /may be unable to create another \(ReplicaFailure: .*exceeded quota/);
        },
    },
    {
        title: "ignore the ReplicaFailure of a stuck rollout's new ReplicaSet",
        start,
        async play(scene) {
            const web = await addWithLastPod(scene, "denied");
            web.rollOut();
            scene.once(isEviction, () => (web.createError = undefined));
            await scene.up(REPLACE_W1);
            assert.deepEqual(scene.erased, ["w1"]);
            assert.doesNotMatch(scene.warnings, /ReplicaFailure/);
        },
    },
    {
        title: "keep a pod that cannot be recreated on w2 although w1 is waived",
        start,
        async play(scene) {
            const web = scene.apps.add({ name: "web", on: ["w1", "w2"] });
            web.createError = POD_SECURITY;
            rejectPods(scene, 403, POD_SECURITY);
            const override = advisedOverride(await scene.tryUp(REPLACE_BOTH));
            assert.match(await scene.tryUp(REPLACE_BOTH, override), /violates PodSecurity/);
            assert.equal(web.minServing, 1);
        },
    },
    ...(
        [
            [403, "exceeded quota"],
            [500, "failed calling webhook"],
        ] as const
    ).map(([code, message]) => ({
        title: `only warn if the dry run of the next pod reports "${message}"`,
        start: ONE,
        async play(scene: Scene) {
            scene.apps.add({ name: "web", on: ["w1"] });
            rejectPods(scene, code, message);
            scene.once(isEviction, () => (scene.apps.admitPod = undefined));
            await scene.up(REPLACE_ONE);
            assert.ok(scene.warnings.includes(`may be unable to create another (dry run: ${message})`));
        },
    })),
    {
        title: "@long only warn if the dry run of the next pod keeps timing out",
        start: ONE,
        async play(scene) {
            scene.apps.add({ name: "web", on: ["w1"] });
            scene.apps.admitPod = ({ metadata }) => {
                if (metadata.ownerReferences) throw new StatusError(504, "Timeout", "request did not complete");
            };
            await scene.up(REPLACE_ONE);
            assert.match(scene.warnings, /may be unable to create another \(dry run: request did not complete\)/);
        },
    },
]);
