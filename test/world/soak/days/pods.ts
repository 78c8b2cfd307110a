/** Unhealthy and short-lived pods, as the kubelet and Kubernetes' controllers report them. */
import assert from "node:assert/strict";
import { isWorkerName } from "../../engine/queries";
import { type App, RESOURCES } from "../../sim";
import { isActive, hasLabels, nodeOf, ownedBy } from "../../sim/apps/manifests";
import type { AppPod } from "../../sim/apps/pod";
import { scheduledStatus, SUCCEEDED_STATUS } from "../../sim/apps/pod-status";
import { isReady } from "../../sim/k0s/kubelet";
import type { KubeObject, NewObject } from "../../sim/model/store";
import type { Day } from "./day";

type Status = Record<string, unknown>;

const FIRST_BACK_OFF_SECONDS = 10;
const MAX_BACK_OFF_SECONDS = 300;
const CRASH_LOOP = { reason: "CrashLoopBackOff", message: "back-off restarting failed container=main" };

interface CrashOptions {
    /** The container is Ready for this many seconds after each start. */
    readonly uptime?: number;
    /** The seconds between the crashes of the first pods. */
    readonly stagger?: number;
    /** The name of the only pod that crashes. */
    readonly only?: string;
}

/** The back-off doubles after each crash, and starts over with a new kubelet. */
export function crashLoop({ sim }: Day, app: App, { uptime = 0, stagger = 0, only }: CrashOptions = {}): void {
    const timestamp = (seconds: number): string =>
        new Date(sim.world.clock.toEpochMs(seconds)).toISOString().replace(/\.\d+Z$/, "Z");
    const firstPods = [...app.pods];
    forEveryPod(app, (pod) => {
        if (only !== undefined && pod.object.metadata.name !== only) return;
        const currentKubelet = (): unknown => sim.cluster.kubelets.get(nodeOf(pod.object) ?? "");
        const isOld = firstPods.includes(pod);
        const starts: number[] = [];
        let kubelet = currentKubelet();
        let backOff = isOld ? MAX_BACK_OFF_SECONDS : FIRST_BACK_OFF_SECONDS;
        breakPod(pod, (healthy) => {
            if (!isReady(healthy)) return healthy;
            if (kubelet !== currentKubelet()) [kubelet, backOff] = [currentKubelet(), FIRST_BACK_OFF_SECONDS];
            if (starts.length === 0) starts.push(sim.now - (isOld ? stagger * firstPods.indexOf(pod) : 0));
            if (sim.now >= (starts.at(-1) ?? 0) + uptime + backOff) {
                starts.push(sim.now);
                backOff = Math.min(MAX_BACK_OFF_SECONDS, backOff * 2);
            }
            const start = starts.at(-1) ?? 0;
            const ready = sim.now < start + uptime;
            const times = {
                startTime: String(healthy["startTime"]),
                startedAt: timestamp(start),
                lastTransitionTime: timestamp(ready ? start : start + uptime),
            };
            const status = scheduledStatus({ ready, waiting: ready ? undefined : CRASH_LOOP }, times);
            const crashed = starts.at(ready ? -2 : -1);
            const lastState =
                crashed === undefined
                    ? {}
                    : {
                          terminated: {
                              exitCode: 1,
                              reason: "Error",
                              startedAt: timestamp(crashed),
                              finishedAt: timestamp(crashed + uptime),
                          },
                      };
            const [container] = status["containerStatuses"] as Status[];
            return {
                ...status,
                phase: "Running",
                containerStatuses: [{ ...container, restartCount: starts.length - 1, lastState }],
            };
        });
    });
}

/** The new ReplicaSet's one surge pod cannot pull its image, and the old ReplicaSet keeps all its replicas. */
export function stickRollout({ store }: Day, app: App): void {
    app.rollOut();
    const replicaSets = store.list(RESOURCES.replicaSets).filter((set) => hasLabels(set, { app: app.options.name }));
    const countPods = ({ metadata }: KubeObject): number =>
        app.pods.filter(({ object }) => isActive(object) && hasLabels(object, metadata.labels)).length;
    const [bad, good] = replicaSets.sort((one, other) => countPods(one) - countPods(other));
    assert(bad && good);
    replaceMethod(app, "syncDeployment", () => {
        while (countPods(good) < app.replicas) app.createPod(good);
        if (countPods(bad) > 0) return;
        const pod = app.createPod(bad);
        const waiting = { reason: "ImagePullBackOff", message: 'Back-off pulling image "shop:typo"' };
        breakPod(pod, (status) =>
            nodeOf(pod.object) === undefined ? status : scheduledStatus({ ready: false, waiting }),
        );
    });
}

/** Adds a pod that no application manages. It is Ready by default. */
export function addPod({ store, sim }: Day, nodeName: string, { metadata, spec, status }: NewObject): void {
    const now = sim.cluster.now();
    store.create(RESOURCES.pods, {
        metadata: { namespace: "default", ...metadata },
        spec: {
            nodeName,
            containers: [{ name: "main", image: "busybox" }],
            restartPolicy: "Always",
            terminationGracePeriodSeconds: 30,
            ...spec,
        },
        status: status ?? scheduledStatus({ ready: true }, { startTime: now, startedAt: now, lastTransitionTime: now }),
    });
}

/** Starts a Job every minute that runs for 150 s, and keeps the pods of the last three that finished. */
export function runCronJob(day: Day, count = 0): void {
    const { store, scene } = day;
    const workers = scene.usable.filter(isWorkerName);
    const name = `report-${count}`;
    const job = store.create(RESOURCES.jobs, { metadata: { name, namespace: "default" }, spec: {} });
    addPod(day, workers[count % workers.length] ?? "", {
        metadata: { name, ownerReferences: ownedBy(job) },
        spec: { restartPolicy: "OnFailure" },
    });
    day.after(150, () => store.update(RESOURCES.pods, name, (pod) => (pod.status = SUCCEEDED_STATUS), "default"));
    day.after(330, () =>
        [RESOURCES.pods, RESOURCES.jobs].forEach((resource) => store.delete(resource, name, "default")),
    );
    day.after(60, () => runCronJob(day, count + 1));
}

/** Replaces a private method of a simulated controller. Throws if the method no longer exists. */
export function replaceMethod(controller: object, name: string, method: () => void): void {
    assert(name in controller, `the simulation has no method ${name}`);
    Object.assign(controller, { [name]: method });
}

function forEveryPod(app: App, adapt: (pod: AppPod) => void): void {
    const createPod = app.createPod.bind(app);
    app.createPod = (...args) => {
        const pod = createPod(...args);
        adapt(pod);
        return pod;
    };
    app.pods.forEach(adapt);
}

/** Rewrites each status that the pod would report if it were healthy. The pod never counts as serving. */
function breakPod(pod: AppPod, rewrite: (healthy: Status) => Status): void {
    const setStatus = pod.setStatus.bind(pod);
    pod.setStatus = (status) => setStatus(rewrite(status));
    Object.defineProperty(pod, "isServing", { value: false });
}
