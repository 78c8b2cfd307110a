/** Safety invariants that tests check on a simulation. */
import type { SimCluster } from "./k0s/cluster";
import { majority, NO_QUORUM } from "./model/etcd";
import { RESOURCES } from "./model/store";
import type { SimWorld } from "./model/world";

export { NO_QUORUM };

/** Returns one message for each violated invariant. */
export function invariantViolations(world: SimWorld): string[] {
    const problems = world.events.ofKind("problem");
    const quorumLosses = world.events.ofKind("leader").filter(({ detail }) => detail === NO_QUORUM);
    const clusters = world.clusters.filter(({ isSuperseded }) => !isSuperseded);
    return [
        ...problems.map(({ host, detail }) => (host === undefined ? detail : `${host}: ${detail}`)),
        ...quorumLosses.map((event) => `etcd had no quorum at ${event.time.toFixed(1)} s`),
        ...(clusters.length > 1 ? [`there are ${clusters.length} clusters`] : []),
        ...splitBrainViolations(world),
        ...clusters.flatMap(membershipViolations),
    ];
}

/** Reports a violation if two clusters with the same CA have a quorum at the same time. */
export function splitBrainViolations({ clusters }: SimWorld): string[] {
    const serving = clusters.filter(({ etcd }) => etcd.isAvailable);
    const sharesKeys = new Set(serving.map(({ pki }) => pki.ca)).size < serving.length;
    return sharesKeys ? ["two clusters serve with the same keys"] : [];
}

/** Reports etcd members without a running controller (ghosts), EtcdMember objects without a member, and a lost quorum. */
function membershipViolations(cluster: SimCluster): string[] {
    const { members, voters } = cluster.etcd;
    const ghosts = members.filter(({ id }) => cluster.daemonOfMember(id) === undefined);
    const aliveCount = voters.filter(({ id }) => cluster.etcd.isAlive(id)).length;
    const memberIds = new Set<unknown>(members.map(({ id }) => id.toString(16)));
    const orphans = cluster.store
        .list(RESOURCES.etcdMembers)
        .filter(({ status }) => !memberIds.has(status?.["memberID"]));
    return [
        ...ghosts.map(({ id, name }) => `etcd member ${name} (${id.toString(16)}) is a ghost`),
        ...orphans.map(({ metadata }) => `EtcdMember ${metadata.name} is of no member`),
        ...(aliveCount < majority(voters.length) ? [`${aliveCount} of ${voters.length} voters live: no quorum`] : []),
    ];
}
