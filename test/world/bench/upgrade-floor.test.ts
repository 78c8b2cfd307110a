/**
 * Tests the computation of an upgrade's floor, the time that k0s and the pods need with any tool. Times in this file
 * are seconds since 1970.
 */
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { countEvictions, upgradeFloor } from "./upgrade-floor";
import type { HostRecording, WatchedObject, WatchEvent } from "./upgrade-recording";

const READY = { type: "Ready", status: "True" };
const CONDITIONS = {
    unscheduled: [],
    notReady: [{ type: "Ready", status: "False" }],
    ready: [READY],
    evicted: [READY, { type: "DisruptionTarget", status: "True", reason: "EvictionByEvictionAPI" }],
    tainted: [{ type: "DisruptionTarget", status: "True", reason: "DeletionByTaintManager" }],
    deleted: [],
};

/** The time at which an object entered each state. */
type States = readonly (readonly [number, keyof typeof CONDITIONS])[];

type JournalLine = readonly [time: number, text: string];

/** A host whose k0s takes 2 s to stop, is started 1 s later, and serves its status after another 4 s. */
function restartedHost(name: string, stoppingAt: number, ...otherLines: readonly JournalLine[]): HostRecording {
    const lines: readonly JournalLine[] = [
        ...otherLines,
        [stoppingAt, "systemd[1]: Stopping k0sworker.service - k0s - Zero Friction Kubernetes..."],
        [stoppingAt + 2, "systemd[1]: Stopped k0sworker.service - k0s - Zero Friction Kubernetes."],
        [stoppingAt + 3, "systemd[1]: Started k0sworker.service - k0s - Zero Friction Kubernetes."],
        ...bundleImport("new.tar", stoppingAt + 4, stoppingAt + 5),
        [stoppingAt + 7, 'k0s[9]: level=info msg="Listening address /run/k0s/status.sock" component=status'],
    ];
    return { name, journal: lines.map(([time, text]) => `${time}.000000 ${name} ${text}`).join("\n") };
}

function bundleImport(file: string, startedAt: number, loadedAt: number): JournalLine[] {
    return [
        [startedAt, `k0s[9]: level=info msg="Loading OCI bundle /var/lib/k0s/images/${file}"`],
        [loadedAt, `k0s[9]: level=info msg="OCI bundle /var/lib/k0s/images/${file} loaded"`],
    ];
}

/** Returns the watch events for renewals of a Node's Lease. Each event arrives 1 s after its renewal. */
function leaseRenewals(name: string, ...times: number[]): WatchEvent[] {
    return times.map((time) => ({
        time: (time + 1) * 1000,
        type: "MODIFIED",
        object: {
            kind: "Lease",
            metadata: { name, uid: `lease-${name}`, resourceVersion: String(time) },
            spec: { renewTime: new Date(time * 1000).toISOString() },
        },
    }));
}

/** Returns a watch event for each state. A pod's owner is the part of its name before the first hyphen. */
function history(kind: WatchedObject["kind"], name: string, nodeName: string, ...states: States): WatchEvent[] {
    const ownerReferences = [{ uid: name.split("-")[0] ?? "" }];
    return states.map(([time, state]) => ({
        time: time * 1000,
        type: state === "deleted" ? "DELETED" : "MODIFIED",
        object: {
            kind,
            metadata: { name, uid: name, resourceVersion: String(time), ownerReferences },
            spec: kind === "Node" || state === "unscheduled" ? {} : { nodeName },
            status: { conditions: CONDITIONS[state] },
        },
    }));
}

function pod(name: string, nodeName: string, ...states: States): WatchEvent[] {
    return history("Pod", name, nodeName, ...states);
}

function floorOf(hosts: readonly HostRecording[], ...events: readonly WatchEvent[][]) {
    return upgradeFloor({ start: 10_000, end: 500_000, hosts, events: events.flat().sort((a, b) => a.time - b.time) });
}

/** Evaluates the events together with a restart of w1 that begins at 100 s, ends at 110 s and has a floor of 9 s. */
function floorWithRestart(...events: readonly WatchEvent[][]) {
    return floorOf([restartedHost("w1", 100)], leaseRenewals("w1", 95, 110, 120), ...events);
}

describe("countEvictions", () => {
    it("counts each pod once that a drain or a taint has evicted, and no pod that a rollout has replaced", () => {
        const events = [
            pod("web-1", "w1", [10, "ready"], [50, "evicted"], [51, "evicted"], [53, "deleted"]),
            pod("web-2", "w1", [10, "ready"], [400, "tainted"]),
            pod("proxy-1", "w1", [10, "ready"], [60, "deleted"]),
        ].flat();
        assert.equal(countEvictions({ start: 0, end: 500_000, hosts: [], events }), 2);
    });
});

describe("upgradeFloor", () => {
    it("counts only the restart of a node whose pods keep running", () => {
        const { total, nodes } = floorWithRestart(pod("web-1", "w1", [10, "ready"], [112, "ready"]));
        assert.deepEqual([total, nodes], [9, [{ name: "w1", drain: 0, restart: 9, recovery: 0 }]]);
    });

    it("counts the stop, and the start until the new kubelet's first Lease renewal", () => {
        assert.deepEqual(floorWithRestart(leaseRenewals("w2", 105)), {
            total: 9,
            imageImport: 0,
            nodes: [{ name: "w1", drain: 0, restart: 9, recovery: 0 }],
        });
    });

    it("counts the start until k0s serves its status, if the kubelet is faster", () => {
        assert.equal(floorOf([restartedHost("w1", 100)], leaseRenewals("w1", 104)).total, 6);
    });

    it("adds up consecutive restarts, and leaves out the pause between them", () => {
        const hosts = [restartedHost("w1", 100), restartedHost("w2", 300)];
        assert.equal(floorOf(hosts, leaseRenewals("w1", 110), leaseRenewals("w2", 320)).total, 28);
    });

    it("counts the time of concurrent restarts once", () => {
        const hosts = [restartedHost("w1", 100), restartedHost("w2", 104)];
        assert.equal(floorOf(hosts, leaseRenewals("w1", 110), leaseRenewals("w2", 112)).total, 11);
    });

    it("counts each eviction until the pod is deleted and replaced, but not the delay before the next eviction", () => {
        const { total, nodes } = floorWithRestart(
            pod("web-1", "w1", [10, "ready"], [50, "evicted"], [53, "deleted"]),
            pod("web-3", "w2", [51, "notReady"], [56, "ready"]),
            pod("web-2", "w1", [10, "ready"], [70, "evicted"], [78, "deleted"]),
            pod("web-4", "w2", [71, "notReady"], [72, "ready"]),
            pod("other-1", "w2", [50, "notReady"], [69, "ready"]),
        );
        assert.deepEqual({ drain: nodes[0]?.drain, total }, { drain: 14, total: 23 });
    });

    it("counts the slower replacement if two pods of one owner are evicted together", () => {
        const { nodes } = floorWithRestart(
            pod("web-1", "w1", [10, "ready"], [50, "evicted"], [52, "deleted"]),
            pod("web-2", "w1", [10, "ready"], [50, "evicted"], [52, "deleted"]),
            pod("web-3", "w2", [51, "notReady"], [53, "ready"]),
            pod("web-4", "w2", [51, "notReady"], [58, "ready"]),
            pod("web-5", "w2", [80, "notReady"], [90, "ready"]),
        );
        assert.equal(nodes[0]?.drain, 8);
    });

    it("leaves out the time that a replacement waits for the uncordon", () => {
        const { total } = floorWithRestart(
            pod("db-1", "w1", [10, "ready"], [50, "evicted"], [53, "deleted"]),
            pod("db-2", "w1", [53, "unscheduled"], [140, "notReady"], [144, "ready"]),
        );
        assert.equal(total, 16, "3 s for the eviction, 9 s for the restart and 4 s for the replacement must count");
    });

    it("counts the time until the Node and its pods have recovered from the restart", () => {
        const { total, nodes } = floorWithRestart(
            history("Node", "w1", "w1", [111, "notReady"], [113, "ready"]),
            pod("proxy-1", "w1", [10, "ready"], [112, "notReady"], [121, "notReady"], [125, "ready"]),
        );
        assert.deepEqual({ recovery: nodes[0]?.recovery, total }, { recovery: 14, total: 23 });
    });

    it("leaves out the probe pod, other nodes' pods, and pods whose failure the restart did not cause", () => {
        const { total } = floorWithRestart(
            pod("pulumi-mke-probe-1", "w1", [111, "notReady"], [115, "ready"]),
            pod("proxy-2", "w2", [111, "notReady"], [115, "ready"]),
            pod("early-1", "w1", [90, "notReady"], [115, "ready"]),
            pod("late-1", "w1", [10, "ready"], [130, "notReady"], [140, "ready"]),
            pod("broken-1", "w1", [111, "notReady"]),
        );
        assert.equal(total, 9);
    });

    it("counts only the slowest image import, with k0s's delay of 10 s", () => {
        const hosts = [
            restartedHost("w1", 100, ...bundleImport("new.tar", 30, 35)),
            restartedHost("w2", 200, ...bundleImport("new.tar", 50, 60)),
        ];
        const { imageImport, total } = floorOf(hosts, leaseRenewals("w1", 110), leaseRenewals("w2", 210));
        assert.deepEqual({ imageImport, total }, { imageImport: 20, total: 38 });
    });

    it("leaves out the import of the renamed old bundle, and does not count an import during a restart twice", () => {
        const hosts = [restartedHost("w1", 100, ...bundleImport("new.tar.pulumi-mke-previous", 30, 40))];
        assert.equal(floorOf(hosts, leaseRenewals("w1", 110)).imageImport, 0);
    });

    it("leaves out the import of the old bundle during a restart", () => {
        const hosts = [restartedHost("w1", 100, ...bundleImport("new.tar.pulumi-mke-previous", 105, 109))];
        assert.equal(floorOf(hosts, leaseRenewals("w1", 110)).total, 5);
    });

    it("fails if the recording lacks a node's restart or its Lease renewal", () => {
        assert.throws(() => floorOf([{ ...restartedHost("w1", 100), journal: "" }]), /w1's journal lacks/);
        assert.throws(() => floorOf([restartedHost("w1", 100)], leaseRenewals("w1", 95)), /did not renew its Lease/);
    });
});
