/** Safety invariants that tests check on a simulation. */
import { majority } from "./model/etcd";
import type { SimWorld } from "./model/world";
import { RESOURCES } from "./model/store";

/** Returns one message for each violated invariant. */
export function invariantViolations(world: SimWorld): string[] {
    const { events } = world;
    const clusters = world.clusters.filter(({ isSuperseded }) => !isSuperseded);
    const problems = events
        .ofKind("problem")
        .map(({ host, detail }) => (host === undefined ? detail : `${host}: ${detail}`));
    const quorumLosses = events.ofKind("leader").filter(({ detail }) => detail === NO_QUORUM);
    return [
        ...problems,
        ...quorumLosses.map(({ at }) => `etcd had no quorum at ${at.toFixed(1)} s`),
        ...(clusters.length > 1 ? [`there are ${clusters.length} clusters`] : []),
        ...splitBrainViolations(world),
        ...membershipViolations(clusters),
    ];
}

/** Reports a violation if two clusters with the same CA have a quorum at the same time. */
export function splitBrainViolations({ clusters }: SimWorld): string[] {
    const serving = clusters.filter(({ etcd }) => etcd.isAvailable);
    const sharesKeys = new Set(serving.map(({ pki }) => pki.ca)).size < serving.length;
    return sharesKeys ? ["two clusters serve with the same keys"] : [];
}

/** The text of the event that model/etcd.ts logs when the quorum is lost. */
export const NO_QUORUM = "etcd has no quorum";

/** Reports etcd members without a running controller (ghosts), EtcdMember objects without a member, and a lost quorum. */
function membershipViolations(clusters: SimWorld["clusters"]): string[] {
    return clusters.flatMap((cluster) => {
        const { members, voters } = cluster.etcd;
        const dead = members.filter(({ id }) => cluster.daemonOfMember(id) === undefined);
        const alive = voters.filter(({ id }) => cluster.etcd.isAlive(id)).length;
        const ids = new Set(members.map(({ id }) => id.toString(16)));
        const stale = cluster.store
            .list(RESOURCES.etcdMembers)
            .filter(({ status }) => !ids.has(String(status?.["memberID"])));
        return [
            ...dead.map(({ id, name }) => `etcd member ${name} (${id.toString(16)}) is a ghost`),
            ...stale.map(({ metadata }) => `EtcdMember ${metadata.name} is of no member`),
            ...(alive < majority(voters.length) ? [`${alive} of ${voters.length} voters live: no quorum`] : []),
        ];
    });
}
