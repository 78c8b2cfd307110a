/**
 * The k0s leader: the controller that k0s elects, independently of etcd's leader, to promote learners and reconcile
 * EtcdMember objects. Setting `spec.leave` on an EtcdMember asks the leader to have that member removed from etcd (see
 * docs/development/observed.md 3).
 */
import { TIMING } from "../timing";
import type { SimTimer } from "../model/clock";
import { EtcdError } from "../model/etcd";
import { type KubeObject, RESOURCES } from "../model/store";
import { memberOf, type SimCluster } from "./cluster";
import type { ControllerDaemon } from "./controller";
import { joinedCondition, LABELS } from "./objects";

/** The seconds between a change of an EtcdMember and the leader's reconciliation. */
const RECONCILE_DELAY = 0.05;

/** Models k0s 1.35.5+ and 1.36.1+. */
export class K0sLeader {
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

    onControllerExited(daemon: ControllerDaemon, released: boolean): void {
        if (this.holder === daemon) this.release(released ? TIMING.leaderReleased : TIMING.leaderCrashed);
    }

    onEtcdMemberChanged(): void {
        if (this.holder !== undefined) this.scheduleReconcile(RECONCILE_DELAY);
    }

    private release(delay: number): void {
        this.holder = undefined;
        this.reconcileTimer?.cancel();
        this.electionTimer?.cancel();
        this.electionTimer = this.cluster.world.clock.after(delay, () => this.elect());
    }

    private elect(): void {
        const { clock, events } = this.cluster.world;
        this.electionTimer = undefined;
        const candidates = [...this.cluster.daemons].filter(
            (daemon) => daemon.canLead && (this.ineligibleUntil.get(daemon) ?? 0) <= clock.now,
        );
        this.holder = candidates[0];
        if (this.holder === undefined) {
            if (this.cluster.daemons.size > 0) this.release(TIMING.leaderReleased);
            return;
        }
        events.add("leader", `k0s leader is ${this.holder.config.nodeName}`);
        this.scheduleReconcile(RECONCILE_DELAY);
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
        const ready = this.cluster.etcd.members.find(({ id, learner }) => learner && this.cluster.etcd.isAlive(id));
        if (ready !== undefined && ready.name !== "") this.cluster.etcd.promote(ready.id);
    }

    private reconcile(object: KubeObject, holder: ControllerDaemon): void {
        if (object.status?.["memberID"] === undefined) return;
        const member = memberOf(this.cluster, object);
        if (member === undefined) return this.setJoined(object, false, "No such member ID");
        if (object.spec?.["leave"] !== true) return;
        if (object.status["peerAddress"] === holder.config.peerAddress) return this.stepDown(object, holder);
        if (this.mayRemove(object)) this.remove(object, member.id);
    }

    /** The leader cannot process its own leave, so it gives up leadership to another controller. */
    private stepDown(object: KubeObject, holder: ControllerDaemon): void {
        if (this.cluster.validLeases.length < 2) {
            this.setMessage(
                object,
                "The only active controller cannot leave the etcd cluster; either bring another controller online or clear spec.leave",
            );
            return;
        }
        this.setMessage(object, "Waiting for another controller to take over");
        this.ineligibleUntil.set(holder, this.cluster.world.clock.now + TIMING.yieldLeadership);
        this.release(TIMING.leaderReleased);
    }

    /**
     * Returns true if the leader may remove the member itself. A running controller is instead asked, through a label,
     * to shut down and remove its own member. The leader takes over only after `TIMING.deadMember` without a renewal of
     * that controller's Lease, or at once if the EtcdMember lacks the `shutdown-on-leave` label.
     */
    private mayRemove(object: KubeObject): boolean {
        const labels = object.metadata.labels ?? {};
        const invocationId = labels[LABELS.controllerInvocationId];
        if (invocationId === undefined) return true;
        const lease = this.cluster.lease(labels[LABELS.lease] ?? `k0s-ctrl-${object.metadata.name}`);
        if (lease === undefined) return this.setMessage(object, "No k0s controller lease found");
        if (this.cluster.isLeaseValid(lease)) {
            if (lease.holder.invocationId !== invocationId) return this.setMessage(object, "Unexpected lease holder");
            if (labels[LABELS.shutdownRequestedFor] === invocationId) {
                return this.setMessage(object, "Member is still active; waiting for it to shutdown");
            }
            this.cluster.store.update(RESOURCES.etcdMembers, object.metadata.name, ({ metadata }) => {
                metadata.labels = { ...metadata.labels, [LABELS.shutdownRequestedFor]: invocationId };
            });
            return false;
        }
        if (this.cluster.world.clock.now - this.cluster.renewedAt(lease) >= TIMING.deadMember) return true;
        return this.setMessage(object, "Member is offline; waiting for it to leave");
    }

    private remove(object: KubeObject, id: bigint): void {
        try {
            this.cluster.etcd.remove(id);
            this.setJoined(object, false, "Member removed from cluster");
        } catch (error) {
            if (!(error instanceof EtcdError)) throw error;
            this.setMessage(object, `Failed to delete member from cluster: ${error.message}`);
        }
    }

    private setJoined({ metadata }: KubeObject, joined: boolean, message: string): void {
        const object = this.cluster.store.get(RESOURCES.etcdMembers, metadata.name);
        const [condition] = (object?.status?.["conditions"] ?? []) as Record<string, string>[];
        if (condition?.["status"] === (joined ? "True" : "False")) return;
        this.cluster.store.update(RESOURCES.etcdMembers, metadata.name, (changed) => {
            const conditions = [joinedCondition(joined, message, this.cluster.now())];
            changed.status = { ...changed.status, conditions, reconcileStatus: "Success", message };
        });
    }

    /** Always returns false, so that `mayRemove` can report a reason and decline in one statement. */
    private setMessage({ metadata, status }: KubeObject, message: string): false {
        if (status?.["message"] !== message) {
            this.cluster.store.update(RESOURCES.etcdMembers, metadata.name, (changed) => {
                changed.status = { ...changed.status, message };
            });
        }
        return false;
    }
}
