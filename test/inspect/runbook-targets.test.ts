import assert from "node:assert/strict";
import { describe, it } from "mocha";
import type { ClusterReport, MemberReport } from "../../provider/inspect";
import type { HostReport } from "../../provider/inspect/host-report";
import { type RunbookTargets, findRunbookTargets } from "../../provider/inspect/runbook-targets";
import type { Topic } from "../../provider/basics/topics";

const member = (name: string, id: string, healthy = true): MemberReport => ({
    ...{ id, name, addresses: [`10.1.0.${Number.parseInt(id, 16)}`], role: "voter", healthy },
});

const CLUSTER: ClusterReport = {
    ...{ id: "cluster-1", caFingerprint: "sha256:00", seenThrough: "10.1.0.2" },
    versions: { k0s: "v1.36.3+k0s.2", etcd: "3.6.14" },
    members: [member("c1", "1"), member("c2", "2"), member("c3", "3", false)],
    ghosts: [member("", "9", false)],
    locks: [
        {
            ...{ name: "pulumi-mke-node-w1", owner: { stack: "a/b/c", resource: "w1" } },
            ...{ heldFor: 9, renewedAgo: 9, lifetime: 60 },
        },
    ],
    ...{ nodes: [], operations: [], problems: [], canLoseController: false },
};

const host = (name: string, more: Partial<HostReport> = {}): HostReport => ({
    ...{ name: `the ${name}`, host: `${name}.example`, role: "worker", state: "as-described", nodeName: name, ...more },
});
const refusedFor = (topic: Topic): Partial<HostReport> => ({ update: { refused: "so", evidence: [], topic } });

const HOSTS = [
    host("c1", { role: "controller", memberId: "1" }),
    host("w1", refusedFor("other-machine")),
    host("w2", refusedFor("other-owner")),
    host("w3", refusedFor("other-owner")),
];

describe("what a section of the runbook speaks of", () => {
    const meant = (topic: Topic, node?: string): RunbookTargets =>
        findRunbookTargets(topic, { hosts: HOSTS, clusters: [CLUSTER] }, node);
    const names = ({ nodes }: RunbookTargets): unknown[] => nodes.map(({ name, memberId }) => name ?? memberId);

    for (const [topic, expected] of [
        ["ghost-member", ["9"]],
        ["unhealthy-bystander", ["c3", "9"]],
        ["other-machine", ["w1"]],
        ["other-owner", ["w2", "w3"]],
        ["directories", ["c1", "w1", "w2", "w3", "c2", "c3", "9"]],
    ] as const) {
        it(`is for ${topic} where the look found it, else any node: ${expected.join(", ")}`, () => {
            assert.deepEqual(names(meant(topic)), expected);
        });
    }

    it("is the node that is named, by whatever it is called", () => {
        for (const name of ["c1", "c1.example", "10.1.0.1", "1"]) {
            assert.deepEqual(meant("other-owner", name).nodes, [
                { name: "c1", host: "c1.example", address: "10.1.0.1", memberId: "1" },
            ]);
        }
        assert.deepEqual(meant("other-owner", "c7").nodes, []);
    });

    it("has only healthy controllers to help, first the one that was asked", () => {
        const { helpers, controllers, workers, locks } = meant("other-owner");
        assert.deepEqual(names({ nodes: helpers } as unknown as RunbookTargets), ["c2", "c1"]);
        assert.deepEqual(controllers, ["10.1.0.1", "10.1.0.2", "10.1.0.3"]);
        assert.deepEqual([workers, locks], [["w2", "w3"], ["pulumi-mke-node-w1"]]);
        assert.deepEqual(meant("ghost-member").workers, ["w1", "w2", "w3"]);
    });
});
