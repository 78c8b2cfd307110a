import assert from "node:assert/strict";
import { describe, it } from "mocha";
import type { LeaseObject } from "../../provider/adapters/kube";
import { type ExtraFacts, buildClusterReport } from "../../provider/inspect/report";
import type { ClusterFacts } from "../../provider/model/cluster";
import type { OperationRecord } from "../../provider/model/host";
import { cluster, CLUSTER_ID, member, memberId, node, NOW, OWNER } from "../decide/build";

const BESIDES: ExtraFacts = { leases: [], etcdVersion: "3.6.14", mkeVersion: undefined };
const STACK = "organization/project/dev";

const RECORD: OperationRecord = { id: "1", kind: "add", owner: OWNER, target: "10.0.0.3", baseline: [] };

function lease(change: Partial<LeaseObject> = {}): LeaseObject {
    return {
        ...{ namespace: "kube-system", name: "pulumi-mke-control-plane", uid: "uid", resourceVersion: "7" },
        ...{ holder: `${OWNER}/a1b2c3`, durationSeconds: 60, labels: {} },
        annotations: { "pulumi-mke/held-from": "laptop, process 7", "pulumi-mke/operation": JSON.stringify(RECORD) },
        acquireTime: new Date(NOW - 90_000).toISOString(),
        renewTime: new Date(NOW - 5000).toISOString(),
        ...change,
    };
}

describe("the report of a cluster", () => {
    it("names members with their roles, and Nodes with whose they are", () => {
        const annotations = { "pulumi-mke/owner": OWNER };
        const nodes = [node("c1"), node("c3", { annotations, unschedulable: true })];
        const {
            id,
            versions,
            members,
            ghosts,
            nodes: found,
            problems,
        } = buildClusterReport(cluster({ nodes }), BESIDES);
        assert.deepEqual([id, versions], [CLUSTER_ID, { k0s: "v1.36.3+k0s.2", etcd: "3.6.14" }]);
        assert.deepEqual(
            members.map(({ name, role, healthy }) => [name, role, healthy]),
            [
                ["c1", "leader", true],
                ["c2", "voter", true],
                ["c3", "voter", true],
            ],
        );
        assert.deepEqual([members[0]?.id, members[0]?.k0sVersion], ["f01", "v1.36.3+k0s.2"]);
        assert.deepEqual([ghosts, problems], [[], []]);
        assert.deepEqual(
            found.map(({ name, schedulable, owner }) => ({ name, schedulable, owner })),
            [
                { name: "c1", schedulable: true, owner: undefined },
                { name: "c3", schedulable: false, owner: { stack: STACK, resource: "c3" } },
            ],
        );
    });

    it("tells ghosts from members that somebody runs, in the words of a refusal", () => {
        const unknown = member("c9", { health: "unhealthy" });
        const facts = cluster();
        const { members, ghosts, problems } = buildClusterReport(
            { ...facts, members: [...facts.members, unknown] },
            BESIDES,
        );
        assert.equal(members.length, 3);
        assert.deepEqual(
            ghosts.map(({ id }) => id),
            [memberId("c9").toString(16)],
        );
        assert.match(problems.join(), /c9 at 10\.0\.0\.9 \(f09\) belongs to no known controller: a ghost/);
    });

    it("tells locks that are held, with their age, from operations that nobody brings to an end", () => {
        const owner = { stack: STACK, resource: "c3" };
        const held = buildClusterReport(cluster(), { ...BESIDES, leases: [lease()] });
        assert.deepEqual(held.locks, [
            {
                ...{ name: "pulumi-mke-control-plane", owner, place: "laptop, process 7" },
                ...{ heldFor: 90, renewedAgo: 5, lifetime: 60 },
            },
        ]);
        assert.deepEqual(held.operations, [{ kind: "add", owner, host: "10.0.0.3", running: true }]);
        const left = buildClusterReport(cluster(), { ...BESIDES, leases: [lease({ holder: "" })] });
        assert.deepEqual([left.locks, left.operations.map(({ running }) => running)], [[], [false]]);
    });

    const LOSSES: readonly [string, readonly string[], Partial<ClusterFacts>, boolean][] = [
        ["three healthy ones", ["c1", "c2", "c3"], {}, true],
        ["two", ["c1", "c2"], {}, false],
        ["a single one", ["c1"], {}, false],
        ["three of which one is down", [], { members: [member("c1"), member("c2"), down("c3")] }, false],
        [
            "five of which one is down",
            [],
            { members: [...["c1", "c2", "c4", "c5"].map((c) => member(c)), down("c3")] },
            true,
        ],
    ];
    for (const [which, names, change, canLose] of LOSSES) {
        it(`says whether a controller could be lost: ${which}`, () => {
            assert.equal(buildClusterReport(cluster(change, names), BESIDES).canLoseController, canLose);
        });
    }
});

function down(name: string): ReturnType<typeof member> {
    return member(name, { health: "unhealthy" });
}
