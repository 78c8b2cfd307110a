/**
 * The k0s leader: the controller that k0s elects, independently of etcd's leader, to promote learners and reconcile
 * EtcdMember objects. Setting `spec.leave` on an EtcdMember asks the leader to have that member removed from etcd (see
 * docs/development/observed.md 3).
 */
import { TIMING } from "../timing";
import type { SimTimer } from "../model/clock";
import { EtcdError } from "../model/etcd";
import { type KubeObject, RESOURCES } from "../model/store";
import { etcdMemberOf, type SimCluster } from "./cluster";
import type { ControllerDaemon } from "./controller";
import { conditionOf, joinedCondition, LABELS } from "./objects";

/** The seconds between a change of an EtcdMember and the leader's reconciliation. */
const RECONCILE_SECONDS = 0.05;

/** Models k0s 1.35.5+ and 1.36.1+. */
export class K0sLeader {
    /** The controller that currently leads. */
    holder: ControllerDaemon | undefined;
    /** While true, the leader keeps its leadership but reconciles nothing. */
    isHung = false;
    private readonly ineligibleUntil = new Map<ControllerDaemon, number>();
    private reconcileTimer: SimTimer | undefined;
    private electionTimer: SimTimer | undefined;

    constructor(private readonly cluster: SimCluster) {}

    onCandidateReady(): void {
        if (this.holder === undefined && this.electionTimer === undefined) this.elect();
    }

    onControllerExited(daemon: ControllerDaemon, isLeaseReleased: boolean): void {
        if (this.holder === daemon)
            this.release(isLeaseReleased ? TIMING.electionAfterRelease : TIMING.electionAfterCrash);
    }

    onEtcdMemberChanged(): void {
        if (this.holder !== undefined) this.scheduleReconcile(RECONCILE_SECONDS);
    }

    /** Ends the current leadership, and schedules an election. */
    private release(secondsUntilElection: number): void {
        this.holder = undefined;
        this.reconcileTimer?.cancel();
        this.electionTimer?.cancel();
        this.electionTimer = this.cluster.world.clock.after(secondsUntilElection, () => this.elect());
    }

    private elect(): void {
        const { clock, events } = this.cluster.world;
        this.electionTimer = undefined;
        this.holder = [...this.cluster.daemons].find(
            (daemon) => daemon.canLead && (this.ineligibleUntil.get(daemon) ?? 0) <= clock.now,
        );
        if (this.holder === undefined) {
            if (this.cluster.daemons.size > 0) this.release(TIMING.electionAfterRelease);
            return;
        }
        events.add("leader", `k0s leader is ${this.holder.config.nodeName}`);
        this.scheduleReconcile(RECONCILE_SECONDS);
    }

    private scheduleReconcile(delay: number): void {
        this.reconcileTimer?.cancel();
        this.reconcileTimer = this.cluster.world.clock.after(delay, () => this.reconcileAll());
    }

    private reconcileAll(): void {
        const { holder, cluster } = this;
        this.scheduleReconcile(TIMING.resync);
        if (this.isHung) return;
        const leaderMember = holder?.member;
        if (holder === undefined || leaderMember === undefined || !cluster.etcd.hasQuorum(leaderMember.id)) return;
        for (const object of cluster.store.list(RESOURCES.etcdMembers)) {
            if (this.holder === holder) this.reconcile(object, holder);
        }
        if (this.holder === holder) this.promoteLearner();
    }

    private promoteLearner(): void {
        const { etcd } = this.cluster;
        const liveLearner = etcd.members.find(({ id, learner }) => learner && etcd.isAlive(id));
        if (liveLearner !== undefined && liveLearner.name !== "") etcd.promote(liveLearner.id);
    }

    private reconcile(object: KubeObject, holder: ControllerDaemon): void {
        if (object.status?.["memberID"] === undefined) return;
        const member = etcdMemberOf(this.cluster, object);
        if (member === undefined) return this.markNotJoined(object, "No such member ID");
        if (object.spec?.["leave"] !== true) return;
        if (object.status["peerAddress"] === holder.config.peerAddress) return this.stepDown(object, holder);
        this.processLeave(object, member.id);
    }

    /** The leader cannot process its own leave, so it gives up leadership to another controller. */
    private stepDown(object: KubeObject, holder: ControllerDaemon): void {
        if (this.cluster.validLeases.length < 2) {
            return this.setMessage(
                object,
                "The only active controller cannot leave the etcd cluster; either bring another controller online or clear spec.leave",
            );
        }
        this.setMessage(object, "Waiting for another controller to take over");
        this.ineligibleUntil.set(holder, this.cluster.world.clock.now + TIMING.yieldLeadership);
        this.release(TIMING.electionAfterRelease);
    }

    /**
     * A running controller is asked, through a label, to shut down and remove its own member. The leader removes the
     * member only after `TIMING.deadMemberTimeout` without a renewal of that controller's Lease, or at once if the
     * EtcdMember lacks the `shutdown-on-leave` label.
     */
    private processLeave(object: KubeObject, memberId: bigint): void {
        const { cluster } = this;
        const { name, labels = {} } = object.metadata;
        const invocationId = labels[LABELS.controllerInvocationId];
        if (invocationId === undefined) return this.remove(object, memberId);
        const lease = cluster.lease(labels[LABELS.lease] ?? `k0s-ctrl-${name}`);
        if (lease === undefined) return this.setMessage(object, "No k0s controller lease found");
        if (!cluster.isLeaseValid(lease)) {
            const offlineSeconds = cluster.world.clock.now - cluster.renewedAt(lease);
            if (offlineSeconds >= TIMING.deadMemberTimeout) return this.remove(object, memberId);
            return this.setMessage(object, "Member is offline; waiting for it to leave");
        }
        if (lease.holder.invocationId !== invocationId) return this.setMessage(object, "Unexpected lease holder");
        if (labels[LABELS.shutdownRequestedFor] === invocationId) {
            return this.setMessage(object, "Member is still active; waiting for it to shutdown");
        }
        cluster.store.update(RESOURCES.etcdMembers, name, ({ metadata }) => {
            metadata.labels = { ...metadata.labels, [LABELS.shutdownRequestedFor]: invocationId };
        });
    }

    private remove(object: KubeObject, id: bigint): void {
        try {
            this.cluster.etcd.remove(id);
            this.markNotJoined(object, "Member removed from cluster");
        } catch (error) {
            if (!(error instanceof EtcdError)) throw error;
            this.setMessage(object, `Failed to delete member from cluster: ${error.message}`);
        }
    }

    private markNotJoined({ metadata: { name } }: KubeObject, message: string): void {
        const { store } = this.cluster;
        if (conditionOf(store.get(RESOURCES.etcdMembers, name)?.status, "Joined")?.["status"] === "False") return;
        const conditions = [joinedCondition(false, message, this.cluster.now())];
        store.patchStatus(RESOURCES.etcdMembers, name, { conditions, reconcileStatus: "Success", message });
    }

    private setMessage({ metadata: { name }, status }: KubeObject, message: string): void {
        if (status?.["message"] !== message) this.cluster.store.patchStatus(RESOURCES.etcdMembers, name, { message });
    }
}
