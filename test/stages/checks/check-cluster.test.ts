import assert from "node:assert/strict";
import { describe, it } from "mocha";
import type { LeaseObject } from "../../../provider/adapters/kube";
import type { HealthExemptions } from "../../../provider/decide/health/cluster-health";
import { RefusedError, TimeoutError } from "../../../provider/basics/errors";
import type { ClusterFacts } from "../../../provider/model/cluster";
import {
    requireJoinable,
    requireRemovable,
    requireUnchangedMembership,
} from "../../../provider/stages/checks/recheck-membership";
import {
    type MembershipChange,
    requireStableCluster,
    verifyMembership,
} from "../../../provider/stages/checks/check-cluster";
import { cluster, etcdMember, member, memberId, node, NOW } from "../../decide/build";
import { memberListEntry } from "../../world/support/fake-etcd";
import {
    type OperationFixture,
    type OperationFixtureOptions,
    buildOperation,
} from "../../world/support/fake-operation";
import { stageOutcome, withTimeouts } from "../../world/support/stage-outcome";
import { useFakeClock } from "../../world/support/fake-clock";

const two = cluster({}, ["c1", "c2"]);
const NO_ONE: HealthExemptions = { nodeNames: [], memberIds: [] };

const require_ = (facts: ClusterFacts, exempt = NO_ONE, options: OperationFixtureOptions = {}): Promise<unknown> =>
    requireStableCluster(withTimeouts(buildOperation({ cluster: facts, ...options }).operation, 0.2), exempt);

const notReady = (readySince: number): ClusterFacts =>
    cluster({ nodes: [node("c1"), node("c2"), node("w1", { ready: false, readySince })] });

describe("a cluster that is to be changed", () => {
    useFakeClock();

    it("may be changed when everything in it is healthy", async () => {
        await require_(cluster());
    });

    it("is refused immediately for a permanent problem, with its runbook section", async () => {
        const world = buildOperation({
            cluster: cluster({ members: [member("c1"), member("c2", { learner: true })] }),
        });
        await assert.rejects(requireStableCluster(world.operation, NO_ONE), (error: Error) => {
            assert.ok(error instanceof RefusedError);
            assert.match(error.message, /^checking the cluster on 10\.0\.0\.1: etcd member c2 .* is a learner/);
            assert.equal(error.topic, "unhealthy-bystander");
            return true;
        });
    });

    it("is refused when another controller's API server does not show our lock: it is an isolated cluster", async () => {
        await assert.rejects(
            require_(cluster(), NO_ONE, { others: { lease: async () => undefined } }),
            /c2 .* is not healthy/,
        );
    });

    it("is awaited during a transient problem, which a timeout reports", async () => {
        await assert.rejects(require_(notReady(NOW)), (error: Error) => {
            assert.ok(error instanceof TimeoutError);
            assert.match(
                error.message,
                /last seen: Node w1 is NotReady\n.*`timeouts\.ready`\.\nRunbook: .*#unhealthy-bystander$/,
            );
            return true;
        });
    });

    it("honours preflight.maxNotReadyWorkers, and names the value that is needed", async () => {
        await assert.rejects(require_(notReady(1)), /^ {4}preflight: \{ maxNotReadyWorkers: 1 \}$/m);
        const { operation } = buildOperation({ cluster: notReady(1) });
        const preflight = { ...operation.inputs.preflight, maxNotReadyWorkers: 1 };
        await requireStableCluster({ ...operation, inputs: { ...operation.inputs, preflight } }, NO_ONE);
    });

    it("is accepted once a transient problem has cleared", async () => {
        const wobbling = notReady(NOW);
        let looks = 0;
        const nodes = async (): Promise<ClusterFacts["nodes"]> =>
            (looks += 1) === 1 ? wobbling.nodes : cluster().nodes;
        const { operation } = buildOperation({ cluster: wobbling, kube: { nodes } });
        await requireStableCluster(operation, NO_ONE);
        assert.equal(looks, 2);
    });

    it("is refused for a Node that has been NotReady for long, unless it is the target", async () => {
        await assert.rejects(require_(notReady(1)), RefusedError);
        await require_(notReady(1), { nodeNames: ["w1"], memberIds: [] });
    });
});

describe("nodes that other operations are changing", () => {
    useFakeClock();

    const held = (name: string, change: Partial<LeaseObject> = {}): LeaseObject => ({
        ...{ namespace: "kube-system", name, holder: "a/b/c/somebody/0a0a", durationSeconds: 60, uid: `uid-${name}` },
        ...{ labels: {}, annotations: {}, resourceVersion: "1" },
        acquireTime: new Date().toISOString(),
        renewTime: new Date().toISOString(),
        ...change,
    });
    const withLeases = (...leases: LeaseObject[]): OperationFixtureOptions => ({
        kube: { leases: async () => leases },
    });
    const old = { renewTime: "2020-01-01T00:00:00.000000Z" };

    it("are exempt while their operation is running", async () => {
        await require_(notReady(1), NO_ONE, withLeases(held("pulumi-mke-node-w1")));
        await assert.rejects(require_(notReady(1), NO_ONE, withLeases(held("pulumi-mke-node-w2"))), RefusedError);
    });

    it("are exempt only while their removal or rebuild is queued in this process", async () => {
        const operation = withTimeouts(buildOperation({ cluster: notReady(1) }).operation, 0.2);
        await requireStableCluster(
            {
                ...operation,
                departures: () => ({ inFlightNodeNames: ["w1"], declaredNodes: [], removeUnreachableHosts: [] }),
            },
            NO_ONE,
        );
        const left = { ...notReady(1), heartbeats: {} };
        await assert.rejects(
            require_(left, NO_ONE, { kube: { leases: async () => [] } }),
            /Node w1 is NotReady\nNothing was changed on this node\.[^]*`kubectl delete node w1`/,
        );
    });

    it("are checked again once their lock is released", async () => {
        const released = withLeases(held("pulumi-mke-node-w1", { holder: "" }));
        await assert.rejects(require_(notReady(1), NO_ONE, released), RefusedError);
    });

    it("are awaited until it is known whether their operation is still running", async () => {
        const waiting = require_(notReady(1), NO_ONE, withLeases(held("pulumi-mke-node-w1", old)));
        await assert.rejects(waiting, TimeoutError);
        let renewals = 0;
        const leases = async (namespace: string): Promise<LeaseObject[]> =>
            namespace === "kube-system"
                ? [held("pulumi-mke-node-w1", { renewTime: `2020-01-01T00:00:0${(renewals += 1)}.000000Z` })]
                : [];
        const { operation } = buildOperation({ cluster: notReady(1), kube: { leases } });
        await requireStableCluster(operation, NO_ONE);
        assert.equal(renewals, 2);
    });

    it("do not exempt other nodes", async () => {
        const facts = cluster({
            nodes: [
                node("c1"),
                node("w1", { ready: false, readySince: 1 }),
                node("w2", { ready: false, readySince: 1 }),
            ],
        });
        await assert.rejects(require_(facts, NO_ONE, withLeases(held("pulumi-mke-node-w1"))), (error: Error) => {
            assert.match(error.message, /Node w2 is NotReady\n/);
            return true;
        });
    });

    it("are awaited, with their etcd members, if they are controllers", async () => {
        const facts = cluster({ members: [member("c1"), member("c2", { learner: true })] });
        const moving = withLeases(held("pulumi-mke-control-plane"));
        await assert.rejects(require_(facts, NO_ONE, moving), (error: Error) => {
            assert.ok(error instanceof TimeoutError);
            assert.match(error.message, /last seen: etcd member c2 .* is a learner/);
            return true;
        });
    });

    it("do not count after a membership change either", async () => {
        const world = buildOperation(withLeases(held("pulumi-mke-node-w1")));
        world.etcd.members = world.etcd.members.slice(0, 2);
        world.kube.nodes = [...world.kube.nodes, node("w1", { ready: false, readySince: 1 })];
        await verifyMembership(withTimeouts(world.operation, 0), { removed: memberId("c3") });
    });
});

describe("a cluster that was changed", () => {
    useFakeClock();

    const verify = (world: OperationFixture, change: MembershipChange): Promise<unknown> =>
        stageOutcome(world, (operation) => verifyMembership(operation, change), 0);

    /** c3 joined after the decision. */
    const joined = (): OperationFixture => {
        const world = buildOperation({ cluster: two });
        world.etcd.members = [...world.etcd.members, memberListEntry(member("c3"))];
        world.kube.etcdMembers = [...world.kube.etcdMembers, etcdMember("c3")];
        return world;
    };

    const left = (): OperationFixture => {
        const world = buildOperation();
        world.etcd.members = world.etcd.members.slice(0, 2);
        return world;
    };

    it("has its previous members plus the added one", async () => {
        assert.equal(await verify(joined(), { added: memberId("c3") }), "3 healthy members");
        await assert.rejects(verify(joined(), {}), /member f03 is unexpected/);
    });

    it("has its previous members minus the removed one", async () => {
        assert.equal(await verify(left(), { removed: memberId("c3") }), "2 healthy members");
        await assert.rejects(verify(left(), {}), /member f03 is missing/);
    });

    it("fails verification while another node is unhealthy", async () => {
        const world = buildOperation({ others: { isReady: async () => false } });
        world.etcd.members = world.etcd.members.slice(0, 2);
        await assert.rejects(verify(world, { removed: memberId("c3") }), /etcd member c2 .* is not healthy/);
    });

    it("is verified without the target's own Node", async () => {
        const world = left();
        world.kube.nodes = [node("c1"), node("c2"), node("c3", { ready: false })];
        await verify(world, { removed: memberId("c3") });
    });
});

describe("immediately before a call that cannot be undone", () => {
    useFakeClock();

    it("the lock is proven first, then the members are compared by ID in any order", async () => {
        const world = buildOperation();
        world.etcd.members = [...world.etcd.members].reverse();
        await requireUnchangedMembership(world.operation, "leaving etcd");
        assert.equal(world.calls[0], "lock assertHeld");
        assert.ok(world.calls.includes("etcd members"));
    });

    it("a member that was replaced by another of the same name is a change", async () => {
        const world = buildOperation();
        world.etcd.members = world.etcd.members.map((one) => (one.name === "c2" ? { ...one, id: 0xbadn } : one));
        await assert.rejects(
            requireUnchangedMembership(world.operation, "leaving etcd"),
            /f01, f02, f03 then, bad, f01, f03 now/,
        );
    });

    it("a removal is refused when another controller died since it was decided", async () => {
        const world = buildOperation({ others: { isReady: () => Promise.resolve(false) } });
        for (const method of ["spec-leave", "member-remove"] as const) {
            const proof = requireRemovable(world.operation, "leaving etcd", 0xf03n, method);
            await assert.rejects(proof, { name: "RefusedError", topic: "quorum" });
        }
    });

    it("a removal is allowed while all controllers are healthy", async () => {
        await requireRemovable(buildOperation().operation, "leaving etcd", 0xf03n, "spec-leave");
    });

    it("a join is refused when a controller died since it was decided", async () => {
        const world = buildOperation({ others: { isReady: () => Promise.resolve(false) } });
        await assert.rejects(requireJoinable(world.operation, "starting k0s"), { topic: "quorum" });
    });

    it("a lost lock is enough to stop", async () => {
        const world = buildOperation();
        world.loseLock();
        await assert.rejects(requireUnchangedMembership(world.operation, "leaving etcd"), { name: "LockError" });
    });
});
