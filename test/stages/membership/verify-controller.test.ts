import assert from "node:assert/strict";
import { afterEach, describe, it } from "mocha";
import { ApiError, RefusedError } from "../../../provider/basics/errors";
import {
    verifyEtcdCluster,
    waitForApi,
    waitForEtcdMemberObject,
} from "../../../provider/stages/membership/verify-controller";
import { etcdMember, memberId } from "../../decide/build";
import {
    type TargetServerOverrides,
    fakeTargetServers,
    type OperationFixture,
    buildOperation,
} from "../../world/support/fake-operation";
import { stageOutcome } from "../../world/support/stage-outcome";

let restore = (): void => undefined;
afterEach(() => restore());

/** c3 has just joined; `own` is what its own servers say. */
function joined(own: TargetServerOverrides = {}): OperationFixture {
    const world = buildOperation();
    restore = fakeTargetServers(world, own);
    return world;
}

const id = memberId("c3");
const secondCluster = (words: RegExp) => (error: Error) => {
    assert.ok(error instanceof RefusedError);
    assert.equal(error.topic, "second-cluster");
    assert.match(error.message, words);
    return true;
};

describe("the new controller's own etcd", () => {
    const verify = (world: OperationFixture): Promise<unknown> =>
        stageOutcome(world, (operation) => verifyEtcdCluster(operation, id));

    it("serves the helper's cluster as the member that was seen to join", async () => {
        const world = joined();
        assert.equal(await verify(world), "member f03");
        assert.deepEqual(world.calls, ["etcd of c3 status", "etcd of c3 close"]);
    });

    it("must not serve another cluster", async () => {
        const world = joined({ clusterId: 0xbadn });
        await assert.rejects(
            verify(world),
            secondCluster(/member f03 of cluster bad\n +10\.0\.0\.1 has member f03 of abc/),
        );
        assert.equal(world.calls.at(-1), "etcd of c3 close");
    });

    it("must not be another member", async () => {
        await assert.rejects(
            verify(joined({ memberId: 0xf09n })),
            secondCluster(/its etcd is member f09 of cluster abc/),
        );
    });

    it("is waited for while it starts", async () => {
        let asked = 0;
        const starting = new ApiError({ stage: "asking", what: "starting", kind: "api-busy" });
        const status = async (): Promise<never> => {
            asked += 1;
            if (asked === 1) throw starting;
            return { memberId: id, clusterId: 0xabcn, leaderId: 1n, learner: false, version: "3.6" } as never;
        };
        assert.equal(await verify(joined({ etcd: { status } })), "member f03");
        assert.equal(asked, 2);
    });
});

describe("the new controller's own API server", () => {
    const wait = (world: OperationFixture, seconds?: number): Promise<unknown> =>
        stageOutcome(world, waitForApi, seconds);

    it("is ready and shows the helper's cluster", async () => {
        await wait(joined());
    });

    it("must not show another cluster", async () => {
        await assert.rejects(
            wait(joined({ kube: { clusterId: async () => "another" } })),
            secondCluster(/belongs to cluster another/),
        );
    });

    it("has its client closed whatever the outcome", async () => {
        let closed = 0;
        const close = (): void => void (closed += 1);
        await wait(joined({ kube: { close } }));
        restore();
        const isReady = async (): Promise<boolean> => false;
        await assert.rejects(wait(joined({ kube: { close, isReady } }), 0), /last seen: \/readyz is not ok/);
        assert.equal(closed, 2);
    });
});

describe("waiting for the EtcdMember", () => {
    const wait = (world: OperationFixture): Promise<unknown> =>
        stageOutcome(world, (operation) => waitForEtcdMemberObject(operation, id), 0);

    it("completes once k0s reports this member ID as joined", async () => {
        assert.equal(await wait(buildOperation()), "c3");
    });

    it("does not end with the object of an older member of that name", async () => {
        const world = buildOperation();
        world.kube.etcdMembers = [etcdMember("c3", { memberId: 0xbadn })];
        await assert.rejects(wait(world), /last seen: no EtcdMember with member ID f03/);
    });

    for (const joinedState of ["False", "Unknown", undefined] as const) {
        it(`does not end while its status is ${joinedState ?? "not written"}`, async () => {
            const world = buildOperation();
            world.kube.etcdMembers = [etcdMember("c3", { joined: joinedState })];
            await assert.rejects(wait(world), new RegExp(`EtcdMember c3 reports Joined=${joinedState ?? "unset"}`));
        });
    }
});
