import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { awaitBriefOutage } from "../../../provider/decide/health/brief-outage";
import { statusOf } from "../../../provider/decide/dead-nodes/dead-nodes";
import { clusterProblems } from "../../../provider/decide/health/cluster-health";
import { cluster, controllerHost, member, node, NOW, stopped, workerHost } from "../build";

describe("a brief outage", () => {
    it("is dated by the kubelet's clock if that is behind, with or without access to the host", () => {
        const notReady = node("w1", { ready: false, readySince: NOW - 95_000, notReadyReason: "no CNI" });
        const verdictsWith = (renewedAt: number, observed = notReady) => {
            const facts = cluster({ nodes: [observed], heartbeats: { w1: renewedAt } });
            const identity = { nodeName: "w1", machineId: observed.machineId };
            return {
                waits: [workerHost("w1"), undefined].map(
                    (host) => awaitBriefOutage({ host, node: observed, member: undefined }, facts) !== undefined,
                ),
                isTransient: clusterProblems(facts, { nodeNames: [], memberIds: [] }).every(
                    ({ transient }) => transient,
                ),
                service: statusOf(identity, facts).service,
                isDead: statusOf(identity, facts).livenessState === "dead",
            };
        };
        const broken = { waits: [false, false], isTransient: false, service: "broken", isDead: false };
        assert.deepEqual(verdictsWith(NOW), broken);
        assert.deepEqual(verdictsWith(NOW - 90_000), {
            waits: [true, true],
            isTransient: true,
            service: "recovering",
            isDead: false,
        });
        // The node controller dates the condition of a silent kubelet.
        const silent = node("w1", { ready: false, readySince: NOW - 95_000 });
        assert.deepEqual(verdictsWith(NOW - 140_000, silent), { ...broken, isDead: true });
    });

    it("includes the restart of a controller without a Node, by its Lease", () => {
        const observed = {
            host: stopped(controllerHost("c1")),
            node: undefined,
            member: member("c1", { health: "unhealthy" }),
        };
        const outageAfter = (seconds: number) =>
            awaitBriefOutage(observed, cluster({ nodes: [], heartbeats: { "k0s-ctrl-c1": NOW - seconds * 1000 } }))
                ?.briefOutage;
        assert.equal(outageAfter(10), "controller c1 is unhealthy, but may recover");
        assert.equal(outageAfter(60), undefined);
    });
});
