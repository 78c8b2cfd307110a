import { RESOURCE_ANNOTATION } from "../../decide/state/recorded-nodes";
import { tryParseMemberId } from "../../model/cluster";
import type { Lifecycle } from "../../model/intent";
import type { Operation } from "../operation";

/**
 * Annotates a controller's EtcdMember with its Pulumi component and protective resource options. The resource that
 * replaces the controller needs them, but cannot read its Pulumi state (safety.md 25). A standalone resource without
 * such options is not annotated.
 */
export async function recordResourceOptions(
    { cluster, clusterFacts, heldLock, inputs: { owner, host } }: Operation,
    memberId: string | undefined,
    lifecycle: Lifecycle,
): Promise<void> {
    const id = tryParseMemberId(memberId);
    if (id === undefined) return;
    const cachedEtcdMember = clusterFacts.etcdMembers.find((candidate) => candidate.memberId === id);
    const existingRecord = cachedEtcdMember?.annotations[RESOURCE_ANNOTATION];
    const record = JSON.stringify({ owner, host, memberId, lifecycle });
    if (existingRecord === record || (existingRecord === undefined && Object.keys(lifecycle).length === 0)) return;
    const etcdMember =
        cachedEtcdMember ?? (await cluster.kube.etcdMembers()).find((candidate) => candidate.memberId === id);
    if (etcdMember === undefined) return;
    await heldLock.assertHeld();
    await cluster.kube.patchEtcdMember(etcdMember.name, etcdMember.uid, {
        annotations: { [RESOURCE_ANNOTATION]: record },
    });
}
