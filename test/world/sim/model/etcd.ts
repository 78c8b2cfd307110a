/** A model of etcd's membership, quorum and leader election. */
import { TIMING } from "../timing";
import { httpsUrl, PORTS } from "./address";
import type { SimClock, SimTimer } from "./clock";
import type { EventLog } from "./events";
import type { Random } from "./random";

export interface EtcdMember {
    readonly id: bigint;
    /** The name is empty until the member first starts. */
    name: string;
    readonly peerAddress: string;
    learner: boolean;
    /** The revision that a lagging member reports. */
    stalledAt?: number;
}

/** The running etcd process of one host. */
export interface EtcdProcess {
    /** True if the machine is powered on and the process is not hung. */
    readonly alive: boolean;
    /** The `quota-backend-bytes` with which the process started. */
    readonly quota: number;
    reaches(peer: EtcdProcess): boolean;
}

/** The gRPC status codes that the simulated etcd returns. */
export const GRPC = {
    unknown: 2,
    invalidArgument: 3,
    notFound: 5,
    resourceExhausted: 8,
    failedPrecondition: 9,
    unimplemented: 12,
    unavailable: 14,
} as const;

/** The text of the event that is logged when a cluster loses its quorum. */
export const NO_QUORUM = "etcd has no quorum";

/** An error response of etcd, as gRPC clients see it. */
export class EtcdError extends Error {
    constructor(
        readonly code: number,
        message: string,
    ) {
        super(`etcdserver: ${message}`);
    }
}

/** Models etcd 3.6 with `strict-reconfig-check` and at most one learner. */
export class EtcdCluster {
    /** The cluster ID, which a restore changes. */
    id: bigint;
    /** The Raft term. */
    term = 2;
    leaderId: bigint | undefined;
    /** The simulated duration of each request. */
    latencySeconds = 0;
    /** The size of the database in bytes. */
    dbSize = 3_000_000;
    alarms: { readonly memberId: bigint; readonly alarm: "NOSPACE" | "CORRUPT" }[] = [];
    private readonly membersById = new Map<bigint, EtcdMember>();
    private readonly processes = new Map<bigint, EtcdProcess>();
    private wasQuorumLost = false;
    private writesBlockedUntil = 0;
    private failsNextBlockedWrite = false;
    private electionTimer: SimTimer | undefined;

    constructor(
        private readonly clock: SimClock,
        private readonly random: Random,
        private readonly events: EventLog,
        private readonly onMembersChanged: () => void,
    ) {
        this.id = random.id();
    }

    get members(): readonly EtcdMember[] {
        return [...this.membersById.values()].sort((a, b) => (a.id < b.id ? -1 : 1));
    }

    get voters(): readonly EtcdMember[] {
        return this.members.filter((member) => !member.learner);
    }

    member(id: bigint): EtcdMember | undefined {
        return this.membersById.get(id);
    }

    isAlive(id: bigint): boolean {
        return this.processes.get(id)?.alive === true;
    }

    /** Returns true if the member reaches a majority of the voters, counting itself, and can therefore commit. */
    hasQuorum(memberId: bigint): boolean {
        const process = this.processes.get(memberId);
        if (process?.alive !== true) return false;
        const reachedVoters = this.voters.filter(({ id }) => {
            const peer = this.processes.get(id);
            return peer === process || (peer?.alive === true && process.reaches(peer) && peer.reaches(process));
        });
        return reachedVoters.length >= majority(this.voters.length);
    }

    /** True if at least one member has a quorum. */
    get isAvailable(): boolean {
        return this.members.some(({ id }) => this.hasQuorum(id));
    }

    /** Resolves when a request to the member is committed. Without a quorum, rejects after etcd's request timeout. */
    async waitForCommit(memberId: bigint): Promise<void> {
        if (this.latencySeconds > 0) await this.clock.wait(this.latencySeconds);
        if (this.clock.now < this.writesBlockedUntil) return this.waitForNewLeader(memberId);
        if (this.hasQuorum(memberId) && this.leaderId !== undefined) return;
        await this.clock.wait(TIMING.etcdRequest);
        if (!this.hasQuorum(memberId)) throw new EtcdError(GRPC.unavailable, "request timed out");
    }

    /** Rejects a put while any member has a NOSPACE alarm. The alarm outlasts restarts; reads and deletes still work. */
    requireSpace(): void {
        this.checkQuotas();
        if (this.alarms.some(({ alarm }) => alarm === "NOSPACE"))
            throw new EtcdError(GRPC.resourceExhausted, "mvcc: database space exceeded");
    }

    /** Each member applies every write, so one member with a small quota is enough. */
    private checkQuotas(): void {
        for (const [memberId, { alive, quota }] of this.processes)
            if (alive && this.dbSize > quota && this.alarms.length === 0)
                this.alarms = [{ memberId, alarm: "NOSPACE" }];
    }

    /** Creates the first member of a new cluster. */
    bootstrap(name: string, peerAddress: string): EtcdMember {
        const member = this.insert({ name, peerAddress, learner: false });
        this.leaderId = member.id;
        return member;
    }

    add(peerAddress: string, learner: boolean): EtcdMember {
        if (this.members.some((member) => member.peerAddress === peerAddress)) {
            throw new EtcdError(GRPC.failedPrecondition, "Peer URLs already exists");
        }
        if (learner && this.members.some((member) => member.learner)) {
            throw new EtcdError(GRPC.failedPrecondition, "too many learner members in cluster");
        }
        return this.insert({ name: "", peerAddress, learner });
    }

    /** Records that the member's process has started. */
    start(id: bigint, name: string, process: EtcdProcess): void {
        const member = this.membersById.get(id);
        if (member === undefined) throw new Error(`member ${id} was removed`);
        this.processes.set(id, process);
        // A real cluster renews a Lease every few seconds.
        this.checkQuotas();
        if (member.name !== name) {
            member.name = name;
            this.onMemberChanged(member);
        }
        this.checkLeader();
    }

    /**
     * Simulates a restore from a backup while all members are stopped. The cluster and its members get new IDs, but
     * keep their names.
     */
    restore(): void {
        const oldMembers = this.members;
        this.membersById.clear();
        this.processes.clear();
        this.id = this.random.id();
        for (const member of oldMembers) this.insert(member);
    }

    /** Records that the member's process has exited or become unreachable. */
    stop(id: bigint): void {
        this.processes.delete(id);
        this.checkLeader();
    }

    promote(id: bigint): void {
        const member = this.requireMember(id);
        member.learner = false;
        this.onMemberChanged(member);
    }

    /**
     * Removes a member. As in etcd, a learner can always be removed, but the removal of a voter must leave a quorum of
     * started voters and, if that voter is alive, of live voters (see docs/development/observed.md 6). Callers must
     * check separately that the current quorum can commit the removal.
     */
    remove(id: bigint): void {
        const member = this.requireMember(id);
        if (!member.learner) this.checkRemoval(member);
        this.membersById.delete(id);
        this.processes.delete(id);
        this.events.add("etcd", `${id.toString(16)} removed`);
        this.checkLeader();
        this.onMembersChanged();
    }

    /** Transfers the leadership. Only the leader accepts this request. */
    moveLeader(receiverId: bigint, targetId: bigint): void {
        if (receiverId !== this.leaderId) throw new EtcdError(GRPC.failedPrecondition, "not leader");
        const isVoter = this.voters.some(({ id }) => id === targetId);
        if (!isVoter) throw new EtcdError(GRPC.failedPrecondition, "bad leader transferee");
        this.setLeader(targetId);
    }

    /** Starts an election if the leader has lost its quorum. Call this after a change of power, firewall or process state. */
    checkLeader(): void {
        this.recordQuorumLoss();
        const { leaderId } = this;
        if (leaderId !== undefined && this.membersById.has(leaderId) && this.hasQuorum(leaderId)) return;
        if (leaderId !== undefined) {
            this.leaderId = undefined;
            this.writesBlockedUntil = this.clock.now + TIMING.etcdWriteOutage;
            this.failsNextBlockedWrite = true;
            this.events.add("leader", "etcd has no leader");
        }
        this.electionTimer?.cancel();
        this.electionTimer = this.clock.after(TIMING.etcdElection, () => {
            const next = this.voters.find(({ id }) => this.hasQuorum(id));
            if (next !== undefined) this.setLeader(next.id);
        });
    }

    /** Adds a member with a new ID, without etcd's checks. */
    private insert({ name, peerAddress, learner }: Omit<EtcdMember, "id">): EtcdMember {
        const member = { id: this.random.id(), name, peerAddress, learner };
        this.membersById.set(member.id, member);
        this.onMemberChanged(member);
        return member;
    }

    private requireMember(id: bigint): EtcdMember {
        const member = this.membersById.get(id);
        if (member === undefined) throw new EtcdError(GRPC.notFound, "member not found");
        return member;
    }

    /** Logs an event when the cluster loses its quorum, for any reason. */
    private recordQuorumLoss(): void {
        const isLost = this.membersById.size > 0 && !this.isAvailable;
        if (isLost && !this.wasQuorumLost) this.events.add("leader", NO_QUORUM);
        this.wasQuorumLost = isLost;
    }

    private setLeader(id: bigint): void {
        this.leaderId = id;
        this.term += 1;
        this.events.add("leader", `etcd leader is ${this.membersById.get(id)?.name ?? ""}`);
    }

    private checkRemoval(member: EtcdMember): void {
        const remaining = this.voters.filter((voter) => voter !== member);
        const quorum = majority(remaining.length);
        const startedCount = remaining.filter(({ name }) => name !== "").length;
        if (startedCount < quorum) {
            throw new EtcdError(GRPC.failedPrecondition, "re-configuration failed due to not enough started members");
        }
        const aliveCount = remaining.filter(({ id }) => this.isAlive(id)).length;
        if (this.isAlive(member.id) && aliveCount < quorum) throw new EtcdError(GRPC.unavailable, "unhealthy cluster");
    }

    /**
     * After the loss of the leader, requests wait until writes resume. The first request then fails and the others
     * complete, as on a real cluster (see docs/development/observed.md 4).
     */
    private async waitForNewLeader(memberId: bigint): Promise<void> {
        const isFirstRequest = this.failsNextBlockedWrite;
        this.failsNextBlockedWrite = false;
        await this.clock.wait(this.writesBlockedUntil - this.clock.now);
        if (isFirstRequest) throw new EtcdError(GRPC.unavailable, "leader changed");
        await this.waitForCommit(memberId);
    }

    private onMemberChanged({ id, name, peerAddress, learner }: EtcdMember): void {
        const state = name === "" ? "unstarted" : "started";
        this.events.add("etcd", `${id.toString(16)}, ${state}, ${name}, ${peerUrl(peerAddress)}, ${learner}`);
        this.onMembersChanged();
    }
}

/** Builds the URL like k0s's `EtcdConfig.GetPeerURL` (storage.go in k0s 1.36.3). */
export function peerUrl(peerAddress: string): string {
    return httpsUrl({ host: peerAddress, port: PORTS.etcdPeer });
}

export function majority(voters: number): number {
    return Math.floor(voters / 2) + 1;
}
