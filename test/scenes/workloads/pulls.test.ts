// @sampled
import assert from "node:assert/strict";
import { describeScenes } from "../../world/engine/describe-scenes";
import type { Matcher } from "../../world/engine/events";
import { leftovers } from "../../world/engine/leftovers";
import { isCordon, isEviction, type Scene, type SceneStart } from "../../world/engine/scene";
import { RESOURCES } from "../../world/sim";
import { containersOf } from "../../world/sim/apps/images";
import { type AppOptions, ZONE } from "../../world/sim/apps/manifests";
import type { KubeObject } from "../../world/sim/model/store";
import { StatusError } from "../../world/sim/servers/api-request";

const start: SceneStart = { cp: "c1", role: "controller", plain: "by position", pools: { pool: "w1" } };
const REPLACED = { pools: { pool: "w3" } };
const DB: AppOptions = { name: "db", kind: "StatefulSet", on: ["w1"], readiness: "probe", pullSecret: "login" };

const isPullPodCreation: Matcher = ({ detail, values }) =>
    /^POST .*\/pods$/.test(detail) && values?.["body"]?.includes("pulumi-mke-pull") === true;

function createdPullPods({ sim }: Scene): KubeObject[] {
    return sim.events.filter(isPullPodCreation).map(({ values }) => JSON.parse(values?.["body"] ?? "") as KubeObject);
}

function existingPullPods({ sim }: Scene): KubeObject[] {
    return sim.cluster.store.list(RESOURCES.pods).filter(({ metadata }) => metadata.name.startsWith("pulumi-mke-pull"));
}

/** Counts the seconds in which the application serves no request. */
function addWatched(scene: Scene, options: AppOptions): { downSeconds: number } {
    const app = scene.apps.add(options);
    const outage = { downSeconds: 0 };
    const tick = (): void => {
        if (app.serving === 0) outage.downSeconds += 1;
        scene.sim.world.clock.after(1, tick);
    };
    tick();
    return outage;
}

type Admission = NonNullable<Scene["apps"]["admitPod"]>;

const editContainer =
    (change: object): Admission =>
    (pod) =>
        void Object.assign(containersOf(pod)[0] ?? {}, change);
const injectSidecar: Admission = (pod) =>
    void Object.assign(pod.spec ?? {}, { containers: [...containersOf(pod), { name: "proxy", image: "proxy" }] });

const ADMISSIONS: Readonly<Record<string, Admission>> = {
    "adds a sidecar": injectSidecar,
    "adds an init container": (pod) =>
        void Object.assign(pod.spec ?? {}, { initContainers: [{ name: "init", image: "init" }] }),
    "changes an image": editContainer({ image: "mirror/db" }),
    "removes the missing key": editContainer({ env: [] }),
    "depends on a webhook that is down": () => {
        throw new StatusError(500, "InternalError", 'Internal error occurred: failed calling webhook "policy"');
    },
    "rejects the pod": () => {
        throw new StatusError(403, "Forbidden", "exceeded quota: pods");
    },
};

describeScenes("pulling images before a drain", __filename, [
    {
        title: "takes a slow pull out of a single replica's downtime, and runs none of the image's code",
        start,
        async play(scene) {
            const outage = addWatched(scene, { ...DB, runtimeClassName: "runc" });
            scene.sim.getHost("w3").pullSeconds = 200;
            let atCordon: KubeObject[] | undefined;
            scene.once(isCordon, () => (atCordon = existingPullPods(scene)));
            await scene.up(REPLACED);
            assert.ok(outage.downSeconds < 15, `down for ${outage.downSeconds} s`);
            assert.deepEqual([atCordon, [...scene.apps.barePods.executed]], [[], []]);
            assert.doesNotMatch(scene.warnings, /pull|image/);
            const [{ metadata, spec = {} } = assert.fail("no pull pod")] = createdPullPods(scene);
            assert.deepEqual(
                [metadata.namespace, Object.keys(metadata.labels ?? {})],
                ["default", ["pulumi-mke/pull"]],
            );
            assert.deepEqual(
                ["nodeName", "runtimeClassName", "automountServiceAccountToken", "volumes"].map((key) => spec[key]),
                ["w3", "runc", false, undefined],
            );
            assert.deepEqual(leftovers(scene.sim, ["w3"]), []);
        },
    },
    {
        title: "stops with nothing evicted if the successor cannot pull, and finishes once it can",
        start,
        async play(scene) {
            const db = scene.apps.add(DB);
            scene.sim.getHost("w3").missingImages.add("db");
            const errors = await scene.tryUp(REPLACED);
            assert.match(
                errors,
                /w3 cannot pull the images of 1 pod.*\n.*default\/db-0 on w3: ImagePullBackOff: Back-off/,
            );
            assert.deepEqual([db.minServing, scene.sim.events.filter(isCordon), existingPullPods(scene)], [1, [], []]);
            assert.equal(createdPullPods(scene).length, 1);
            scene.sim.getHost("w3").missingImages.clear();
            await scene.up(REPLACED);
            assert.deepEqual([scene.erased, db.nodes], [["w1"], ["w3"]]);
        },
    },
    // The next pod has a dry run in the check for losses and one in the choice of images. The pull pod's comes third.
    ...(
        [
            ["the dry run of the next pod meets an etcd election", 2, 500],
            ["its dry run meets an etcd election", 3, 500],
            ["the response to its pod's creation is lost", 4, "lost"],
        ] as const
    ).map(([what, position, failure]) => ({
        title: `still evicts nothing if ${what}`,
        start: { ...start, all: { drain: { timeout: 30 } } },
        async play(scene: Scene) {
            scene.apps.add(DB);
            scene.sim.getHost("w3").missingImages.add("db");
            scene.apps.admitPod = editContainer({ terminationMessagePath: "/dev/termination-log" });
            let count = 0;
            scene.sim.world.requests.intercept((request) =>
                request.what === "POST /api/v1/namespaces/default/pods" && ++count === position ? failure : undefined,
            );
            assert.match(await scene.tryUp(REPLACED), /w3 cannot pull the images of 1 pod/);
            assert.deepEqual([scene.sim.events.filter(isEviction), existingPullPods(scene)], [[], []]);
        },
    })),
    {
        title: "still evicts nothing if the pod fails its probe just as the images are chosen",
        start: { ...start, all: { drain: { timeout: 30 } } },
        async play(scene) {
            const db = scene.apps.add(DB);
            scene.sim.getHost("w3").missingImages.add("db");
            await scene.wait(120);
            // The check of the successors reads the DaemonSets, and comes right before the choice.
            scene.sim.world.requests.intercept(({ what }) => {
                if (what === "GET /apis/apps/v1/daemonsets")
                    for (const pod of db.pods) scene.apps.failReadiness(db, pod, 10);
                return undefined;
            });
            assert.match(await scene.tryUp(REPLACED), /w3 cannot pull the images of 1 pod/);
            assert.deepEqual(scene.sim.events.filter(isEviction), []);
        },
    },
    {
        title: "only warns under the waiver that its error names",
        start: { ...start, all: { drain: { timeout: 30 } } },
        async play(scene) {
            scene.apps.add(DB);
            scene.sim.getHost("w3").missingImages.add("db");
            const [, waived = ""] = /PULUMI_MKE_ACCEPT_DEGRADED=(\S+)/.exec(await scene.tryUp(REPLACED)) ?? [];
            await scene.up(REPLACED, { env: { PULUMI_MKE_ACCEPT_DEGRADED: waived } });
            assert.match(scene.warnings, /Node w3 cannot pull an image of default\/db-0/);
        },
    },
    {
        title: "waits for a registry that recovers",
        start,
        async play(scene) {
            scene.apps.add(DB);
            const { missingImages } = scene.sim.getHost("w3");
            missingImages.add("db");
            scene.once(isPullPodCreation, () => scene.sim.world.clock.after(100, () => missingImages.clear()));
            scene.once(isEviction, () => assert.equal(missingImages.size, 0));
            await scene.up(REPLACED);
            assert.match(scene.log.join("\n"), /pulling images … done for 1 of 1 image/);
        },
    },
    ...(["IfNotPresent", "Always"] as const).map((imagePullPolicy) => ({
        title: `${imagePullPolicy === "Always" ? "ignores" : "relies on"} the cache of a Node that stays, with the policy ${imagePullPolicy}`,
        start: { ...start, pools: { pool: "w1 w2" } },
        async play(scene: Scene) {
            const db = scene.apps.add({ ...DB, imagePullPolicy });
            scene.apps.images.add(scene.sim.getHost("w2"), "db");
            scene.sim.getHost("w3").missingImages.add("db");
            const errors = await scene.tryUp({ pools: { pool: "w3 w2" } });
            if (imagePullPolicy === "Always") assert.match(errors, /No pod was evicted/);
            else assert.match(scene.warnings, /can still start from the cache of Node w2\n.*ImagePullBackOff/);
            assert.deepEqual(db.nodes, [imagePullPolicy === "Always" ? "w1" : "w2"]);
        },
    })),
    {
        title: "pulls only for awaited last replicas whose image needs the registry",
        start: { ...start, all: { drain: { rules: [{ selector: "app=released", pods: "release" }] } } },
        async play(scene) {
            for (const name of ["single", "cached", "released"]) scene.apps.add({ name, on: ["w1"] });
            scene.apps.add({ name: "always", on: ["w1"], imagePullPolicy: "Always" });
            scene.apps.add({ name: "pair", on: ["w1", "w1"] });
            scene.apps.add({ name: "shared", on: ["w1", "w1"], volume: "network" });
            scene.apps.add({ name: "agent", kind: "DaemonSet" });
            scene.sim.getHost("w1").missingImages.add("down");
            scene.apps.add({ name: "down", on: ["w1"] });
            scene.apps.add({ name: "budgeted", namespace: "all", on: ["w1"] });
            const budget = { metadata: { name: "all", namespace: "all" }, spec: { selector: {}, maxUnavailable: 1 } };
            scene.sim.cluster.store.create(RESOURCES.budgets, budget);
            const w3 = scene.sim.getHost("w3");
            scene.once(
                ({ detail }) => detail === "w3 Ready",
                () => ["cached", "always"].forEach((image) => scene.apps.images.add(w3, image)),
            );
            await scene.up(REPLACED);
            const images = createdPullPods(scene).flatMap((pod) => containersOf(pod).map(({ image }) => image));
            assert.deepEqual([...new Set(images)].sort(), ["always", "shared", "single"]);
            assert.match(scene.log.join("\n"), /all\/budgeted-\S+ are not pulled ahead: a disruption budget/);
        },
    },
    {
        title: "pulls on the successor that can attach the pod's volume",
        start: { ...start, pools: { pool: "w1 w2" } },
        async play(scene) {
            for (const [name, zone] of Object.entries({ w1: "a", w2: "b", w3: "b", w4: "a" }))
                scene.apps.label(name, { [ZONE]: zone });
            const db = scene.apps.add({ ...DB, volume: "zonal" });
            scene.sim.getHost("w3").missingImages.add("db");
            await scene.up({ pools: { pool: "w3 w4" } });
            assert.deepEqual(
                [createdPullPods(scene).map(({ spec }) => spec?.["nodeName"]), db.nodes],
                [["w4"], ["w4"]],
            );
        },
    },
    ...Object.entries(ADMISSIONS).map(([what, admit]) => ({
        title: `is skipped without a warning if admission ${what}`,
        start,
        async play(scene: Scene) {
            scene.apps.add(DB);
            scene.apps.admitPod = (pod, request) => (pod.metadata.ownerReferences ? undefined : admit(pod, request));
            await scene.up(REPLACED);
            assert.deepEqual(createdPullPods(scene), []);
            assert.match(scene.log.join("\n"), /the images of default\/db-0 are not pulled ahead/);
            assert.doesNotMatch(scene.warnings, /pull/);
        },
    })),
    {
        title: "deletes its pod at once if a webhook acts differently than in the dry run",
        start,
        async play(scene) {
            scene.apps.add(DB);
            scene.sim.getHost("w3").pullSeconds = 20;
            scene.apps.admitPod = (pod, request) => (request.isDryRun ? undefined : injectSidecar(pod, request));
            await scene.up(REPLACED);
            assert.deepEqual([createdPullPods(scene).length, [...scene.apps.barePods.executed]], [1, []]);
        },
    },
    ...[0, 20, -20].map((clockStep) => ({
        title: `lets the drain go on after 60 s without a pull in progress, if the cluster's clock steps by ${clockStep} s`,
        start,
        async play(scene: Scene) {
            scene.apps.add(DB);
            const { world } = scene.sim;
            const w3 = scene.sim.getHost("w3");
            scene.once(isPullPodCreation, () => {
                w3.cniError = "no address left";
                world.clock.after(10, () => Object.assign(world, { clockSkew: clockStep }));
            });
            scene.once(
                ({ detail }) => /^DELETE .*pulumi-mke-pull/.test(detail),
                () => (w3.cniError = undefined),
            );
            await scene.up(REPLACED);
            assert.match(scene.log.join("\n"), /pulling images … done for 0 of 1 image after 6\d\.\d s/);
        },
    })),
    {
        title: "pulls one image at a time, starts none after the timeout, and lets the running pull end before the drain",
        start: { ...start, all: { drain: { timeout: 100 } } },
        async play(scene) {
            for (const name of ["a", "b", "c"]) scene.apps.add({ name, on: ["w1"] });
            const w3 = scene.sim.getHost("w3");
            w3.pullSeconds = 90;
            scene.once(isCordon, () => (w3.pullSeconds = 1));
            await scene.up(REPLACED);
            assert.equal(createdPullPods(scene).length, 2);
            assert.match(scene.log.join("\n"), /are not pulled ahead: `drain.timeout` has passed/);
            assert.match(scene.log.join("\n"), /pulling images … done for 2 of 3 images after 1[89]\d\.\d s/);
        },
    },
    {
        title: "waits for a registry that fails briefly just before the timeout",
        start: { ...start, all: { drain: { timeout: 100 } } },
        async play(scene) {
            scene.apps.add(DB);
            const w3 = scene.sim.getHost("w3");
            const { clock } = scene.sim.world;
            w3.pullSeconds = 90;
            scene.once(isPullPodCreation, () => {
                clock.after(85, () => w3.missingImages.add("db"));
                clock.after(130, () => w3.missingImages.clear());
            });
            await scene.up(REPLACED);
            assert.match(scene.log.join("\n"), /pulling images … done for 1 of 1 image after 1[3-9]\d\.\d s/);
        },
    },
    {
        title: "pulls the images of the next pod, as admission completes it, and not those of the running pod",
        start,
        async play(scene) {
            const [pod = assert.fail("no pod")] = scene.apps.add(DB).pods;
            const makeStale = (object: KubeObject) => editContainer({ image: "db:old" })(object, { isDryRun: false });
            scene.sim.cluster.store.update(RESOURCES.pods, pod.object.metadata.name, makeStale, "default");
            scene.sim.getHost("w3").missingImages.add("db:old");
            scene.apps.admitPod = editContainer({ image: "mirror/db" });
            await scene.up(REPLACED);
            assert.deepEqual(
                createdPullPods(scene)
                    .flatMap(containersOf)
                    .map(({ image }) => image),
                ["mirror/db"],
            );
        },
    },
    {
        title: "only warns of a pull error if an operator makes the next pod",
        start,
        async play(scene) {
            scene.apps.add({ ...DB, kind: "Custom", owner: { apiVersion: "example.com/v1", kind: "Database" } });
            const { missingImages } = scene.sim.getHost("w3");
            missingImages.add("db");
            scene.once(isEviction, () => missingImages.clear());
            await scene.up(REPLACED);
            assert.match(scene.warnings, /Node w3 cannot pull an image of default\/db/);
        },
    },
    {
        title: "evicts nothing if the successor fails during the pull",
        start,
        async play(scene) {
            const db = scene.apps.add(DB);
            const w3 = scene.sim.getHost("w3");
            w3.pullSeconds = 200;
            scene.once(isPullPodCreation, () => scene.sim.world.clock.after(10, () => w3.powerOff()));
            assert.match(await scene.tryUp(REPLACED), /the new node w3 cannot do its work yet/);
            assert.match(scene.log.join("\n"), /pulling images … done for 0 of 1 image after \d\d\.\d s/);
            assert.deepEqual([db.minServing, scene.sim.events.filter(isCordon)], [1, []]);
        },
    },
    ...Object.entries({ "checks for losses": 1, "chooses images": 4 }).map(([what, position]) => ({
        title: `asks about no further pod after Ctrl-C while it ${what}`,
        start,
        async play(scene: Scene) {
            for (const name of ["a", "b", "c"]) scene.apps.add({ name, on: ["w1"] });
            let dryRuns = 0;
            scene.apps.admitPod = ({ metadata }) => {
                if (metadata.namespace === "default" && ++dryRuns === position) scene.cancel();
            };
            assert.match(await scene.tryUp(REPLACED), /cancelled/);
            assert.equal(dryRuns, position);
        },
    })),
    {
        title: "deletes its pod after Ctrl-C",
        start,
        async play(scene) {
            const db = scene.apps.add(DB);
            scene.sim.getHost("w3").pullSeconds = 200;
            scene.once(isPullPodCreation, scene.cancel);
            assert.match(await scene.tryUp(REPLACED), /cancelled/);
            assert.deepEqual([db.minServing, leftovers(scene.sim, ["w1", "w3"])], [1, []]);
        },
    },
    ...Object.entries({ retry: "w3", revert: "w1" }).map(([next, pool]) => ({
        title: `leaves a pod after a kill, which a refresh reports and the ${next} deletes`,
        start: { ...start, plain: true },
        async play(scene: Scene) {
            const db = scene.apps.add({ ...DB, namespace: "kube-system" });
            scene.sim.getHost("w3").pullSeconds = 20;
            scene.once(isPullPodCreation, () => scene.sim.world.clock.after(5, scene.kill));
            await scene.tryUp(REPLACED);
            await scene.wait();
            assert.equal(existingPullPods(scene).length, 1);
            await scene.refresh();
            assert.match(scene.log.join("\n"), /Node w3 may still have pods that pulled images for the drain of w1/);
            assert.equal(await scene.preview({ pools: { pool } }), "");
            await scene.up({ pools: { pool } });
            assert.deepEqual([db.nodes, leftovers(scene.sim, [pool])], [[pool], []]);
            assert.doesNotMatch(scene.warnings, /pulumi-mke-pull/);
        },
    })),
]);
