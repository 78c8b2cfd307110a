import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { ApiError, RefusedError, TimeoutError } from "../../../provider/basics/errors";
import {
    deleteControllerLeases,
    deleteControlNode,
    deleteEtcdMember,
    releaseK0sLeadership,
    waitUntilMarkedLeft,
} from "../../../provider/stages/membership/delete-objects";
import { deleteNode } from "../../../provider/stages/node/delete-node";
import type { Outcome } from "../../../provider/stages/stage";
import { controlNode, etcdMember, memberId, node } from "../../decide/build";
import { callsStartingWith } from "../../world/support/fake-calls";
import {
    type OperationFixture,
    buildOperation,
    type OperationFixtureOptions,
} from "../../world/support/fake-operation";
import { stageOutcome, warningOf, withTimeouts } from "../../world/support/stage-outcome";

const object = etcdMember("c3");
const DELETED = "kube deleteEtcdMember c3 uid-etcdmember-c3";

const remove = (world: OperationFixture, seconds = 0): Promise<Outcome> =>
    stageOutcome(world, (operation) => deleteEtcdMember(operation, object), seconds);
const deletions = ({ calls }: OperationFixture): string[] => callsStartingWith(calls, "kube delete");

/** Its member has left etcd. */
function left(options: OperationFixtureOptions = {}): OperationFixture {
    const world = buildOperation(options);
    world.etcd.members = world.etcd.members.slice(0, 2);
    return world;
}

describe("the EtcdMember of a member that left", () => {
    it("is deleted once k0s marks it as left", async () => {
        let looks = 0;
        const world = left({
            kube: { etcdMembers: async () => [etcdMember("c3", { joined: (looks += 1) < 3 ? "True" : "False" })] },
        });
        assert.equal(await remove(world, 60), "c3 deleted");
        assert.equal(looks, 3);
        assert.deepEqual(deletions(world), [DELETED]);
    });

    it("is patched on a best-effort basis to make k0s reconcile it, if not yet marked as left", async () => {
        const asked: unknown[] = [];
        const mark = (joined: "True" | "False", refusal?: Error): OperationFixture => {
            const world: OperationFixture = left({
                kube: {
                    etcdMembers: async () => [etcdMember("c3", { joined: asked.length === 0 ? joined : "False" })],
                    patchEtcdMember: async (...change) => {
                        asked.push(change);
                        if (refusal !== undefined) throw refusal;
                    },
                },
            });
            return world;
        };
        await remove(mark("False"));
        assert.deepEqual(asked, []);
        for (const refusal of [undefined, new ApiError({ stage: "asking", what: "409" })]) {
            asked.length = 0;
            assert.equal(await remove(mark("True", refusal), 60), "c3 deleted");
            assert.deepEqual(asked, [
                ["c3", "uid-etcdmember-c3", { annotations: { "pulumi-mke/left-member-id": "f03" } }],
            ]);
        }
    });

    it("is eventually deleted with a warning if k0s never marks it", async () => {
        const world = left();
        assert.equal(warningOf(await remove(world)), "warning: c3 deleted; k0s never marked it as left");
        assert.deepEqual(deletions(world), [DELETED]);
    });

    it("is not deleted while etcd lists its member, before or after the wait", async () => {
        const world = buildOperation();
        await assert.rejects(remove(world), /member f03 of EtcdMember c3 is still in etcd/);
        const back = left();
        const [first, second] = [back.etcd.members, world.etcd.members];
        let reads = 0;
        const again = buildOperation({
            etcd: { members: async () => ({ clusterId: 0xabcn, members: (reads += 1) === 1 ? first : second }) },
        });
        await assert.rejects(remove(again), /is still in etcd/);
        assert.deepEqual([...deletions(world), ...deletions(again)], []);
    });

    it("is only waited for where the matrix says so", async () => {
        const world = left();
        await assert.rejects(waitUntilMarkedLeft(withTimeouts(world.operation, 0), object), (error: Error) => {
            assert.ok(error instanceof TimeoutError);
            assert.match(
                error.message,
                /last seen: Joined=True\nTo allow more time, raise `timeouts\.leave`\.\nRunbook: .*#interrupted-removal/,
            );
            return true;
        });
        assert.deepEqual(deletions(world), []);
    });

    it("is identified by UID, so another object of the same name is not awaited", async () => {
        const world = left();
        world.kube.etcdMembers = [etcdMember("c3", { uid: "of a new member" })];
        assert.equal(await remove(world), "c3 deleted");
        assert.deepEqual(deletions(world), [DELETED]);
        assert.equal(world.kube.etcdMembers.length, 1);
    });

    it("stays when the API refuses to show it", async () => {
        const broken = new RefusedError({ stage: "asking", what: "no" });
        const world = left({ kube: { etcdMembers: () => Promise.reject(broken) } });
        await assert.rejects(remove(world, 60), broken);
        assert.deepEqual(deletions(world), []);
    });
});

describe("the other objects of a node", () => {
    it("are deleted by name and UID", async () => {
        const world = buildOperation();
        assert.equal(await stageOutcome(world, (operation) => deleteNode(operation, node("c3"))), "c3");
        assert.equal(await stageOutcome(world, (operation) => deleteControlNode(operation, controlNode("c3"))), "c3");
        assert.deepEqual(world.calls, [
            "kube deleteNode c3 uid-node-c3",
            "kube node c3",
            "kube deleteControlNode c3 uid-controlnode-c3",
        ]);
    });

    it("include the lease of the controller's own components", async () => {
        const world = buildOperation();
        await deleteControllerLeases(world.operation, { memberId: memberId("c3"), etcdMember: object, names: ["c3"] });
        assert.deepEqual(world.calls, ["lock assertHeld", "kube deleteLease kube-node-lease k0s-ctrl-c3"]);
    });
});

describe("the leader election Leases of a controller that was removed by ID", () => {
    async function released(holders: Record<string, string>): Promise<string[]> {
        const { lease } = buildOperation().operation.heldLock;
        const leases = Object.entries(holders).map(([name, holder]) => ({ ...lease, name, holder }));
        const world = left({ kube: { leases: async () => leases } });
        await releaseK0sLeadership(world.operation, { memberId: memberId("c3"), etcdMember: undefined, names: ["c3"] });
        return deletions(world).map((call) => call.split(" ")[3] ?? "");
    }

    it("are deleted if its own k0s holds them", async () => {
        const holders = {
            "k0s-ctrl-c3": "three",
            "k0s-ctrl-c1": "one",
            "k0s-endpoint-reconciler": "three",
            other: "one",
        };
        assert.deepEqual(await released(holders), ["k0s-endpoint-reconciler"]);
    });

    it("stay if another controller leads, or if nothing identifies its k0s", async () => {
        assert.deepEqual(await released({ "k0s-ctrl-c3": "three", "k0s-endpoint-reconciler": "one" }), []);
        assert.deepEqual(await released({ "k0s-ctrl-c3": "", "k0s-endpoint-reconciler": "" }), []);
    });
});
