/** The rows of the grid: commonplace states of a cluster that are not the change's fault. */
import { isEviction, type Matcher } from "../../engine/events";
import { type AppOptions, launchUnmanaged, RESOURCES, terminateUnmanaged } from "../../sim";
import { StatusError } from "../../sim/servers/api-request";
import type { ChangeName } from "./changes";
import { type Day, WORKERS } from "./day";
import { addPod, crashLoop, replaceMethod, runCronJob, stickRollout } from "./pods";

/** Every change must pass in one run, unless it is listed in `refused` or `either`. */
export interface Condition {
    readonly arrange?: (day: Day) => unknown;
    /** Going on would do harm, or is forbidden. The preview must fail. */
    readonly refused?: readonly ChangeName[];
    /** Like `refused`, if the workers connect to one controller. */
    readonly refusedWithoutBalancer?: readonly ChangeName[];
    /** A pass and a refusal by the preview are both right. A failure during the update is not. */
    readonly either?: readonly ChangeName[];
    /** A host that a passing run may leave unchanged. */
    readonly absent?: string;
    /** A Node that an administrator has cordoned, and that must not return to service. */
    readonly cordoned?: string;
    readonly hasNoComponents?: true;
}

const DRAINS = ["drop", "workers", "upgrade", "reboot"] as const;
/** A join is aborted while another Node is NotReady. A removal is not. */
const JOINS = ["add", "workers", "controllers"] as const;
const API: AppOptions = { name: "api", on: WORKERS, readiness: "probe" };
const DATABASE: AppOptions = { ...API, name: "db", kind: "StatefulSet", ordered: true, volume: "network" };
const OLD_DATABASE: AppOptions = { name: "old-db", kind: "StatefulSet", on: ["w3"] };
const EXPORTER: AppOptions = { name: "exporter", kind: "DaemonSet" };
const KEEP_ONE = { minAvailable: 1 };

export const CONDITIONS: Readonly<Record<string, Condition>> = {
    none: {},
    clutter: { arrange: addClutter },
    "pdb-single": { refused: DRAINS, arrange: ({ apps }) => apps.add({ ...API, on: ["w3"], budget: KEEP_ONE }) },
    "dead-worker": {
        refused: JOINS,
        either: ["drop", "upgrade", "reboot", "refresh"],
        absent: "w2",
        arrange: ({ sim }) => sim.getHost("w2").powerOff(),
    },
    "stuck-finalizer": { arrange: addStuckPod },
    // Kubernetes would not recreate db-1 or db-2.
    "set-first-broken": { refused: DRAINS, arrange: (day) => crashLoop(day, day.apps.add(DATABASE), { only: "db-0" }) },
    // An unmanaged worker dies without notice, and the cloud controller deletes its Node three minutes later.
    "spot-dies": {
        arrange(day) {
            launchUnmanaged(day.sim, "spot", 1);
            day.midRun(2, () => {
                day.sim.getHost("spot").powerOff();
                day.after(180, () => day.store.delete(RESOURCES.nodes, "spot"));
            });
        },
    },
    "no-ssh-worker": {
        refused: ["workers"],
        refusedWithoutBalancer: ["controllers"],
        either: ["upgrade", "reboot"],
        absent: "w2",
        arrange({ sim }) {
            sim.getHost("w2").addFirewallRule({ port: 22 });
            sim.world.disconnect(sim.getHost("w2"));
        },
    },
    "leftover-node": {
        refused: JOINS,
        arrange(day) {
            launchUnmanaged(day.sim, "spot", 1);
            day.after(60, () => day.sim.getHost("spot").powerOff());
        },
    },
    // 90 % of the CPU is requested, so two workers cannot hold the pods of three.
    "nearly-full": {
        refused: ["drop"],
        arrange: ({ apps }) => apps.add({ ...API, on: [...WORKERS, ...WORKERS, ...WORKERS], cpu: 0.6 }),
    },
    "oom-loop": {
        arrange: (day) => crashLoop(day, day.apps.add({ name: "api", on: WORKERS }), { uptime: 60, stagger: 120 }),
    },
    "plain-resources": { hasNoComponents: true },
    "pdb-crash-loop": {
        either: DRAINS,
        arrange: (day) => crashLoop(day, day.apps.add({ ...API, on: ["w2", "w3"], budget: KEEP_ONE })),
    },
    "pdb-single-set": {
        refused: DRAINS,
        arrange: ({ apps }) => apps.add({ ...DATABASE, on: ["w3"], budget: KEEP_ONE }),
    },
    autoscaler: {
        arrange(day) {
            launchUnmanaged(day.sim, "auto1", 1);
            day.midRun(2, () => {
                launchUnmanaged(day.sim, "auto2", 90);
                terminateUnmanaged(day.sim, "auto1", 180);
            });
        },
    },
    cordoned: { cordoned: "w2", arrange: (day) => taint(day, "w2", "unschedulable", { unschedulable: true }) },
    "ssh-outage": { arrange: (day) => day.midRun(3, () => interruptSsh(day, 30)) },
    "slow-pods": {
        arrange: ({ apps }) => apps.add({ ...API, name: "jvm", startSeconds: 360, budget: { maxUnavailable: 1 } }),
    },
    busy: { arrange: keepBusy },
    "api-outage": { arrange: (day) => day.midRun(3, () => interruptApi(day, 20)) },
    "daemon-oom-loop": { arrange: (day) => crashLoop(day, day.apps.add(EXPORTER), { uptime: 60, stagger: 60 }) },
    // `kubectl run debug --image=busybox -- sleep infinity`
    "debug-pod": {
        either: ["drop", "workers"],
        arrange: (day) => addPod(day, "w3", { metadata: { name: "debug", labels: { run: "debug" } } }),
    },
    "disk-pressure": {
        arrange(day) {
            day.sim.getHost("w2").hasDiskPressure = true;
            taint(day, "w2", "disk-pressure");
        },
    },
    // The disk outlives every node.
    "unused-zonal-claim": {
        either: ["drop"],
        arrange: ({ apps }) => apps.add({ ...OLD_DATABASE, volume: "zonal" }).scale(0),
    },
    "unused-local-claim": {
        refused: ["drop", "workers"],
        arrange: ({ apps }) => apps.add({ ...OLD_DATABASE, volume: "local" }).scale(0),
    },
};

/** A crash-looping Deployment and DaemonSet, a stuck rollout, a Pending pod, a broken last replica and a failed chart. */
function addClutter(day: Day): void {
    const { apps, store, manifests } = day;
    crashLoop(day, apps.add(API));
    stickRollout(day, apps.add({ ...API, name: "shop", budget: { maxUnavailable: 1 } }));
    apps.add({ name: "trainer", nodeSelector: { gpu: "true" } });
    crashLoop(day, apps.add(DATABASE), { only: "db-2" });
    crashLoop(day, apps.add(EXPORTER));
    // The simulation would delete a chart that is not in k0s.yaml.
    replaceMethod(manifests, "applyCharts", () => undefined);
    store.create(manifests.charts, {
        metadata: { name: "k0s-addon-chart-shop", namespace: "kube-system" },
        spec: { releaseName: "shop", version: "1" },
        status: { error: "chart not found" },
    });
}

/** During the run, applications are rolled, scaled in, deleted and installed, a DaemonSet is rolled, and Jobs start. */
function keepBusy(day: Day): void {
    const { apps, web, logAgent, losses } = day;
    const add = (name: string) => apps.add({ ...API, name, startSeconds: 20 });
    const [rolled, scaled, deleted] = [add("api-a"), add("api-b"), add("api-c")];
    const deploy = (): void => {
        rolled.rollOut();
        scaled.scale(1);
        losses.onScaledIn(scaled, 1);
        deleted.delete();
        losses.onScaledIn(deleted, 0);
        apps.add({ name: "fresh", replicas: 2 });
    };
    const evictsApi: Matcher = (event) => isEviction(event) && event.detail.includes("/api-");
    day.midRun(2, deploy, evictsApi);
    day.midRun(2, () => web.rollOut());
    day.midRun(0, () => {
        for (const [index, pod] of logAgent.pods.entries())
            day.after(20 * index, () => (logAgent.pods.includes(pod) ? pod.terminate() : undefined));
    });
    runCronJob(day);
}

/** The pod's containers have exited, and the operator that should remove its finalizer is gone. */
function addStuckPod(day: Day): void {
    const deletion = { deletionTimestamp: day.sim.cluster.now(), deletionGracePeriodSeconds: 0 };
    const containerStatuses = [
        { name: "main", ready: false, state: { terminated: { exitCode: 143, reason: "Error" } } },
    ];
    addPod(day, "w3", {
        metadata: { name: "orphan", finalizers: ["example.com/cleanup"], ...deletion },
        status: { phase: "Failed", conditions: [{ type: "Ready", status: "False" }], containerStatuses },
    });
}

function taint({ store }: Day, name: string, reason: string, spec: object = {}): void {
    const taints = [{ key: `node.kubernetes.io/${reason}`, effect: "NoSchedule" }];
    store.update(RESOURCES.nodes, name, (node) => (node.spec = { ...node.spec, ...spec, taints }));
}

/** Every SSH connection drops, and new ones are refused. */
function interruptSsh(day: Day, seconds: number): void {
    for (const host of day.sim.hosts) {
        const listener = host.listener.bind(host);
        host.listener = (port, ...rest) => (port === 22 ? undefined : listener(port, ...rest));
        day.sim.world.disconnect(host);
        day.after(seconds, () => (host.listener = listener));
    }
}

function interruptApi(day: Day, seconds: number): void {
    const { cluster } = day.sim;
    cluster.beforeRequest = () => {
        throw new StatusError(500, "InternalError", "etcdserver: request timed out");
    };
    day.after(seconds, () => (cluster.beforeRequest = undefined));
}
