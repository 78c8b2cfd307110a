/** An in-memory fake of the etcd client. */
import type { Etcd, EtcdMembers, StoredEtcdValue } from "../../../provider/adapters/etcd";
import { type Calls, recordCalls } from "./fake-calls";

/** The state of the fake cluster. A test may change the state at any time. */
export interface EtcdState {
    readonly clusterId: bigint;
    /** The ID of the member that the client is connected to. */
    readonly memberId: bigint;
    leaderId: bigint | undefined;
    members: EtcdMembers["members"];
}

/** Creates a client for one member. `overrides` replace the default methods. */
export function fakeEtcd(name: string, calls: Calls, state: EtcdState, overrides: Partial<Etcd> = {}): Etcd {
    const values = new Map<string, StoredEtcdValue>();
    const defaults: Etcd = {
        members: async () => ({ clusterId: state.clusterId, members: state.members }),
        status: async () => {
            const { memberId, clusterId, leaderId } = state;
            return {
                memberId,
                clusterId,
                leaderId,
                learner: false,
                version: "3.6.14",
                dbSize: 3_000_000,
                revision: 1n,
            };
        },
        readLocalClusterId: async () => undefined,
        alarms: async () => [],
        removeMember: async (id) => {
            const before = state.members;
            state.members = before.filter((member) => member.id !== id);
            return state.members.length < before.length ? "removed" : "not-found";
        },
        moveLeader: async (id) => void (state.leaderId = id),
        getValue: async (key) => values.get(key),
        compareAndSwap: async (key, content, expected) => {
            if (values.get(key)?.revision !== expected?.revision) return false;
            values.set(key, { content, revision: String(Number(expected?.revision ?? 0) + 1) });
            return true;
        },
        listNames: async (directory) =>
            [...values.keys()].filter((key) => key.startsWith(directory)).map((key) => key.slice(directory.length)),
        deleteValue: async (key) => void values.delete(key),
        close: () => undefined,
        [Symbol.dispose]() {
            this.close();
        },
    };
    return recordCalls(name, calls, defaults, overrides, { compareAndSwap: (key) => key });
}

type Member = EtcdMembers["members"][number];
type MemberSpec = Pick<Member, "id" | "name" | "learner"> & { readonly peerHosts: readonly string[] };

/** Builds an entry of etcd's member list. */
export function memberListEntry({ id, name, peerHosts, learner }: MemberSpec, overrides: Partial<Member> = {}): Member {
    return { id, name, peerUrls: peerHosts.map((host) => `https://${host}:2380`), learner, ...overrides };
}
