/** The methods of etcd's Cluster, Maintenance and KV services that the simulation supports. Field names follow `rpc.proto`. */
import { KUBE_SYSTEM_KEY } from "../../../../provider/adapters/backup/snapshot";
import { storedNamespace } from "../../support/etcd-snapshot";
import type { SimCluster } from "../k0s/cluster";
import type { ControllerDaemon } from "../k0s/controller";
import { embeddedEtcdVersion } from "../k0s/releases";
import { endpointOf } from "../model/address";
import { type EtcdCluster, EtcdError, type EtcdMember, GRPC, peerUrl } from "../model/etcd";
import { requireStorable } from "./request-settings";

export type Message = Readonly<Record<string, unknown>>;
export type MethodHandler = (receiver: Receiver, request: Message) => Promise<Message>;
type Service = Readonly<Record<string, MethodHandler>>;

/** The member that received a request, with its k0s process and cluster. */
interface Receiver {
    readonly daemon: ControllerDaemon;
    readonly cluster: SimCluster;
    readonly etcd: EtcdCluster;
    readonly member: EtcdMember;
}

interface Transaction {
    readonly compare: readonly { readonly key: Buffer; readonly mod_revision: string }[];
    readonly success: readonly { readonly request_put: { readonly key: Buffer; readonly value: Buffer } }[];
}

const CLUSTER: Service = {
    memberList: async (receiver, { linearizable }) => {
        if (linearizable === true) await requireCommit(receiver);
        return { header: responseHeader(receiver), members: receiver.etcd.members.map(memberMessage) };
    },
    memberAdd: (receiver, { peerURLs, isLearner }) =>
        commitWrite(receiver, `MemberAdd ${String(peerURLs)}`, () => {
            const [url = ""] = peerURLs as string[];
            const member = receiver.etcd.add(endpointOf(url).host, isLearner === true);
            return { member: memberMessage(member), members: receiver.etcd.members.map(memberMessage) };
        }),
    memberRemove: (receiver, { ID }) =>
        commitWrite(receiver, `MemberRemove ${BigInt(ID as string).toString(16)}`, () => {
            receiver.etcd.remove(BigInt(ID as string));
            return { members: receiver.etcd.members.map(memberMessage) };
        }),
};

const MAINTENANCE: Service = {
    status: async (receiver) => {
        const { daemon, etcd, member } = receiver;
        return {
            header: responseHeader(receiver),
            version: daemon.host.options.etcd ?? embeddedEtcdVersion(daemon.config.version),
            leader: String(etcd.leaderId ?? 0),
            raftTerm: etcd.term,
            isLearner: member.learner,
            dbSize: etcd.dbSize,
            dbSizeInUse: etcd.dbSize,
        };
    },
    defragment: (receiver) => commitWrite(receiver, "Defragment", () => ({})),
    alarm: async (receiver, { action, memberID }) => {
        const { etcd } = receiver;
        if (action === "Deactivate") {
            return commitWrite(receiver, "AlarmDeactivate", () => {
                etcd.alarms = etcd.alarms.filter(({ memberId }) => memberId.toString() !== memberID);
                return {};
            });
        }
        await requireCommit(receiver);
        const alarms = etcd.alarms.map(({ memberId, alarm }) => ({
            memberID: memberId.toString(),
            // etcd3's enum spells NOSPACE as `Nospace`. An unknown name would be sent as `None`.
            alarm: alarm.charAt(0) + alarm.slice(1).toLowerCase(),
        }));
        return { header: responseHeader(receiver), alarms };
    },
    moveLeader: (receiver, { targetID }) =>
        commitWrite(receiver, `MoveLeader ${BigInt(targetID as string).toString(16)}`, () => {
            receiver.etcd.moveLeader(receiver.member.id, BigInt(targetID as string));
            return {};
        }),
};

/** Supports reads, the deletion of single keys, and transactions that compare `mod_revision`. */
const KV: Service = {
    range: async (receiver, { key, range_end: end, limit, serializable }) => {
        if (serializable !== true) await requireCommit(receiver);
        if (String(key) === KUBE_SYSTEM_KEY) {
            const value =
                receiver.cluster.etcdValues.get(KUBE_SYSTEM_KEY)?.value ?? storedNamespace(receiver.cluster.id);
            return { header: responseHeader(receiver), kvs: [{ key, value }], count: 1 };
        }
        if (end instanceof Buffer && end.length > 0) {
            const { encryption, etcdValues } = receiver.cluster;
            const own = [...etcdValues].map(([name, { value }]) => ({ key: Buffer.from(name), value }));
            const kvs = [...own, ...encryption.listStored()].filter(
                (stored) => stored.key.compare(key as Buffer) >= 0 && stored.key.compare(end) < 0,
            );
            const page = kvs.slice(0, Number(limit) || undefined);
            return { header: responseHeader(receiver), kvs: page, more: page.length < kvs.length, count: kvs.length };
        }
        const stored = receiver.cluster.etcdValues.get(String(key));
        const kvs = stored === undefined ? [] : [{ key, value: stored.value, mod_revision: String(stored.revision) }];
        return { header: responseHeader(receiver), kvs, count: kvs.length };
    },
    deleteRange: (receiver, { key }) =>
        commitWrite(receiver, `DeleteRange ${String(key)}`, () => ({
            deleted: Number(receiver.cluster.etcdValues.delete(String(key))),
        })),
    compact: (receiver) => commitWrite(receiver, "Compact", () => ({})),
    txn: async (receiver, request) => {
        const { compare, success } = request as unknown as Transaction;
        const { etcdValues, store } = receiver.cluster;
        const revisionOf = (key: Buffer) => etcdValues.get(key.toString())?.revision ?? 0;
        for (const { request_put: put } of success) requireStorable(receiver.daemon, put.value.length);
        // No key has the revision of the empty database, so this is not a write.
        if (compare.some(({ mod_revision }) => Number(mod_revision) === 1))
            return requireCommit(receiver).then(() => ({ succeeded: false, header: responseHeader(receiver) }));
        return commitWrite(receiver, `Txn ${compare.map(({ key }) => key.toString()).join(" ")}`, () => {
            const succeeded = compare.every(({ key, mod_revision }) => revisionOf(key) === Number(mod_revision));
            if (!succeeded) return { succeeded };
            for (const { request_put: put } of success) {
                const revision = Math.max(store.currentRevision, revisionOf(put.key)) + 1;
                etcdValues.set(put.key.toString(), { value: put.value, revision });
            }
            return { succeeded };
        });
    },
};

export const ETCD_SERVICES: Readonly<Record<string, Service>> = { Cluster: CLUSTER, Maintenance: MAINTENANCE, KV };

/** Waits until the cluster has committed the request. Throws for a learner, and without a quorum. */
async function requireCommit({ etcd, member }: Receiver): Promise<void> {
    if (member.learner) throw new EtcdError(GRPC.failedPrecondition, "rpc not supported for learner");
    await etcd.waitForCommit(member.id);
}

async function commitWrite(receiver: Receiver, description: string, write: () => Message): Promise<Message> {
    await requireCommit(receiver);
    const { world } = receiver.cluster;
    return world.runAtomically(() => {
        world.events.add("etcd-write", description, { host: receiver.daemon.host.name });
        return { ...write(), header: responseHeader(receiver) };
    });
}

function responseHeader({ cluster, etcd, member }: Receiver): Message {
    const revision = member.stalledAt ?? cluster.store.currentRevision;
    return { cluster_id: etcd.id.toString(), member_id: member.id.toString(), revision, raft_term: etcd.term };
}

/** A member that has never started has no name and no client URL. */
function memberMessage({ id, name, peerAddress, learner }: EtcdMember): Message {
    const clientURLs = name === "" ? [] : ["https://127.0.0.1:2379"];
    return { ID: id.toString(), name, peerURLs: [peerUrl(peerAddress)], clientURLs, isLearner: learner };
}
