import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { withoutAbsentPods } from "../../../provider/decide/settings/absent-nodes";
import { nodesThatCount } from "../../../provider/decide/health/other-nodes";
import type { SystemPod } from "../../../provider/model/checks/system-pods";
import type { WorkerGroup } from "../../../provider/model/membership/worker-group";
import { cluster, node, NOW } from "../build";

const PURPOSES = ["join", "removal", "update", "cut-off"] as const;

describe("the checks for which the silent worker w1 counts", () => {
    // Seconds of silence by worker. The run began 300 s ago, and a stack manages w3.
    const table: readonly (readonly [string, WorkerGroup["joinToken"], Record<string, number>, string])[] = [
        ["a leftover with a token", "active", { w1: 900, w2: 0 }, ""],
        ["a leftover without a token", undefined, { w1: 900, w2: 0 }, "join cut-off"],
        ["a leftover after the token's revocation", "revoked", { w1: 900, w2: 0 }, "join"],
        ["a worker that is not yet proven dead", "active", { w1: 55, w2: 0 }, "cut-off"],
        ["a group that was scaled to zero", "active", { w1: 900, w2: 900 }, ""],
        ["a group that was scaled to zero before its token was dropped", "revoked", { w1: 900, w2: 900 }, "join"],
        ["a long-silent group without a token", undefined, { w1: 900, w2: 900 }, "join removal cut-off"],
        ["a group that went silent in this run", "active", { w1: 90, w2: 90, w3: 0 }, "join removal update"],
        ["the only worker, lost in this run", "active", { w1: 90 }, "join removal update"],
        ["one lost machine beside a managed worker", "active", { w1: 90, w3: 0 }, ""],
    ];
    for (const [title, joinToken, silences, expected] of table)
        it(`${title} counts for: ${expected || "none"}`, () => {
            const workers = Object.entries(silences);
            const facts = cluster({
                nodes: workers.map(([name, seconds]) =>
                    node(name, { ready: seconds === 0, annotations: name === "w3" ? { "pulumi-mke/owner": "a" } : {} }),
                ),
                heartbeats: Object.fromEntries(workers.map(([name, seconds]) => [name, NOW - seconds * 1000])),
                workerGroup: { joinToken, runStartedAt: NOW - 300_000 },
            });
            const counted = PURPOSES.filter((purpose) =>
                nodesThatCount(facts, purpose).some(({ name }) => name === "w1"),
            );
            assert.equal(counted.join(" "), expected);
        });
});

describe("a system rollout beside an absent Node", () => {
    const absent = {
        nodes: [node("w1")],
        pods: [{ name: "coredns-5d78c9869d-abcde", ready: false, deleting: false } as SystemPod],
        daemonSets: [
            {
                name: "kube-proxy",
                ownedByK0s: true,
                rollingOut: false,
                images: [],
                nodeSelectorTerms: [[]],
                tolerations: [],
            },
        ],
    };
    const waitsFor = (name: string, updated: number, available: number): string =>
        withoutAbsentPods({ name, waitsFor: "pods", pods: { desired: 3, updated, available } }, absent).waitsFor ?? "";

    it("excuses only the replicas on that Node", () =>
        assert.deepEqual(
            [
                waitsFor("Deployment/coredns", 3, 2),
                waitsFor("Deployment/coredns", 3, 1),
                waitsFor("Deployment/other", 3, 2),
            ],
            ["", "pods", "pods"],
        ));

    it("names the Node if it holds a DaemonSet up", () =>
        assert.match(waitsFor("DaemonSet/kube-proxy", 0, 2), /\(w1\).*kubectl delete node/));
});
