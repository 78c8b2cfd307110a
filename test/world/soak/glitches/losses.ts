/** The rows of the glitch sweep in which a removal would lose data or workloads. */
import { PRESERVE_DIRECTORY } from "../../../../provider/model/machine/directory-entries";
import { makeNotReady } from "../../engine/brief-faults";
import { MOVE_STEPS } from "../../engine/move-steps";
import { isCordon, ran, type Scene } from "../../engine/scene";
import { EDGE, label } from "../../engine/undeclared";
import { CLOUDNATIVE_PG, RESOURCES } from "../../sim";
import { HOSTNAME, ZONE } from "../../sim/apps/manifests";
import { StatusError } from "../../sim/servers/api-request";
import {
    CONTROLLERS,
    database,
    DROP_C3,
    DROP_W1,
    failingOn,
    MOVE,
    ONLY_COPY,
    PERMITTED,
    REPLACE_W1,
    running,
    type Situation,
    TWO_WORKERS,
    web,
    workers,
} from "./situation";

/** Outlasts a brief glitch, and keeps the trial cheap. */
const BRIEF_DRAIN = { drain: { timeout: 60 } };
const REPLACE_ONLY_WORKER = { pools: { pool: "w1=w3" } };

export const LOSS_SITUATIONS: Readonly<Record<string, Situation>> = {
    // Data (safety.md 15 and 38)
    volume: {
        check: "what would be lost",
        loss: "volume",
        start: TWO_WORKERS,
        prepare: running(database("w1")),
        edit: DROP_W1,
        refusal: ONLY_COPY,
    },
    "volume-on-controller": { start: CONTROLLERS, prepare: running(database("c3")), edit: DROP_C3, refusal: ONLY_COPY },
    "volume-with-permission": {
        start: workers("w1 w2", PERMITTED),
        prepare: running(database("w1")),
        edit: DROP_W1,
        refusal: ONLY_COPY,
    },
    "volume-on-broken-node": {
        start: TWO_WORKERS,
        prepare(scene) {
            scene.apps.add(database("w1"));
            scene.sim.world.clock.after(10, () => scene.sim.getHost("w1").stopService());
        },
        edit: DROP_W1,
        refusal: ONLY_COPY,
    },
    "move-without-target": {
        loss: "no-copy",
        start: workers("w1 w2", MOVE),
        prepare(scene) {
            label(scene, "w1", EDGE);
            scene.apps.add({ ...database("w1"), nodeSelector: EDGE });
        },
        edit: DROP_W1,
        refusal: /cannot be moved/,
    },
    "recreate-without-peer": {
        start: workers("w1 w2", { drain: { rules: [{ volumes: "recreate", synced: "ready" }] } }),
        prepare: running(database("w1")),
        edit: DROP_W1,
        refusal: /no other Node has a replica/,
    },
    "volume-on-unready-node": {
        start: TWO_WORKERS,
        prepare(scene) {
            scene.apps.add(database("w1"));
            scene.sim.world.clock.after(10, () => makeNotReady(scene, "w1", 36_000));
        },
        edit: REPLACE_W1,
        refusal: ONLY_COPY,
    },
    "volume-after-drain": {
        check: "what would be lost after the drain",
        start: workers("w1 w2", { hooks: { beforeStop: ["sleep 5"] } }),
        prepare: (scene) => void scene.once(ran("sleep 5"), () => scene.apps.add(database("w1"))),
        edit: DROP_W1,
        refusal: ONLY_COPY,
    },
    "volume-on-later-worker": {
        start: TWO_WORKERS,
        prepare: running(database("w2")),
        edit: { pools: {} },
        command: (scene) => scene.destroy({ targets: ["w1", "w2"], parallel: 1 }),
        refusal: /stops before it erases w1, because .*\s+.*data-db-0/,
    },
    "zonal-volume": {
        start: TWO_WORKERS,
        prepare({ apps }) {
            for (const name of ["w1", "w2"]) apps.label(name, { [ZONE]: name });
            apps.add({ ...database("w1"), volume: "zonal" });
        },
        edit: DROP_W1,
        refusal: /node affinity that no remaining Node matches/,
    },
    "unused-volume": {
        loss: "unused-volume",
        start: TWO_WORKERS,
        prepare({ apps }) {
            for (const name of ["w1", "w2"]) apps.label(name, { [ZONE]: name });
            apps.add({ ...database("w1"), volume: "zonal" }).scale(0);
        },
        edit: DROP_W1,
        refusal: /\(claim default\/data-db-0\) has a node affinity/,
    },
    "deleted-claim": {
        loss: "deleted-claim",
        start: TWO_WORKERS,
        prepare: ({ apps }) => apps.add(database("w1")).claims.requestDeletion("data-db-0"),
        edit: DROP_W1,
        refusal: /has been deleted, and its volume is released/,
    },
    "last-copy": {
        loss: "last-copy",
        start: workers("w1 w2 w3", MOVE),
        async prepare(scene) {
            scene.apps.add(database("w1")).scale(0);
            scene.once(MOVE_STEPS["the volume's creation"], () => scene.sim.getHost("w2").powerOff());
            await scene.tryUp({ pools: { pool: "w2 w3" } });
        },
        edit: { pools: { pool: "w2 w3" } },
        refusal: /may be the last copy/,
    },
    "pod-with-data": {
        loss: "pod-with-data",
        start: workers("w1 w2", { drain: { podSelector: "app!=storage" } }),
        prepare: running({ name: "storage", on: ["w1"], volume: "hostPath" }),
        edit: DROP_W1,
        refusal: /is not evicted, and writes to a hostPath/,
    },
    "host-path": {
        loss: "host-path",
        start: TWO_WORKERS,
        prepare({ apps, sim }) {
            apps.add({ name: "storage", on: ["w1"], volume: "hostPath" });
            sim.getHost("w1").files.write("/var/lib/storage/data", "text");
        },
        edit: DROP_W1,
        refusal: /hostPath \/var\/lib\/storage .* files on Node w1/,
    },
    "released-volume": {
        loss: "released-volume",
        start: TWO_WORKERS,
        async prepare(scene) {
            const db = scene.apps.add({ ...database("w1"), reclaimPolicy: "Retain" });
            await scene.wait(10);
            db.scale(0);
            db.deleteClaim("data-db-0");
        },
        edit: DROP_W1,
        refusal: /is Released, and its reclaim policy retains/,
    },
    "unpreservable-files": {
        check: "the files that a reset preserves",
        start: TWO_WORKERS,
        prepare({ sim }) {
            for (const path of ["/var/lib/k0s/audit.log", PRESERVE_DIRECTORY])
                sim.getHost("w1").files.write(path, "text");
        },
        edit: DROP_W1,
        refusal: /cannot preserve files/,
    },

    // Workloads (safety.md 21 and 38)
    budget: {
        loss: "pod",
        start: TWO_WORKERS,
        prepare: running(web("w1")),
        edit: DROP_W1,
        refusal: /held by a disruption budget/,
    },
    "bare-pod": { loss: "bare-pod", start: TWO_WORKERS, prepare: addBarePod, edit: DROP_W1, refusal: /has no owner/ },
    "unfinished-pod": {
        loss: "unfinished-pod",
        start: workers("w1 w2", { drain: { timeout: 60, rules: [{ pods: "wait", selector: "app=job" }] } }),
        prepare: running({ name: "job", on: ["w1"] }),
        edit: DROP_W1,
        refusal: /has not finished/,
    },
    "no-room": {
        loss: "no-room",
        start: TWO_WORKERS,
        prepare: running({ name: "big", on: ["w1", "w2"], cpu: 1.5 }),
        edit: DROP_W1,
        refusal: /too little free cpu/,
    },
    "pod-cannot-start": {
        start: TWO_WORKERS,
        prepare: failingOn("w2", { name: "app", on: ["w1"], readiness: "probe" }),
        edit: DROP_W1,
        refusal: /ImagePullBackOff/,
    },
    "no-room-in-replacement": {
        start: workers("w1", BRIEF_DRAIN),
        prepare(scene) {
            Object.assign(scene.sim.getHost("w3").options, { cpus: 1 });
            scene.apps.add({ name: "big", on: ["w1"], cpu: 1.5 });
        },
        edit: REPLACE_ONLY_WORKER,
        refusal: /too little free cpu/,
    },
    "pinned-pod": {
        loss: "pinned-pod",
        start: workers("w1 w2", BRIEF_DRAIN),
        prepare: running({ name: "vpn", on: ["w1"], nodeSelector: { [HOSTNAME]: "w1" } }),
        edit: REPLACE_W1,
        refusal: /is pinned to the Node name w1/,
    },
    "rejected-pods": {
        loss: "rejected-pods",
        start: workers("w1 w2", BRIEF_DRAIN),
        prepare({ apps }) {
            const message = 'pods "app-1" is forbidden: violates PodSecurity "restricted:latest"';
            apps.add({ name: "app", on: ["w1"], readiness: "probe" }).createError = message;
            apps.admitPod = ({ metadata }) => {
                if (metadata.namespace === "default") throw new StatusError(403, "Forbidden", message);
            };
        },
        edit: DROP_W1,
        refusal: /violates PodSecurity/,
        evictsNothing: true,
    },
    "replica-failure": {
        loss: "replica-failure",
        start: workers("w1 w2", BRIEF_DRAIN),
        prepare({ apps }) {
            const app = apps.add({ name: "app", on: ["w1"], readiness: "probe" });
            app.createError = 'admission webhook "policy.example.com" denied the request';
            app.scale(2);
        },
        edit: DROP_W1,
        refusal: /ReplicaFailure: admission webhook/,
        evictsNothing: true,
    },
    "failed-pull": {
        start: workers("w1", BRIEF_DRAIN),
        prepare: failingOn("w3", { name: "app", on: ["w1"], readiness: "probe" }),
        edit: REPLACE_ONLY_WORKER,
        refusal: /cannot pull the images/,
        evictsNothing: true,
    },
    "crashing-pod": {
        loss: "starting",
        start: workers("w1 w2", BRIEF_DRAIN),
        prepare({ apps, sim }) {
            apps.add({ name: "app", on: ["w1"], readiness: "probe" });
            sim.getHost("w2").crashingImages.add("app");
        },
        edit: DROP_W1,
        refusal: /app has 0 of 1 Ready pods/,
    },
    "last-replica": {
        loss: "last-replica",
        start: workers("w1 w2", BRIEF_DRAIN),
        prepare({ apps, sim }) {
            sim.getHost("w2").missingImages.add("app");
            apps.add({ name: "app", on: ["w1", "w2"], readiness: "probe" });
        },
        edit: DROP_W1,
        refusal: /has its last Ready pod here/,
    },
    "cannot-return": {
        loss: "cannot-return",
        start: workers("w1 w2 w3", BRIEF_DRAIN),
        prepare({ apps, sim }) {
            const db = apps.add({ ...database("w2", "w1", "w3"), volume: "network", ordered: true });
            for (const host of sim.hosts) host.missingImages.add("db");
            sim.world.runAtomically(() => db.pods[0]?.terminate());
        },
        edit: { pools: { pool: "w2 w3" } },
        refusal: /would not recreate db-1/,
    },
    "spared-pod": {
        start: workers("w1 w2", { drain: { podSelector: "app!=app" } }),
        prepare: running({ name: "app", on: ["w1"], readiness: "probe" }),
        edit: DROP_W1,
        refusal: /is not evicted \(`drain.podSelector`\)/,
    },
    "no-pod": {
        loss: "no-pod",
        start: workers("w1 w2", BRIEF_DRAIN),
        prepare: addStuckOperator,
        edit: DROP_W1,
        refusal: /no new pod exists/,
    },
    "next-pod": {
        loss: "next-pod",
        start: workers("w1 w2 w3", BRIEF_DRAIN),
        async prepare(scene) {
            addStuckOperator(scene);
            await scene.up({ pools: { pool: "w2 w3" } }, { env: { PULUMI_MKE_ACCEPT_DEGRADED: "w1" } });
        },
        edit: { pools: { pool: "w3" } },
        refusal: /since an earlier drain/,
    },
    unschedulable: {
        loss: "unschedulable",
        start: workers("w1 w2", BRIEF_DRAIN),
        prepare(scene) {
            scene.apps.add({ name: "app", on: ["w1"], cpu: 1, readiness: "probe" });
            // Too late for the check of room.
            scene.once(isCordon, () => scene.apps.add({ name: "big", on: ["w2"], cpu: 2 }));
        },
        edit: DROP_W1,
        refusal: /is Pending/,
    },
    "fewer-nodes": {
        loss: "anti-affinity-fewer-nodes",
        start: workers("w1 w2", BRIEF_DRAIN),
        async prepare(scene) {
            scene.apps.add({ name: "app", on: ["w1", "w2"], antiAffinity: true, readiness: "probe" });
            // The first worker leaves, and its replica takes the only new Node.
            await scene.tryUp({ pools: { pool: "w3" } });
        },
        edit: { pools: { pool: "w3" } },
        refusal: /app has 1 of 2 .*\s+.*anti-affinity/,
    },
    "daemon-set": {
        loss: "daemon-set",
        start: workers("w1 w2", BRIEF_DRAIN),
        prepare({ apps, sim }) {
            sim.getHost("w2").missingImages.add("agent");
            apps.add({ name: "agent", kind: "DaemonSet", readiness: "probe" });
        },
        edit: DROP_W1,
        refusal: /works here, but not on w2/,
    },
};

function addBarePod({ sim }: Scene): void {
    const { metadata } = sim.addPod("w1", { name: "shell", ownerKind: "" });
    const status = { phase: "Running", conditions: [{ type: "Ready", status: "True" }] };
    sim.cluster.store.update(RESOURCES.pods, metadata.name, (pod) => (pod.status = status), metadata.namespace);
}

function addStuckOperator({ apps }: Scene): void {
    apps.add({ ...CLOUDNATIVE_PG, name: "pg", on: ["w1", "w2"], volume: "network" }).isStuck = true;
}
