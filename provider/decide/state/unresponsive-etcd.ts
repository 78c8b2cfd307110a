import type { Member } from "../../model/cluster";
import type { HostFacts } from "../../model/host";
import type { UnresponsiveEtcd, AddSituation } from "../plans/plan-types";
import { type Refusal, refuse } from "../plans/refusal";

/**
 * Refuses a reset if the host's etcd may be running, cannot be queried, and is not proven to belong to this cluster. It
 * could hold the only copy of a second cluster's data (safety.md 2).
 */
export function refuseUnverifiedEtcd(
    {
        host,
        cluster,
        targetEtcd,
    }: Pick<AddSituation, "cluster" | "targetEtcd"> & { readonly host: HostFacts | undefined },
    member: Member | undefined,
): Refusal | undefined {
    if (host === undefined || !isEtcdUnresponsive(targetEtcd)) return undefined;
    if (member !== undefined && isMembershipVerified(member, host, cluster.helper.etcdClusterId)) return undefined;
    const membershipEvidence =
        member === undefined
            ? "the cluster does not list it as a member"
            : "its etcd member could not be confirmed healthy";
    const evidence = [`the host's etcd did not report its cluster ID: ${targetEtcd.queryFailure}`, membershipEvidence];
    return {
        ...refuse(
            "the host's etcd does not respond and may belong to a separate cluster",
            evidence,
            "second-cluster",
            true,
        ),
        advice:
            "A reset would destroy the host's etcd data. Make its etcd reachable (check " +
            "`AllowTcpForwarding` in sshd_config), or, if you are certain that the data is not needed, run " +
            "`systemctl stop k0scontroller` on the host.",
    };
}

/** True if the host's etcd may be running but could not be queried. */
export function isEtcdUnresponsive(targetEtcd: AddSituation["targetEtcd"]): targetEtcd is UnresponsiveEtcd {
    return targetEtcd !== undefined && "queryFailure" in targetEtcd;
}

/**
 * Membership is proven by the member's own API server returning this cluster's UID (safety.md 9), or by the IDs in its
 * database.
 */
function isMembershipVerified(
    { id, health }: Member,
    { data: { etcdIds } }: HostFacts,
    etcdClusterId: bigint,
): boolean {
    return health === "healthy" || (etcdIds?.memberId === id && etcdIds.clusterId === etcdClusterId);
}
