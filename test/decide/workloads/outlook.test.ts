import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { parseBudget } from "../../../provider/adapters/kube/budgets";
import { parseNode } from "../../../provider/adapters/kube/parse";
import { parseWorkloadPod } from "../../../provider/adapters/kube/workloads";
import { findBlockingBudgets } from "../../../provider/decide/workloads/budgets";
import { discountCrashLoops, isGone, startTimeLeft, staysDown } from "../../../provider/decide/workloads/pod-outlook";
import { type NodeRoom, roomLoss } from "../../../provider/decide/workloads/room";
import type { DisruptionBudget, OwnerObject, WorkloadPod } from "../../../provider/model/drains/workloads";

const NOW = Date.parse("2026-01-01T12:00:00Z");
const OWNER = { apiVersion: "apps/v1", kind: "ReplicaSet", namespace: "shop", name: "api" };
const BACK_OFF = { waiting: { reason: "CrashLoopBackOff" } };
const ago = (seconds: number): string => new Date(NOW - seconds * 1000).toISOString();
const running = (seconds: number): object => ({ running: { startedAt: ago(seconds) } });
const crashed = (from: number, to: number, reason = "Error"): object => ({
    terminated: { exitCode: 1, reason, startedAt: ago(from), finishedAt: ago(to) },
});
let count = 0;

/** `since` is the age of its Ready condition. */
function pod({
    age = 3600,
    since = 3600,
    isReady = false,
    state = running(since),
    lastState = {},
    cpu = "0",
} = {}): WorkloadPod {
    const name = `api-${(count += 1)}`;
    return parseWorkloadPod({
        metadata: {
            name,
            uid: name,
            namespace: "shop",
            labels: { app: "api" },
            ownerReferences: [{ ...OWNER, controller: true }],
        },
        spec: { nodeName: "w1", containers: [{ name: "main", readinessProbe: {}, resources: { requests: { cpu } } }] },
        status: {
            phase: "Running",
            startTime: ago(age),
            conditions: [{ type: "Ready", status: isReady ? "True" : "False", lastTransitionTime: ago(since) }],
            containerStatuses: [{ name: "main", state, lastState }],
        },
    });
}
const healthy = (since = 3600, lastState = {}): WorkloadPod => pod({ isReady: true, since, lastState });
const broken = (age = 3600): WorkloadPod => pod({ age, since: age, state: BACK_OFF, lastState: crashed(31, 30) });
const flapping = (): WorkloadPod => pod({ since: 30, state: BACK_OFF, lastState: crashed(90, 30) });

describe("the outlook of a pod", () => {
    for (const [title, change, expected] of [
        ["is gone once it is deleted and has exited", {}, true],
        ["is not gone while a container may run", { phase: "Running" }, false],
        ["is not gone before its deletion", { deleting: false }, false],
        ["is not gone while its volume may be mounted", { gracePeriod: { startsAt: 0, endsAt: 30 } }, false],
    ] as const)
        it(title, () =>
            assert.equal(isGone({ deleting: true, phase: "Failed", claims: ["data"], ...change }), expected),
        );

    for (const [title, subject, seconds, isDown] of [
        ["a slow start", pod({ age: 300 }), 600, false],
        ["a start of more than 15 minutes", pod({ age: 901 }), 0, false],
        ["a start after a reboot", pod({ age: 300, since: 5, lastState: crashed(99, 60, "Unknown") }), 600, false],
        ["a start after repeated crashes", pod({ age: 300, since: 5, lastState: crashed(99, 60) }), 0, false],
        ["a new pod's first crashes", broken(60), 0, false],
        ["a crash at every start", broken(200), 0, true],
        ["readiness between crashes", flapping(), 0, false],
        ["a missing image", pod({ state: { waiting: { reason: "ImagePullBackOff" } } }), 0, true],
    ] as const)
        it(`allows ${seconds} s more for ${title}, which ${isDown ? "lasts" : "may pass"}`, () =>
            assert.deepEqual([startTimeLeft(subject, NOW) / 1000, staysDown(subject, NOW)], [seconds, isDown]));

    for (const [title, pods, ready] of [
        ["discounts a pod between two crashes", [healthy(30, crashed(390, 330))], 0],
        ["discounts a new pod whose sibling crashes after a minute", [healthy(30), flapping()], 0],
        ["counts a pod that has outlived its sibling", [healthy(200), flapping()], 1],
        ["counts a pod that has outlived its own crashes", [healthy(30, crashed(71, 70))], 1],
        ["counts a pod after a single crash", [healthy(30, crashed(90, 31))], 1],
        ["counts a pod with a claim", [{ ...healthy(30), claims: ["data"] }, flapping()], 1],
    ] as const)
        it(title, () =>
            assert.equal(
                discountCrashLoops({ ...OWNER, pods, ready: 1, replicas: 2, isScalable: true }, NOW).ready,
                ready,
            ),
        );
});

describe("a budget with minAvailable: 1", () => {
    /** Whether each hold is permanent. */
    function forecast(
        here: readonly WorkloadPod[],
        elsewhere: readonly WorkloadPod[],
        spec = {},
        set?: OwnerObject,
    ): boolean[] {
        const pods = [...here, ...elsewhere];
        const currentHealthy = pods.filter(({ state }) => state === "ready").length;
        const budget: DisruptionBudget = parseBudget({
            metadata: { namespace: "shop", name: "api" },
            spec: { selector: { matchLabels: { app: "api" } }, ...spec },
            status: { observedGeneration: 1, desiredHealthy: 1, currentHealthy, expectedPods: pods.length },
        });
        const leaving = here.map((one) => ({ ...one, ...(one.state === "ready" && { ready: true as const }) }));
        const evidence = { pods, now: NOW, statefulSets: new Map(here.map(({ uid }) => [uid, set])) };
        return findBlockingBudgets(leaving, [budget], evidence).map(({ isPermanent }) => isPermanent);
    }

    for (const [title, here, elsewhere, expected] of [
        ["holds a broken pod for good if all are broken", [broken()], [broken()], [true]],
        ["holds a broken pod until another has started", [broken()], [pod()], [false]],
        ["releases a broken pod if another is healthy", [broken()], [healthy()], []],
        ["releases a Pending pod", [{ ...broken(), phase: "Pending" }], [broken()], []],
        ["holds the only healthy pod for good", [healthy()], [broken()], [true]],
        ["may release the only healthy pod once the broken one has moved", [healthy(), broken()], [], [false]],
    ] as const)
        it(title, () => assert.deepEqual(forecast(here, elsewhere), expected));

    it("releases broken pods under AlwaysAllow", () =>
        assert.deepEqual(forecast([broken()], [broken()], { unhealthyPodEvictionPolicy: "AlwaysAllow" }), []));

    const SET = { isDeleted: false, replicas: 1, minReadySeconds: 0, selector: [], isOrdered: true };
    for (const [title, owner, podLabels, isPermanent] of [
        ["holds the single pod of a plain StatefulSet for good", undefined, { app: "api" }, true],
        ["may be lifted by the owner of a StatefulSet", OWNER, { app: "api" }, false],
        ["may be lifted by a failover if it selects a role", undefined, {}, false],
    ] as const)
        it(title, () =>
            assert.deepEqual(
                forecast([{ ...healthy(), ownerKind: "StatefulSet" }], [], {}, { ...SET, owner, podLabels }),
                [isPermanent],
            ),
        );
});

describe("the room after a shrink", () => {
    const using = (cpu: string, change: Partial<WorkloadPod> = {}): WorkloadPod => ({ ...pod({ cpu }), ...change });
    const node = parseNode({
        metadata: { name: "w2", uid: "2", resourceVersion: "1" },
    });
    const room = (...pods: WorkloadPod[]): NodeRoom => ({ node, allocatable: { cpu: 2, pods: 3 }, pods });
    const tainted = { ...node, taints: [{ key: "gpu", value: "", effect: "NoSchedule" }] };
    for (const [title, displaced, rooms, kind] of [
        ["suffices for an exact fit", [using("100m"), using("100m")], [room(using("1800m"))], undefined],
        ["is short if it is fragmented", [using("1")], [room(using("1.4")), room(using("1.4"))], "no-room"],
        [
            "is short for two workloads together",
            [using("1.8"), using("0.5", { owner: undefined })],
            [room()],
            "no-room",
        ],
        ["is short at the pod limit", [using("0")], [room(pod(), pod(), pod())], "no-room"],
        ["excludes a tainted Node", [using("1")], [{ ...room(), node: tainted }], "no-room"],
        ["includes that of Jobs", [using("1")], [room(using("2", { restartPolicy: "Never" }))], undefined],
        ["includes that of lower priorities", [using("1")], [room(using("2", { priority: -1 }))], undefined],
        ["may grow with an autoscaler", [using("1")], [room(using("2", { name: "karpenter-1" }))], "needs-autoscaler"],
        ["may grow with unmanaged workers", [using("3")], [{ ...room(), isUnmanagedWorker: true }], "needs-autoscaler"],
    ] as const)
        it(title, () => assert.equal(roomLoss({ displaced, rooms, mayChange: false })[0]?.kind, kind));
});
