/** The annotations of a removal that was interrupted before its member left etcd (safety.md 11). */
import { LEAVE_ANNOTATION, LEAVE_OPERATION_ANNOTATION, isProviderRequestedLeave } from "../decide/etcd/etcd-verdict";
import type { EtcdMemberObject } from "../model/cluster";
import { otherDrift } from "../model/drift";
import type { Effect } from "./effect";

const LEAVE_DRIFT = otherDrift("an interrupted removal has marked the controller's etcd member");

export const leaveEffect: Effect<EtcdMemberObject> = {
    kind: "leave",
    // The removal's record on the lock and in the marker is what makes a later run update the node.
    find: async (source) =>
        (await source.etcdMembers())
            .filter((object) => !object.leave && isProviderRequestedLeave(object))
            .map((record) => ({ record, peerAddress: record.peerAddress, drift: LEAVE_DRIFT, isUnreported: true })),
    // A host that has rejoined has the same address, but another member.
    assess: ({ clusterFacts }, { memberId }) => ({ isInScope: clusterFacts.members.some(({ id }) => id === memberId) }),
    async settle({ cluster, heldLock }, objects) {
        const annotations = { [LEAVE_ANNOTATION]: null, [LEAVE_OPERATION_ANNOTATION]: null };
        await heldLock.assertHeld();
        for (const { name, uid } of objects) await cluster.kube.patchEtcdMember(name, uid, { annotations });
    },
};
