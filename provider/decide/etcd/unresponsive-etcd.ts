import { adviceText } from "../../basics/errors";
import type { Member } from "../../model/cluster";
import type { HostFacts } from "../../model/host";
import type { UnresponsiveEtcd, ReachableSituation } from "../plans/plan-types";
import { type Refusal, refuse } from "../plans/refusal";

/**
 * Keeps a reset from erasing etcd data of unknown origin (safety.md 2). A controller's etcd may have formed a separate
 * cluster, and may hold the only copy of that cluster's data. Querying the etcd for its cluster ID normally rules this
 * out. If the query fails, the reset is refused unless other evidence shows that the etcd belongs to this cluster.
 *
 * `targetEtcd` is the result of the query, and is undefined if etcd is proven not to run on the host. `member` is the
 * host's entry in this cluster's etcd member list.
 */
export function refuseUnverifiedEtcd(
    {
        host,
        cluster,
        targetEtcd,
    }: Pick<ReachableSituation, "cluster" | "targetEtcd"> & { readonly host: HostFacts | undefined },
    member: Member | undefined,
): Refusal | undefined {
    if (host === undefined || !isEtcdUnresponsive(targetEtcd)) return undefined;
    // The helper is the controller through which this cluster is accessed.
    if (member !== undefined && isMembershipVerified(member, host, cluster.helperController.etcdClusterId))
        return undefined;
    const membershipEvidence =
        member === undefined
            ? "the cluster does not list it as a member"
            : "its etcd member could not be confirmed healthy";
    const evidence = [`the host's etcd did not report its cluster ID: ${targetEtcd.queryFailure}`, membershipEvidence];
    return {
        ...refuse("the host's etcd does not respond and may belong to a separate cluster", evidence, {
            concern: "unfit-host",
            topic: "second-cluster",
        }),
        // The failure may be transient, so probe again before reporting the refusal.
        shouldRecheck: true,
        advice: adviceText([
            "A reset would destroy the host's etcd data.",
            "Make its etcd reachable. If sshd forbids forwarding with `DisableForwarding` or " +
                "`AllowTcpForwarding`, lift that or set `connection.tunnel`.",
            "Or, if you are certain that the data is not needed, run `systemctl stop k0scontroller` on the host.",
        ]),
    };
}

/** True if the host's etcd may be running but could not be queried. */
export function isEtcdUnresponsive(targetEtcd: ReachableSituation["targetEtcd"]): targetEtcd is UnresponsiveEtcd {
    return targetEtcd !== undefined && "queryFailure" in targetEtcd;
}

/**
 * True if either fact shows that the host's etcd belongs to this cluster:
 * - The member is "healthy". That status requires the member's own API server to return this cluster's UID
 *   (safety.md 9).
 * - The etcd database on the host's disk contains the expected member ID and cluster ID (`etcdIds`).
 */
function isMembershipVerified(
    { id, health }: Member,
    { data: { etcdIds } }: HostFacts,
    etcdClusterId: bigint,
): boolean {
    return health === "healthy" || (etcdIds?.memberId === id && etcdIds.clusterId === etcdClusterId);
}
