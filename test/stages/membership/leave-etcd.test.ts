import assert from "node:assert/strict";
import { describe, it } from "mocha";
import type { Etcd } from "../../../provider/adapters/etcd";
import { ApiError, LockError, RefusedError, TimeoutError } from "../../../provider/basics/errors";
import type { EtcdMemberObject } from "../../../provider/model/cluster";
import {
    leaveById,
    leaveBySpec,
    moveEtcdLeadership,
    verifyMemberLeft,
    removeUnstartedMember,
    waitForMemberToLeave,
} from "../../../provider/stages/membership/leave-etcd";
import { nothingToDo } from "../../../provider/stages/stage";
import { cluster, etcdMember, member, memberId } from "../../decide/build";
import { callsStartingWith } from "../../world/support/fake-calls";
import { memberListEntry } from "../../world/support/fake-etcd";
import {
    type TargetServerOverrides,
    fakeTargetServers,
    type OperationFixture,
    type OperationFixtureOptions,
    buildOperation,
} from "../../world/support/fake-operation";
import { stageOutcome, withTimeouts } from "../../world/support/stage-outcome";
import { useFakeClock } from "../../world/support/fake-clock";

const c3 = member("c3");
const object = etcdMember("c3");
const REMOVED = "etcd removeMember f03";
const ANNOTATED = "kube patchEtcdMember c3 uid-etcdmember-c3 annotated";
const PATCHED = "kube patchEtcdMember c3 uid-etcdmember-c3 leave=true";

/** k0s does what it is asked: the member goes when its object is patched. */
function obeying(): OperationFixture {
    const world: OperationFixture = buildOperation({
        kube: { patchEtcdMember: async () => void (world.etcd.members = without(world, memberId("c3"))) },
    });
    return world;
}

const without = ({ etcd }: OperationFixture, id: bigint): OperationFixture["etcd"]["members"] =>
    etcd.members.filter((one) => one.id !== id);

/** What changed anything. */
const writes = ({ calls }: OperationFixture): string[] =>
    callsStartingWith(calls, "etcd removeMember", "kube patch", "kube delete");

const somebodyJoined = (world: OperationFixture): void => {
    world.etcd.members = [...world.etcd.members, memberListEntry(member("c4"))];
};

const calls = {
    "leave by spec": (world: OperationFixture) => leaveBySpec(world.operation, c3, object),
    "leave by ID": (world: OperationFixture) => leaveById(world.operation, c3, object),
    "removal of an unstarted member": (world: OperationFixture) => removeUnstartedMember(world.operation, c3),
};

for (const [name, act] of Object.entries(calls)) {
    describe(`a ${name}`, () => {
        it("changes nothing if the members have changed since the plan", async () => {
            const world = buildOperation();
            somebodyJoined(world);
            await assert.rejects(act(world), (error: Error) => {
                assert.ok(error instanceof RefusedError);
                assert.match(error.message, /f01, f02, f03 then, f01, f02, f03, f04 now/);
                return true;
            });
            assert.deepEqual(writes(world), []);
        });

        it("changes nothing without the lock", async () => {
            const world = buildOperation();
            world.loseLock();
            await assert.rejects(act(world), LockError);
            assert.deepEqual(writes(world), []);
        });
    });
}

describe("leaving by spec", () => {
    useFakeClock();

    it("completes once etcd no longer lists the member", async () => {
        const world = obeying();
        assert.equal(await stageOutcome(world, (operation) => leaveBySpec(operation, c3, object)), "member f03 left");
        assert.deepEqual(writes(world), [PATCHED]);
    });

    it("annotates the EtcdMember with the member ID and the operation", async () => {
        const world = buildOperation({ etcd: { removeMember: async () => "not-found" } });
        await assert.rejects(leaveBySpec(withTimeouts(world.operation, 0), c3, object), TimeoutError);
        const { annotations, leave } = world.kube.etcdMembers.find(({ name }) => name === "c3") as EtcdMemberObject;
        assert.equal(leave, true);
        assert.deepEqual(annotations, { "pulumi-mke/leave-member-id": "f03", "pulumi-mke/operation": "operation-1" });
    });

    it("falls back to removal by ID if k0s revokes the leave", async () => {
        const revoking: OperationFixtureOptions = { kube: { patchEtcdMember: async () => undefined } };
        const world = buildOperation(revoking);
        const outcome = await stageOutcome(world, (operation) => leaveBySpec(operation, c3, object));
        assert.equal(outcome, "member f03 removed by ID, because its own leave was revoked");
        assert.deepEqual(writes(world), [PATCHED, REMOVED]);
        assert.deepEqual(without(world, memberId("c3")), world.etcd.members);
    });

    it("falls back to removal by ID if the leave is stuck", async () => {
        const world = buildOperation();
        const outcome = await stageOutcome(world, (operation) => leaveBySpec(operation, c3, object), 0.02);
        assert.equal(outcome, "member f03 removed by ID, because its own leave was stuck");
        assert.deepEqual(writes(world), [PATCHED, REMOVED]);
    });

    it("does not treat a deleted EtcdMember as proof of the leave", async () => {
        const world: OperationFixture = buildOperation({
            kube: { patchEtcdMember: async () => void (world.kube.etcdMembers = []) },
        });
        const outcome = await stageOutcome(world, (operation) => leaveBySpec(operation, c3, object), 0.02);
        assert.equal(outcome, "member f03 removed by ID, because its own leave was stuck");
    });

    it("does not mistake an older EtcdMember of the same name for a revoked leave", async () => {
        const older = etcdMember("c3", { memberId: 0xbadn });
        const world: OperationFixture = buildOperation({ kube: { patchEtcdMember: async () => undefined } });
        world.kube.etcdMembers = [older];
        const outcome = await stageOutcome(world, (operation) => leaveBySpec(operation, c3, older), 0.02);
        assert.equal(outcome, "member f03 removed by ID, because its own leave was stuck");
    });

    it("does not remove by ID if another member has joined meanwhile", async () => {
        const world: OperationFixture = buildOperation({
            kube: { patchEtcdMember: async () => somebodyJoined(world) },
        });
        await assert.rejects(leaveBySpec(withTimeouts(world.operation, 0.02), c3, object), RefusedError);
        assert.deepEqual(writes(world), [PATCHED]);
    });

    it("removes nothing by ID when the lock was lost meanwhile", async () => {
        const world: OperationFixture = buildOperation({ kube: { patchEtcdMember: async () => world.loseLock() } });
        await assert.rejects(leaveBySpec(withTimeouts(world.operation, 0.02), c3, object), LockError);
        assert.deepEqual(writes(world), [PATCHED]);
    });
});

describe("leaving by ID", () => {
    useFakeClock();

    it("annotates the EtcdMember, and removes the member before setting spec.leave", async () => {
        const world = buildOperation();
        assert.equal(
            await stageOutcome(world, (operation) => leaveById(operation, c3, object)),
            "member f03 removed by ID",
        );
        assert.deepEqual(writes(world), [ANNOTATED, REMOVED, PATCHED]);
    });

    it("leaves its annotation if it is killed partway", async () => {
        const world: OperationFixture = buildOperation({
            etcd: { removeMember: () => Promise.reject(new Error("killed")) },
        });
        await assert.rejects(leaveById(world.operation, c3, object), /killed/);
        const { annotations, leave } = world.kube.etcdMembers.find(({ name }) => name === "c3") as EtcdMemberObject;
        assert.equal(leave, false);
        assert.deepEqual(annotations, { "pulumi-mke/leave-member-id": "f03", "pulumi-mke/operation": "operation-1" });
    });

    it("does not patch a missing EtcdMember", async () => {
        const world = buildOperation();
        await leaveById(world.operation, c3, undefined);
        assert.deepEqual(writes(world), [REMOVED]);
    });

    const passing = new ApiError({ stage: "asking", what: "unhealthy cluster", code: 500, kind: "api-busy" });

    it("retries transient etcd errors, and trusts only the member list", async () => {
        let tries = 0;
        const world: OperationFixture = buildOperation({
            etcd: {
                removeMember: async () => {
                    tries += 1;
                    if (tries === 1) throw passing;
                    if (tries === 3) world.etcd.members = without(world, memberId("c3"));
                    return "removed";
                },
            },
        });
        await leaveById(world.operation, c3, object);
        assert.equal(tries, 3);
    });

    it("retries only while the lock is held and the members are unchanged", async () => {
        for (const [change, failure] of [
            [(world: OperationFixture) => world.loseLock(), LockError],
            [somebodyJoined, RefusedError],
        ] as const) {
            const world: OperationFixture = buildOperation({
                etcd: {
                    removeMember: async () => {
                        change(world);
                        throw passing;
                    },
                },
            });
            await assert.rejects(leaveById(world.operation, c3, object), failure);
            assert.deepEqual(writes(world), [ANNOTATED, REMOVED]);
        }
    });

    it("trusts the member list if the response to a successful removal is lost", async () => {
        const world: OperationFixture = buildOperation({
            etcd: {
                removeMember: async () => {
                    world.etcd.members = without(world, memberId("c3"));
                    throw passing;
                },
            },
        });
        await leaveById(world.operation, c3, object);
        assert.deepEqual(writes(world), [ANNOTATED, REMOVED, PATCHED]);
    });

    it("does not set spec.leave after losing the lock, because the host may have rejoined", async () => {
        const world: OperationFixture = buildOperation({
            kube: {
                patchEtcdMember: async (_name, _uid, { leave }) => {
                    if (leave !== true) return;
                    world.loseLock();
                    throw passing;
                },
            },
        });
        await assert.rejects(leaveById(world.operation, c3, object), LockError);
        assert.deepEqual(writes(world), [ANNOTATED, REMOVED, PATCHED]);
    });

    it("sets spec.leave once the API responds again", async () => {
        let tries = 0;
        const world = buildOperation({
            kube: {
                patchEtcdMember: async (_name, _uid, { leave }) => {
                    tries += leave === true ? 1 : 0;
                    if (leave === true && tries === 1) throw passing;
                },
            },
        });
        await leaveById(world.operation, c3, object);
        assert.deepEqual(writes(world), [ANNOTATED, REMOVED, PATCHED, PATCHED]);
    });

    it("fails while etcd lists the member", async () => {
        const world = buildOperation({ etcd: { removeMember: async () => "removed" } });
        await assert.rejects(
            leaveById(withTimeouts(world.operation, 0), c3, object),
            /last seen: etcd still lists the member/,
        );
        assert.deepEqual(writes(world), [ANNOTATED, REMOVED]);
    });
});

describe("waiting for a leave that was asked for before", () => {
    useFakeClock();

    it("changes nothing, and ends when etcd does not list the member", async () => {
        const world = buildOperation({ cluster: cluster({}, ["c1", "c2"]) });
        await waitForMemberToLeave(world.operation, c3);
        assert.deepEqual(world.calls, ["etcd members"]);
    });

    it("fails with the member's ID and the section of the runbook", async () => {
        const waiting = waitForMemberToLeave(withTimeouts(buildOperation().operation, 0), c3);
        await assert.rejects(
            waiting,
            /last seen: member f03 is still in etcd\nTo allow more time, raise `timeouts\.leave`\.\nRunbook: .*#leave-in-progress/,
        );
    });
});

describe("the proof that a member left", () => {
    useFakeClock();

    it("refuses the reset of a host whose ID is in etcd", async () => {
        await assert.rejects(verifyMemberLeft(buildOperation().operation, memberId("c3")), (error: Error) => {
            assert.ok(error instanceof RefusedError);
            assert.match(error.message, /^resetting on 10\.0\.0\.3: member f03 is still in etcd/);
            return true;
        });
    });

    it("matches only by ID, not by name or address", async () => {
        await verifyMemberLeft(buildOperation().operation, 0xbadn);
    });
});

describe("moving etcd leadership", () => {
    useFakeClock();

    const move = async (world: OperationFixture, own: TargetServerOverrides = {}): Promise<unknown> => {
        const restore = fakeTargetServers(world, own);
        try {
            return await stageOutcome(world, (operation) => moveEtcdLeadership(operation, operation.target, c3));
        } finally {
            restore();
        }
    };

    it("does nothing if the target is not the leader", async () => {
        const world = buildOperation();
        assert.deepEqual(await move(world), nothingToDo("the target is not the leader"));
        assert.deepEqual(world.calls, ["etcd status"]);
    });

    const leading = cluster({ leaderId: memberId("c3") });

    it("asks the leader to transfer to the helper, and closes the connection", async () => {
        const world = buildOperation({ cluster: leading });
        assert.equal(await move(world), "10.0.0.1 leads now");
        assert.deepEqual(world.calls, ["etcd status", "etcd of c3 moveLeader f01", "etcd of c3 close", "etcd status"]);
    });

    it("closes its connection also when etcd refuses", async () => {
        const world = buildOperation({ cluster: leading });
        const refusing = move(world, { moveLeader: () => Promise.reject(new Error("no")) });
        await assert.rejects(refusing, /^Error: no$/);
        assert.equal(world.calls.at(-1), "etcd of c3 close");
    });

    const refusal = (): ApiError =>
        new ApiError({ stage: "asking etcd", what: "etcdserver: not leader", code: 9, kind: "api-rejected" });

    it("asks the next voter if the first cannot take over", async () => {
        const world: OperationFixture = buildOperation({ cluster: leading });
        const moveLeader = async (id: bigint): Promise<void> => {
            if (id === memberId("c1")) throw refusal();
            world.etcd.leaderId = id;
        };
        assert.equal(await move(world, { moveLeader }), "another member leads now");
    });

    it("continues once every voter has been asked", async () => {
        const world = buildOperation({ cluster: leading });
        const outcome = await move(world, { moveLeader: () => Promise.reject(refusal()) });
        assert.deepEqual(outcome, nothingToDo("no other member can lead"));
        assert.equal(callsStartingWith(world.calls, "etcd of c3 moveLeader").length, 2);
    });

    it("asks no further voter after an election has ended the leadership", async () => {
        const world: OperationFixture = buildOperation({ cluster: leading });
        const moveLeader = async (): Promise<void> => {
            world.etcd.leaderId = memberId("c2");
            throw refusal();
        };
        assert.equal(await move(world, { moveLeader }), "the target is no longer the leader");
    });

    it("keeps waiting while the target is leader or etcd has no leader", async () => {
        const enough = new Error("looked for long enough");
        for (const leaderId of [memberId("c3"), undefined]) {
            let looks = 0;
            const status = async (): ReturnType<Etcd["status"]> => {
                looks += 1;
                if (looks > 3) throw enough;
                const { clusterId, memberId: own, leaderId: leader } = world.etcd;
                return {
                    clusterId,
                    memberId: own,
                    leaderId: leader,
                    learner: false,
                    version: "3.6",
                    dbSize: 0,
                    revision: 1n,
                };
            };
            const world: OperationFixture = buildOperation({ cluster: leading, etcd: { status } });
            await assert.rejects(
                move(world, { moveLeader: async () => void (world.etcd.leaderId = leaderId) }),
                enough,
            );
        }
    });
});
