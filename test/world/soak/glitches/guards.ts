/** The situations of the glitch sweep. To cover a new guard, add a row in which it refuses. */
import assert from "node:assert/strict";
import { PRESERVE_DIRECTORY } from "../../../../provider/model/machine/directory-entries";
import type { UpOptions } from "../../engine/stack";
import { createAutopilotPlan } from "../../engine/manual-changes";
import type { Scene, SceneStart } from "../../engine/scene";
import type { SceneProgram, SharedInputs } from "../../engine/scene-program";
import { EDGE, label } from "../../engine/undeclared";
import { RESOURCES, type Simulation } from "../../sim";
import type { AppOptions } from "../../sim/apps/manifests";
import { ControllerDaemon } from "../../sim/k0s/controller";
import { syncSystemPods } from "../../sim/k0s/system-pods";

export interface Situation {
    /** The program is made of plain resources with `defaults: "v1"`, behind a network load balancer. */
    readonly start: SceneStart;
    /** Runs after the adoption, two minutes before the edit. */
    readonly prepare?: (scene: Scene) => void;
    readonly edit: Partial<SceneProgram>;
    readonly options?: UpOptions;
    /** The guard's error. Without it, the edit must succeed. */
    readonly refusal?: RegExp;
}

/** One controller without a Node keeps a worker's trial cheap. */
const workers = (pool: string, all: SharedInputs = {}): SceneStart => ({
    cp: "c1",
    role: "controller",
    pools: { pool },
    all,
});
const TWO_WORKERS = workers("w1 w2");
const CONTROLLERS: SceneStart = { cp: "c1 c2 c3", pools: { pool: "w1" } };

const DROP_W1 = { pools: { pool: "w2" } };
const REPLACE_W1 = { pools: { pool: "w1=w3 w2" } };
const DROP_C1 = { cp: "c2 c3" };
const DROP_C3 = { cp: "c1 c2" };

const MOVE: SharedInputs = { drain: { rules: [{ volumes: "move" }] } };
const PERMITTED: SharedInputs = { onUnreachable: "remove-from-cluster" };
const VIRTUAL_IP = "10.93.0.100";

const web = (...on: string[]): AppOptions => ({ name: "web", on, readiness: "probe", budget: { minAvailable: 1 } });
const database = (...on: string[]): AppOptions => ({
    name: "db",
    kind: "StatefulSet",
    on,
    volume: "local",
    readiness: "probe",
});
const running =
    (...apps: AppOptions[]) =>
    (scene: Scene): void => {
        for (const app of apps) scene.apps.add(app);
    };

/** The application's pods cannot start on this host. */
const failingOn =
    (name: string, app: AppOptions) =>
    (scene: Scene): void => {
        scene.apps.add(app);
        scene.sim.getHost(name).missingImages.add(app.name);
    };

const ONLY_COPY = /exists only on Node/;

export const SITUATIONS: Readonly<Record<string, Situation>> = {
    // Data (safety.md 15 and 38)
    volume: { start: TWO_WORKERS, prepare: running(database("w1")), edit: DROP_W1, refusal: ONLY_COPY },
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
    "unpreservable-files": {
        start: TWO_WORKERS,
        prepare({ sim }) {
            for (const path of ["/var/lib/k0s/audit.log", PRESERVE_DIRECTORY])
                sim.getHost("w1").files.write(path, "text");
        },
        edit: DROP_W1,
        refusal: /cannot preserve files/,
    },

    // Workloads (safety.md 21 and 38)
    budget: { start: TWO_WORKERS, prepare: running(web("w1")), edit: DROP_W1, refusal: /held by a disruption budget/ },
    "bare-pod": { start: TWO_WORKERS, prepare: addBarePod, edit: DROP_W1, refusal: /has no owner/ },
    "unfinished-pod": {
        start: workers("w1 w2", { drain: { timeout: 60, rules: [{ pods: "wait", selector: "app=job" }] } }),
        prepare: running({ name: "job", on: ["w1"] }),
        edit: DROP_W1,
        refusal: /has not finished/,
    },
    "no-room": {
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

    // Successors (safety.md 31, 32 and 43)
    "successor-daemon-set": {
        start: workers("w1"),
        prepare: failingOn("w3", { name: "agent", kind: "DaemonSet", readiness: "probe" }),
        edit: { pools: { pool: "w1=w3" } },
        refusal: /cannot do its work/,
    },
    "successor-network": {
        start: TWO_WORKERS,
        prepare: ({ sim }) => void (sim.getHost("w3").dropsPodTraffic = "inbound"),
        edit: REPLACE_W1,
        refusal: /cannot reach a pod on Node w3/,
    },
    "successor-label": {
        start: { ...workers("w1"), beforeAdoption: (scene) => label(scene, "w1", EDGE) },
        prepare: running({ name: "ingress", kind: "DaemonSet", nodeSelector: EDGE }),
        edit: { pools: { pool: "w1=w3" } },
        refusal: /label example.com\/edge/,
    },
    "successor-drop-in": {
        start: { ...workers("w1"), beforeAdoption: defineRuntimeClass },
        prepare: running({ name: "sandboxed", on: ["w1"], runtimeClassName: "gvisor" }),
        edit: { pools: { pool: "w1=w3" } },
        refusal: /gvisor.toml/,
    },
    "remaining-processes": {
        start: CONTROLLERS,
        prepare: breakSchedulerOfC2,
        edit: DROP_C3,
        refusal: /c3: .*kube-scheduler/,
    },
    "failed-join": {
        start: TWO_WORKERS,
        prepare: ({ sim }) => void sim.getHost("w3").failingScripts.set("install-service", "no space left on device"),
        edit: { pools: { pool: "w2 w3" } },
        options: { continueOnError: true },
        refusal: /"w3" did not join/,
    },
    "delete-first": {
        start: TWO_WORKERS,
        edit: { per: { w1: { triggers: [1], k0s: { version: "v1.37.1+k0s.0" } } } },
        refusal: /its successor could not join/,
    },

    // Access to the API (safety.md 20 and 37)
    balancer: { start: { ...CONTROLLERS, targets: "c3" }, edit: DROP_C3, refusal: /leads only to this controller/ },
    "virtual-ip": {
        start: { ...CONTROLLERS, balancer: claimVirtualIp },
        edit: DROP_C1,
        refusal: /is set up to claim it/,
    },
    "pinned-address": {
        start: CONTROLLERS,
        prepare: pinCniToC1,
        edit: DROP_C1,
        refusal: /is the only API endpoint of/,
    },
    "stranded-worker": {
        start: { ...CONTROLLERS, balancer: "none" },
        prepare: ({ sim }) => sim.addJoinedNode("w2", "worker"),
        edit: DROP_C1,
        refusal: /workers would lose API access/,
    },

    // The control plane and the run (safety.md 4, 8, 22, 24, 25 and 30)
    quorum: {
        start: CONTROLLERS,
        prepare: ({ sim }) => sim.getHost("c2").powerOff(),
        edit: DROP_C3,
        refusal: /quorum|not healthy|voting members/,
    },
    "unhealthy-bystander": {
        start: CONTROLLERS,
        prepare: ({ sim }) => sim.getHost("w1").powerOff(),
        edit: DROP_C3,
        refusal: /Node w1 is NotReady/,
    },
    minimum: {
        start: { ...CONTROLLERS, plane: { cluster: { minControllers: 3 } } },
        edit: DROP_C3,
        refusal: /minControllers/,
    },
    autopilot: {
        start: CONTROLLERS,
        prepare: ({ sim }) => void createAutopilotPlan(sim),
        edit: DROP_C3,
        refusal: /autopilot/,
    },
    k0sctl: { start: TWO_WORKERS, prepare: holdK0sctlLock, edit: DROP_W1, refusal: /k0sctl/ },
    "last-controller": { start: { cp: "c1" }, edit: { declare: () => [] }, refusal: /it is the last controller/ },
    "listed-host": {
        start: TWO_WORKERS,
        edit: { pools: { pool: "renamed=w1 w2" } },
        options: { continueOnError: true },
        refusal: /w1: .*still lists/,
    },
    unreachable: {
        start: TWO_WORKERS,
        prepare: ({ sim }) => sim.getHost("w1").powerOff(),
        edit: DROP_W1,
        refusal: /the host is unreachable/,
    },
    "living-predecessor": {
        start: { ...CONTROLLERS, all: PERMITTED },
        prepare: ({ sim }) => sim.getHost("c3").stopService(),
        edit: { cp: "c1 c2 c3=c4" },
        refusal: /all must be healthy/,
    },

    // No guard objects.
    "drop-worker": { start: workers("w1 w2", PERMITTED), prepare: running(web("w1", "w1")), edit: DROP_W1 },
    "drop-broken-worker": { start: TWO_WORKERS, prepare: ({ sim }) => sim.getHost("w1").stopService(), edit: DROP_W1 },
    "drop-controller": { start: CONTROLLERS, prepare: running(web("c3", "w1")), edit: DROP_C3 },
    "replace-worker": {
        start: workers("w1 w2", MOVE),
        prepare: running(web("w1", "w2"), database("w1")),
        edit: REPLACE_W1,
    },
    "replace-controller": { start: CONTROLLERS, prepare: running(web("c3", "w1")), edit: { cp: "c1 c2 c3=c4" } },
};

function addBarePod({ sim }: Scene): void {
    const { metadata } = sim.addPod("w1", { name: "shell", ownerKind: "" });
    const status = { phase: "Running", conditions: [{ type: "Ready", status: "True" }] };
    sim.cluster.store.update(RESOURCES.pods, metadata.name, (pod) => (pod.status = status), metadata.namespace);
}

function breakSchedulerOfC2({ sim }: Scene): void {
    const { daemon } = sim.getHost("c2").units;
    assert.ok(daemon instanceof ControllerDaemon);
    const { raw } = daemon.config;
    Object.assign(raw, { spec: { ...raw.spec, scheduler: { extraArgs: { "no-such-flag": "1" } } } });
}

/** k0sctl renews its lock for as long as it runs. */
function holdK0sctlLock(scene: Scene): void {
    scene.sim.getHost("w1").files.write("/run/lock/k0sctl", "0 k0sctl-other-client");
    scene.sim.world.clock.after(10, () => holdK0sctlLock(scene));
}

function defineRuntimeClass({ sim }: Scene): void {
    const runtime =
        '[plugins."io.containerd.cri.v1.runtime".containerd.runtimes.runsc]\nruntime_type = "io.containerd.runsc.v1"';
    sim.getHost("w1").files.write("/etc/k0s/containerd.d/gvisor.toml", `version = 3\n${runtime}\n`, 0o644);
    sim.cluster.store.create(RESOURCES.runtimeClasses, { metadata: { name: "gvisor" }, handler: "runsc" });
}

/** keepalived on c1 alone claims the external address. */
function claimVirtualIp(sim: Simulation): string {
    const host = sim.getHost("c1");
    Object.assign(host.options, { addresses: [VIRTUAL_IP] });
    const config = `vrrp_instance api {\n  virtual_ipaddress {\n    ${VIRTUAL_IP}/24\n  }\n}\n`;
    host.files.write("/etc/keepalived/keepalived.conf", config, 0o644);
    sim.world.network.addLoadBalancer(VIRTUAL_IP, [host], {}, true);
    return VIRTUAL_IP;
}

function pinCniToC1({ sim }: Scene): void {
    const { cluster } = sim;
    const containers = [
        { name: "agent", env: [{ name: "KUBERNETES_SERVICE_HOST", value: sim.getHost("c1").address }] },
    ];
    const spec = { template: { spec: { tolerations: [{ operator: "Exists" }], containers } } };
    cluster.store.create(RESOURCES.daemonSets, { metadata: { name: "cilium", namespace: "kube-system" }, spec });
    for (const [name, { host }] of cluster.kubelets) syncSystemPods(cluster, host, name);
}
