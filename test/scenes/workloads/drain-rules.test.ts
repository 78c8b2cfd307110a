// @sampled
import assert from "node:assert/strict";
import { secret } from "@pulumi/pulumi";
import type { DrainArgs, DrainRule } from "pulumi-mke";
import { parse } from "yaml";
import { isEviction, isReset, type Scene } from "../../world/engine/scene";
import { type AppOptions, ARGO_WORKFLOW, CLOUDNATIVE_PG, HOSTNAME, RESOURCES } from "../../world/sim";
import { ownedBy } from "../../world/sim/apps/manifests";
import { describeScenes } from "../../world/engine/describe-scenes";

const DRAIN = { timeout: 90 };
const start = { cp: "c1", role: "controller", pools: { pool: "w1 w2" }, all: { drain: DRAIN } } as const;
const SET = { kind: "StatefulSet", volume: "local" } as const;
const DB: AppOptions = { ...SET, name: "db", on: ["w1", "w2"], readiness: "probe" };
const RECREATE: DrainRule = { volumes: "recreate", synced: "ready" };
const SYNCED = ["test -e /synced/$NAMESPACE/$POD/$NODE"];
const REBOOT = { args: { pool: { maintenance: { id: "1", reboot: "always" } } } } as const;

const replacing = (drain: DrainArgs = {}) => ({ pools: { pool: "w4 w2" }, all: { drain: { ...DRAIN, ...drain } } });
const custom = (kind: string) => ({ kind: "Custom", owner: { apiVersion: "example.com/v1", kind } }) as const;

function printedRules(error: string): DrainRule[] {
    return [...error.matchAll(/^ +(\{ namespace.*\}),?$/gm)].map(([, text = ""]) => parse(text) as DrainRule);
}

function namesIn({ sim }: Scene, pattern: RegExp): string[] {
    return sim.events.flatMap(({ detail }) => pattern.exec(detail)?.[1] ?? []);
}
const deletedClaims = (scene: Scene): string[] => namesIn(scene, /^DELETE .*\/persistentvolumeclaims\/(.+)/);

describeScenes("drain.rules", __filename, [
    {
        title: "takes neither a sibling with other containers nor a replica without a probe for a copy, and prints rules that work",
        start,
        async play(scene) {
            const parent = { apiVersion: "example.com/v1", kind: "Shop", name: "shop" };
            scene.apps.add({ ...DB, parent, name: "backups", on: ["w1"] });
            scene.apps.add({ ...DB, parent, on: ["w2"] });
            scene.apps.add({ ...SET, name: "unprobed", on: ["w1", "w2"] });
            scene.apps.add({ ...DB, name: "scaled", on: ["w2", "w1"] }).scale(1);
            const error = await scene.tryUp(replacing({ rules: [RECREATE] }));
            for (const reason of [
                /backups[^;]*same containers/,
                /unprobed[^;]*no readiness probe/,
                /scaled-1[^;]*no pod uses it/,
            ])
                assert.match(error, reason);
            assert.doesNotMatch(error, /volumes: "recreate"/);
            await scene.up(replacing({ rules: [...printedRules(error), RECREATE] }));
            assert.deepEqual([deletedClaims(scene), scene.erased], [[], ["w1"]]);
        },
    },
    {
        title: "deletes only the claims that a rule names, warns of each, and gives a Deployment a new claim",
        start,
        async play(scene) {
            scene.apps.add(DB);
            const cache = scene.apps.add({ name: "cache", on: ["w1"], volume: "local" });
            const rules: DrainRule[] = [{ ...RECREATE, selector: "app=db" }];
            assert.match(await scene.tryUp(replacing({ rules })), /data-cache/);
            await scene.up(replacing({ rules: [...rules, { volumes: "discard" }] }));
            assert.match(scene.warnings, /data-db-0 was deleted, for its peers/);
            assert.match(scene.warnings, /data-cache was deleted, and its data is lost/);
            assert.equal(cache.serving, 1);
        },
    },
    {
        title: "requires the synced commands before the drain, before the claim's deletion and before the erasure",
        start,
        async play(scene) {
            scene.apps.add({ ...SET, name: "db", on: ["w1", "w2"], antiAffinity: true });
            const { files } = scene.sim.getHost("c1");
            const change = replacing({ timeout: 30, rules: [{ volumes: "recreate", synced: SYNCED }] });
            assert.match(await scene.tryUp(change), /synced\[0\] exits with 1 for default\/db-0/);
            assert.deepEqual(scene.sim.events.filter(isEviction), []);
            for (const replica of ["db-0/w1", "db-1/w2"]) files.write(`/synced/default/${replica}`, "");
            scene.once(isEviction, () => files.remove("/synced/default/db-1/w2"));
            assert.match(await scene.tryUp(change), /data-db-0 waits, because synced\[0\]/);
            files.write("/synced/default/db-1/w2", "");
            assert.match(await scene.tryUp(change), /exits with 1 for default\/db-0/);
            assert.deepEqual([deletedClaims(scene), scene.erased], [["data-db-0"], []]);
            assert.match(await scene.tryUp(change), /exits with 1 for default\/db-0/);
            files.write("/synced/default/db-0/w4", "");
            await scene.up(change);
        },
    },
    {
        title: "reboots no second node while the synced commands fail",
        start,
        async play(scene) {
            scene.apps.add(DB);
            const { files } = scene.sim.getHost("c1");
            const change = { ...REBOOT, all: { drain: { timeout: 30, rules: [{ synced: ["test -e /synced"] }] } } };
            files.write("/synced", "");
            scene.once(isEviction, () => files.remove("/synced"));
            for (const run of [1, 2]) assert.match(await scene.tryUp(change), /synced\[0\]/, `run ${run}`);
            assert.equal(namesIn(scene, /^(reboot)$/).length, 1);
            files.write("/synced", "");
            await scene.up(change);
        },
    },
    {
        title: "runs the commands before each attempt to drain a Node that an administrator has cordoned",
        start,
        async play(scene) {
            scene.apps.add(DB);
            scene.sim.cluster.store.update(RESOURCES.nodes, "w1", (node) => {
                node.spec = { unschedulable: true };
            });
            const change = replacing({ timeout: 20, rules: [{ volumes: "move", synced: SYNCED }] });
            for (const run of [1, 2]) assert.match(await scene.tryUp(change), /synced\[0\]/, `run ${run}`);
            assert.deepEqual(scene.sim.events.filter(isEviction), []);
        },
    },
    {
        title: "creates a Deployment's discarded claim again despite Ctrl-C",
        start,
        async play(scene) {
            const cache = scene.apps.add({ name: "cache", on: ["w1"], volume: "local" });
            scene.once(({ detail }) => /^DELETE .*claims\//.test(detail), scene.cancel);
            assert.match(await scene.tryUp(replacing({ rules: [{ volumes: "discard" }] })), /cancelled/);
            await scene.wait(25);
            assert.equal(cache.serving, 1);
        },
    },
    {
        title: "withholds the output of a secret command",
        start,
        async play(scene) {
            scene.apps.add(DB);
            assert.match(
                await scene.tryUp(replacing({ timeout: 5, rules: [{ volumes: "move", synced: ["exit 3"] }] })),
                /exits with 3 .*it failed/,
            );
            const error = await scene.tryUp(
                replacing({ timeout: 5, rules: [{ volumes: "move", synced: [secret("exit 3")] }] }),
            );
            assert.match(error, /exits with 3 .*\s*.*output withheld/);
        },
    },
    {
        title: "evicts in order, waits for a pod to finish, skips one, and awaits no released pod",
        start,
        async play(scene) {
            for (const name of ["agent", "proxy", "web"]) scene.apps.add({ name, on: ["w1"] });
            scene.apps.add({ name: "pinned", nodeSelector: { [HOSTNAME]: "w1" } });
            const [job] = scene.apps.add({
                ...ARGO_WORKFLOW,
                name: "job",
                namespace: "ci",
                on: ["w1"],
                runSeconds: 200,
            }).pods;
            const rules: DrainRule[] = [
                { selector: "app=agent", pods: "skip" },
                { selector: "app=proxy", order: 100 },
                { selector: "app=pinned", pods: "release", order: 50 },
                { namespace: "ci", pods: "wait" },
            ];
            assert.match(await scene.tryUp(replacing({ rules, timeout: 20 })), /has not finished/);
            await scene.up(replacing({ rules, timeout: 300 }));
            assert.deepEqual(
                [namesIn(scene, /pods\/([a-z]+)-.*eviction$/), job?.hasFinished],
                [["web", "job", "pinned", "proxy"], true],
            );
        },
    },
    {
        title: "counts the pods that podSelector spares as losses",
        start,
        async play(scene) {
            scene.apps.add({ name: "storage", on: ["w1"], volume: "hostPath" });
            scene.apps.add({ ...ARGO_WORKFLOW, name: "job", on: ["w1"] });
            const spared = { podSelector: "app notin (storage,job)" };
            await scene.up({ all: replacing(spared).all });
            const error = await scene.tryUp(replacing(spared));
            assert.match(error, /storage\S* is not evicted, and writes to a hostPath/);
            assert.match(error, /job\S* is not evicted/);
            await scene.up(replacing({ ...spared, rules: printedRules(error).filter(({ pods }) => pods === "skip") }));
        },
    },
    {
        title: "evicts no pod that holds a deleted claim, in a reboot or a removal",
        start,
        async play(scene) {
            const db = scene.apps.add({ ...DB, on: ["w1"] });
            db.claims.requestDeletion("data-db-0");
            for (const change of [REBOOT, replacing()])
                assert.match(await scene.tryUp(change), /data-db-0 has been deleted/);
            assert.equal(db.minServing, 1);
        },
    },
    {
        title: "awaits neither an operator's pod for this node, nor a pod that has succeeded",
        start,
        async play(scene) {
            scene.apps.add({
                ...custom("InstanceManager"),
                name: "manager",
                nodeSelector: { [HOSTNAME]: "w1" },
            }).isStuck = true;
            const [step] = scene.apps.add({
                ...ARGO_WORKFLOW,
                name: "job",
                on: ["w1"],
                runSeconds: 80,
                budget: { minAvailable: 9 },
            }).pods;
            scene.on(() => step?.hasFinished && scene.sim.cluster.store.delete(RESOURCES.budgets, "job", "default"));
            await scene.up(replacing());
            assert.deepEqual([scene.erased, scene.warnings], [["w1"], ""]);
        },
    },
    {
        title: "reboots all nodes by default under batch pods of an unknown kind",
        start: { ...start, all: {} },
        async play(scene) {
            const owner = {
                apiVersion: "flyte.lyft.com/v1alpha1",
                kind: "flyteworkflow",
                operator: "runOnce",
            } as const;
            scene.apps.add({ ...ARGO_WORKFLOW, owner, name: "job", on: ["w1", "w2"] });
            await scene.up(REBOOT);
        },
    },
    {
        title: "prints a rule that ends the wait for a pod which its owner does not replace",
        start,
        async play(scene) {
            scene.apps.add({ ...custom("Task"), name: "task", on: ["w1"] }).isStuck = true;
            const rules = printedRules(await scene.tryUp(replacing({ timeout: 20 })));
            assert.deepEqual(rules, [{ namespace: "default", selector: "app=task", pods: "release" }]);
            await scene.up(replacing({ rules }));
        },
    },
    {
        title: "forgets that an operator was stuck once it has created a pod",
        start,
        async play(scene) {
            const app = scene.apps.add({ ...custom("PodSet"), name: "brokers", on: ["w1", "w2", "w2"] });
            app.isStuck = true;
            scene.once(isReset, () => (app.isStuck = false));
            await scene.up(replacing(), { env: { PULUMI_MKE_ACCEPT_DEGRADED: "w1" } });
            app.scale(2);
            await scene.up({ pools: { pool: "w4 w5" } });
            assert.equal(scene.warnings, "");
        },
    },
    {
        title: "deletes no claim while its storage class has no volume for the new replica",
        start,
        async play(scene) {
            const { store } = scene.sim.cluster;
            scene.apps.add(DB);
            store.update(RESOURCES.storageClasses, "simulated", (object) =>
                Object.assign(object, { provisioner: "kubernetes.io/no-provisioner" }),
            );
            assert.match(await scene.tryUp(replacing({ rules: [RECREATE], timeout: 10 })), /no Available volume/);
            assert.deepEqual(deletedClaims(scene), []);
            const spec = { storageClassName: "simulated", hostPath: { path: "/spare" } };
            store.create(RESOURCES.volumes, { metadata: { name: "spare" }, spec, status: { phase: "Available" } });
            await scene.up(replacing({ rules: [RECREATE] }));
        },
    },
    {
        title: "deletes an instance's network claim with its local one",
        start,
        async play(scene) {
            const { store } = scene.sim.cluster;
            scene.apps.add({ ...CLOUDNATIVE_PG, name: "pg", on: ["w1", "w2"] });
            const ownerReferences = ownedBy({ ...CLOUDNATIVE_PG.owner, metadata: { name: "pg" } });
            store.create(RESOURCES.claims, { metadata: { name: "pg-1-wal", namespace: "default", ownerReferences } });
            const volume = { name: "wal", persistentVolumeClaim: { claimName: "pg-1-wal" } };
            store.update(
                RESOURCES.pods,
                "pg-1",
                ({ spec }) => (spec?.["volumes"] as unknown[]).push(volume),
                "default",
            );
            await scene.up(replacing({ rules: [RECREATE] }));
            assert.deepEqual(deletedClaims(scene), ["pg-1-wal", "pg-1"]);
        },
    },
    {
        title: "takes a local volume that all workers match for safe only if it is on a network file system",
        start,
        async play(scene) {
            const { store } = scene.sim.cluster;
            scene.apps.add({ ...DB, on: ["w1"], volume: "network" });
            const nodeSelectorTerms = [{ matchExpressions: [{ key: HOSTNAME, operator: "Exists" }] }];
            const shared = {
                csi: undefined,
                local: { path: "/nfs/db" },
                nodeAffinity: { required: { nodeSelectorTerms } },
            };
            for (const { metadata } of store.list(RESOURCES.volumes))
                store.update(RESOURCES.volumes, metadata.name, ({ spec = {} }) => Object.assign(spec, shared));
            assert.match(
                await scene.tryUp(replacing({ rules: [{ volumes: "move" }] })),
                /would let the evicted pod start without the data/,
            );
            scene.sim.getHost("w1").networkMounts.push("/nfs");
            await scene.up(replacing());
        },
    },
]);
