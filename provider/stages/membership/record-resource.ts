import { RESOURCE_ANNOTATION } from "../../decide/state/recorded-nodes";
import { memberIdIn } from "../../model/cluster";
import type { Lifecycle } from "../../model/intent";
import type { Operation } from "../operation";

/**
 * Annotates a controller's EtcdMember with its Pulumi component and protective resource options. The resource that
 * replaces the controller needs them, but cannot read its Pulumi state (safety.md 25). A standalone resource without
 * such options is not annotated.
 */
export async function recordResource(
    { cluster, clusterFacts, held, inputs: { owner, host } }: Operation,
    memberId: string | undefined,
    lifecycle: Lifecycle,
): Promise<void> {
    const id = memberIdIn(memberId);
    if (id === undefined) return;
    const known = clusterFacts.etcdMembers.find((one) => one.memberId === id);
    const before = known?.annotations[RESOURCE_ANNOTATION];
    const record = JSON.stringify({ owner, host, memberId, lifecycle });
    if (before === record || (before === undefined && Object.keys(lifecycle).length === 0)) return;
    const object = known ?? (await cluster.kube.etcdMembers()).find((one) => one.memberId === id);
    if (object === undefined) return;
    await held.assertHeld();
    await cluster.kube.patchEtcdMember(object.name, object.uid, { annotations: { [RESOURCE_ANNOTATION]: record } });
}
