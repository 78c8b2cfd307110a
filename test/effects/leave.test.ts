import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { LockError } from "../../provider/basics/errors";
import { LEAVE_ANNOTATION } from "../../provider/decide/etcd/etcd-verdict";
import { settleEffects } from "../../provider/effects";
import { type EtcdMemberObject, memberIdToHex } from "../../provider/model/cluster";
import { cluster, etcdMember, memberId } from "../decide/build";
import { buildOperation, type OperationFixture } from "../world/support/fake-operation";

function marked(name: string, change: Partial<EtcdMemberObject> = {}): EtcdMemberObject {
    const annotations = { [LEAVE_ANNOTATION]: memberIdToHex(change.memberId ?? memberId(name)) };
    return etcdMember(name, { annotations, ...change });
}

const operationOnC3 = (...etcdMembers: EtcdMemberObject[]): OperationFixture =>
    buildOperation({ cluster: cluster({ etcdMembers }) });

async function stillMarked({ operation, kube }: OperationFixture): Promise<string[]> {
    await settleEffects(operation, "completed");
    return kube.etcdMembers.filter(({ annotations }) => annotations[LEAVE_ANNOTATION]).map(({ name }) => name);
}

describe("the annotations of an interrupted leave", () => {
    it("are deleted only for the controller whose operation has completed", async () => {
        assert.deepEqual(await stillMarked(operationOnC3(marked("c2"), marked("c3"))), ["c2"]);
    });

    it("stay while the leave is requested, and on a former member of the host", async () => {
        assert.deepEqual(await stillMarked(operationOnC3(marked("c3", { leave: true }))), ["c3"]);
        assert.deepEqual(await stillMarked(operationOnC3(marked("c3", { memberId: 7n }))), ["c3"]);
    });

    it("are not deleted without the lock", async () => {
        const fixture = operationOnC3(marked("c3"));
        fixture.loseLock();
        await assert.rejects(stillMarked(fixture), LockError);
    });
});
