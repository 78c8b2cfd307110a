import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { parseWorkloadPod } from "../../../provider/adapters/kube/workloads";
import { keepsFailingToMount, lastPullActivity } from "../../../provider/decide/workloads/pod-start";
import { selectImagesToPull } from "../../../provider/decide/workloads/pulls";
import { findStartFailure } from "../../../provider/decide/workloads/put-back";
import type { PodEvent } from "../../../provider/model/drains/pod-start";

const MINUTE = 60_000;
const NOW = Date.parse("2026-01-01T12:00:00Z");

function event(reason: string, minutesAgo: number, more: Partial<PodEvent> = {}): PodEvent {
    return { reason, message: "", fieldPath: "", count: 1, lastSeenAt: NOW - minutesAgo * MINUTE, ...more };
}

const ago = (minutes: number): string => new Date(NOW - minutes * MINUTE).toISOString();

/** The verdict on a pod with a claim and one container. */
function failureOf(ageMinutes: number, events: PodEvent[], container: object = {}): string | undefined {
    const state = { waiting: { reason: "ContainerCreating" } };
    const pod = parseWorkloadPod({
        metadata: { namespace: "default", name: "db-0", uid: "1" },
        spec: { nodeName: "w3", volumes: [{ name: "data", persistentVolumeClaim: { claimName: "data" } }] },
        status: {
            phase: "Pending",
            startTime: ago(ageMinutes),
            containerStatuses: [{ name: "db", state, ...container }],
        },
    });
    const waiting = "state" in container ? [] : [{ image: "db", reason: "ContainerCreating", message: "" }];
    return findStartFailure(pod, { waiting, events }, NOW);
}

describe("the images that a successor must pull", () => {
    const digest = `sha256:${"a".repeat(64)}`;
    const needsPull = (name: string, cached: string): boolean =>
        selectImagesToPull([{ name, policy: "IfNotPresent" }], [cached]).length > 0;

    it("exclude one that the Node lists under its full name", () => {
        const pairs = [
            ["redis", "docker.io/library/redis:latest"],
            ["docker.io/redis:7", "docker.io/library/redis:7"],
            ["bitnami/redis:7", "docker.io/bitnami/redis:7"],
            ["registry:5000/db", "registry:5000/db:latest"],
            [`quay.io/a/db:1@${digest}`, `quay.io/a/db@${digest}`],
        ] as const;
        for (const [name, cached] of pairs) assert.equal(needsPull(name, cached), false, name);
    });

    it("include one with another tag, digest or registry", () => {
        const pairs = [
            ["redis:7", "docker.io/library/redis:latest"],
            ["localhost/redis", "docker.io/localhost/redis:latest"],
            [`quay.io/a/db:1@${digest}`, "quay.io/a/db:1"],
        ] as const;
        for (const [name, cached] of pairs) assert.equal(needsPull(name, cached), true, name);
    });
});

describe("a pod's events", () => {
    it("show a pull in progress until that container's pull has ended", () => {
        const first = [event("Pulling", 5, { fieldPath: "a" }), event("Pulled", 3, { fieldPath: "a" })];
        assert.equal(lastPullActivity(first, NOW), NOW - 3 * MINUTE);
        assert.equal(lastPullActivity([...first, event("Pulling", 3, { fieldPath: "b" })], NOW), NOW);
    });

    it("show a lasting mount error only if it has recurred, and nothing has succeeded since", () => {
        const repeated = event("FailedAttachVolume", 3, { count: 4 });
        const cases = [
            [repeated],
            [event("FailedMount", 3)],
            [repeated, event("SuccessfulAttachVolume", 2)],
            [repeated, event("Pulling", 2)],
        ];
        assert.deepEqual(cases.map(keepsFailingToMount), [true, false, false, false]);
    });
});

describe("a pod on a successor", () => {
    it("is stuck if its kubelet has reported nothing for 15 minutes, unless the events may have expired", () => {
        assert.deepEqual(
            [14, 15, 70].map((minutes) => failureOf(minutes, [])),
            [undefined, "the kubelet has not mounted its volumes", undefined],
        );
    });

    it("is only slow for 15 minutes while its CSI calls time out or find an earlier one running", () => {
        for (const code of ["DeadlineExceeded", "Aborted"]) {
            const events = [event("FailedMount", 1, { message: `rpc error: code = ${code}`, count: 3 })];
            assert.deepEqual(
                [keepsFailingToMount(events), failureOf(14, events), failureOf(15, events)],
                [false, undefined, `FailedMount: rpc error: code = ${code}`],
            );
        }
    });

    it("is not stuck while the kubelet changes its volume's ownership", () => {
        assert.equal(failureOf(20, [event("FailedMount", 4), event("VolumePermissionChangeInProgress", 1)]), undefined);
    });

    it("is stuck between two crashes, but not once it has outlived them", () => {
        const runningFor = (minutes: number): object => ({
            state: { running: { startedAt: ago(minutes) } },
            lastState: { terminated: { exitCode: 1, startedAt: ago(minutes + 2), finishedAt: ago(minutes + 1) } },
        });
        assert.deepEqual(
            [0.5, 4].map((minutes) => failureOf(10, [], runningFor(minutes))),
            ["it keeps exiting", undefined],
        );
    });
});
