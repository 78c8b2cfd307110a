/** A simulated `k0s controller` process: bootstrap, join, restart and leave. */
import type { Duplex } from "node:stream";
import { JOIN_GUARD_PATH } from "../../../../provider/adapters/k0s/join-guard";
import { canonicalAddress } from "../model/address";
import { EtcdError, type EtcdMember, type EtcdProcess } from "../model/etcd";
import type { KubeObject } from "../model/store";
import { TIMING } from "../timing";
import { SimCluster } from "./cluster";
import { publishControlNode, publishEtcdMember, publishStatus } from "./controller-objects";
import { K0sDaemon } from "./daemon";
import { joinCluster } from "./join";
import { Kubelet } from "./kubelet";
import { configProblem } from "./node-config";
import {
    hasEmptyDatabase,
    readEtcdData,
    writeEmptyDatabase,
    writeEtcdData,
    writeEtcdPki,
    writeKubernetesPki,
} from "./pki-files";
import { decodeToken } from "./token";

const REMOVAL_ATTEMPTS = 10;
const REMOVAL_RETRY_SECONDS = 5;
/** The delay after which k0s restarts an etcd process that has exited. */
const ETCD_RESTART_SECONDS = 5;

/** Models k0s 1.35.5+ and 1.36.1+, in which a controller removes its own etcd member when it leaves. */
export class ControllerDaemon extends K0sDaemon implements EtcdProcess {
    cluster: SimCluster | undefined;
    member: EtcdMember | undefined;
    /** Whether the controller's API server runs. The server also needs etcd in order to respond. */
    isApiRunning = false;
    /** Whether the controller's etcd process runs. */
    isEtcdRunning = false;
    private kubelet: Kubelet | undefined;
    private joining = false;
    private leaving = false;

    get alive(): boolean {
        return this.isEtcdRunning && this.host.powered && !this.host.etcdHung;
    }

    /** Only a voter with a running API server can become the k0s leader, which reconciles EtcdMembers (leader.ts). */
    get canLead(): boolean {
        return this.isApiRunning && this.isEtcdRunning && !this.leaving && this.member?.learner === false;
    }

    reaches(other: EtcdProcess): boolean {
        if (!(other instanceof ControllerDaemon)) return false;
        return this.world.network.route(this.host, other.config.peerAddress, 2380).verdict !== "blocked";
    }

    listener(port: number, fromItself: boolean, to: string): ((stream: Duplex) => void) | undefined {
        const { servers } = this.world;
        const { apiPort, joinPort, boundTo } = this.config;
        if (
            (port === apiPort || port === joinPort) &&
            boundTo !== undefined &&
            canonicalAddress(boundTo) !== canonicalAddress(to)
        )
            return undefined;
        if (port === apiPort && this.isApiRunning) return (stream) => servers.api(this.host, stream);
        if (port === 2379 && fromItself && this.isEtcdRunning) return (stream) => servers.etcd(this.host, stream);
        if (port === 2380 && this.isEtcdRunning) return (stream) => this.discardInput(stream);
        if (port === joinPort && this.isApiRunning) return (stream) => this.discardInput(stream);
        // 8132 is the port of the konnectivity server.
        if (port === 8132 && this.isApiRunning) return (stream) => this.discardInput(stream);
        if (port === 10250 && this.kubelet?.running === true) return (stream) => this.discardInput(stream);
        return undefined;
    }

    /** Starts the controller instantly as an established member of `existing`, or of a new cluster. Used for test setup. */
    startEstablished(existing: SimCluster | undefined): SimCluster {
        const cluster = existing ?? new SimCluster(this.world, this.world.pkiPool.take());
        const { id } = existing === undefined ? this.bootstrapEtcd(cluster) : this.addVoter(cluster);
        this.startEtcd(cluster, id);
        this.startApi();
        this.isStatusAvailable = true;
        publishEtcdMember(this);
        publishStatus(this);
        publishControlNode(this);
        if (this.config.enableWorker) this.newKubelet(cluster).startEstablished();
        return cluster;
    }

    protected run(): void {
        const problem = configProblem(this.host, this.config);
        if (problem !== undefined) return this.crashSoon(`Error: invalid node config: ${problem}`);
        if (hasEmptyDatabase(this.host, this.config.dataDir)) return this.startWithEmptyDatabase();
        const data = readEtcdData(this.host, this.config.dataDir);
        if (data !== undefined) return this.restart(data.clusterId, BigInt(`0x${data.memberId}`));
        const token = this.tokenText();
        if (token === undefined && this.config.tokenFile !== undefined) {
            return this.crashSoon(
                `Error: token file "${this.config.tokenFile}" not found: obtain a new token via "k0s token create"`,
            );
        }
        if (token === undefined) return this.bootstrap();
        this.joining = true;
        joinCluster(this, decodeToken(token));
    }

    protected stopped(how: "clean" | "killed"): void {
        this.kubelet?.stop();
        this.isApiRunning = false;
        this.stopEtcd();
        this.cluster?.endLease(this, how === "clean");
        this.cluster?.daemons.delete(this);
    }

    /** Called when another controller's join API has added this member. Schedules the start of etcd. */
    onMemberAdded(cluster: SimCluster, member: EtcdMember): void {
        this.member = member;
        writeEtcdPki(this.host, this.config.dataDir, cluster.pki);
        this.schedule(this.randomDelay(TIMING.memberStarts), () =>
            this.startJoiningEtcd(cluster, member, TIMING.etcdStartTimeout),
        );
    }

    /**
     * Retries until etcd reaches a peer, or until k0s times out and exits. Until etcd has reached a peer, the host has
     * an empty database and no write-ahead log (see docs/development/observed.md 1).
     */
    private startJoiningEtcd(cluster: SimCluster, member: EtcdMember, secondsLeft: number): void {
        if (cluster.etcd.member(member.id) === undefined) return this.crashSoon("etcd: the member was removed");
        if ([...cluster.daemons].some((other) => other.alive && this.reaches(other))) {
            this.startEtcd(cluster, member.id);
            return this.schedule(TIMING.joinTimeout, () => {
                if (member.learner) this.unit.crash("Error: Etcd health-check timed out");
            });
        }
        writeEmptyDatabase(this.host, this.config.dataDir);
        if (secondsLeft <= 0) return this.unit.crash("Error: Etcd health-check timed out");
        this.schedule(ETCD_RESTART_SECONDS, () =>
            this.startJoiningEtcd(cluster, member, secondsLeft - ETCD_RESTART_SECONDS),
        );
    }

    /**
     * k0s treats an empty database as existing membership and skips the join. Without a write-ahead log, etcd then
     * bootstraps a second cluster. The provider's systemd drop-in at `JOIN_GUARD_PATH` prevents this by failing the
     * start.
     */
    private startWithEmptyDatabase(): void {
        if (this.host.files.text(JOIN_GUARD_PATH) === undefined) return this.bootstrap();
        this.crashSoon("etcd began to join here and never did");
    }

    /** Called after each change of the etcd member list. */
    onMembersChanged(): void {
        const { cluster, member } = this;
        if (cluster === undefined || member === undefined || !this.isEtcdRunning) return;
        if (cluster.etcd.member(member.id) === undefined) return this.leaving ? undefined : this.onMemberRemoved();
        if (!this.joining || member.learner) return;
        this.joining = false;
        this.schedule(TIMING.apiAfterPromotion, () => this.startApi());
        this.schedule(TIMING.statusAfterPromotion, () => (this.isStatusAvailable = true));
        this.schedule(this.randomDelay(TIMING.etcdMemberAfterPromotion), () => this.publish());
    }

    /**
     * Handles the k0s leader's request to shut down, which k0s honours only if the EtcdMember has `spec.leave`. The
     * controller stops its kubelet and API server, then removes its own etcd member (see docs/development/observed.md
     * 2).
     */
    onShutdownRequested(object: KubeObject): void {
        if (this.leaving || object.spec?.["leave"] !== true) return;
        this.leaving = true;
        this.schedule(TIMING.leaveRemoves, () => this.leave(REMOVAL_ATTEMPTS));
        if (this.host.revokesNextLeave) return;
        this.schedule(TIMING.leaveStops, () => {
            this.kubelet?.stop();
            this.isApiRunning = false;
            this.isStatusAvailable = false;
            this.cluster?.endLease(this, true);
        });
    }

    writePki(cluster: SimCluster): void {
        writeKubernetesPki(this.host, this.config.dataDir, cluster.pki, this.config.localApi);
    }

    private leave(attemptsLeft: number): void {
        const { cluster, member, host } = this;
        if (host.revokesNextLeave) {
            host.revokesNextLeave = false;
            return this.unit.crash("killed");
        }
        if (cluster === undefined || member === undefined) return;
        try {
            if (!cluster.etcd.hasQuorum(member.id)) throw new EtcdError(14, "request timed out");
            cluster.etcd.remove(member.id);
            this.isEtcdRunning = false;
        } catch (error) {
            if (!(error instanceof EtcdError)) throw error;
            if (attemptsLeft > 1) return this.schedule(REMOVAL_RETRY_SECONDS, () => this.leave(attemptsLeft - 1));
            this.stopEtcd();
        }
        // The process keeps running idle, so its unit stays active.
        cluster.daemons.delete(this);
        this.unit.log("Awaiting process shutdown");
    }

    /**
     * Handles the member's removal by another etcd client: etcd exits and restarts in a loop, while the other
     * components keep running (see docs/development/observed.md 2).
     */
    private onMemberRemoved(): void {
        this.isEtcdRunning = false;
        this.unit.log("etcd: the member has been permanently removed from the cluster");
    }

    private restart(clusterId: string, memberId: bigint): void {
        const cluster = this.world.clusters.find(({ id, etcd }) => id === clusterId && etcd.member(memberId));
        if (cluster === undefined) {
            this.unit.log("etcd: the member has been permanently removed from the cluster");
            return this.schedule(TIMING.etcdStartTimeout, () => this.unit.crash("Error: Etcd health-check timed out"));
        }
        this.cluster = cluster;
        // k0s reissues its certificates and admin.conf at each start. Only a restored cluster simulates this.
        if (cluster.backup !== undefined) this.writePki(cluster);
        this.schedule(TIMING.restartEtcd, () => {
            this.startEtcd(cluster, memberId);
            this.waitForQuorum(cluster, memberId, TIMING.etcdStartTimeout, () => this.finishRestart());
        });
    }

    /**
     * Waits for a quorum. If none forms in time, k0s exits and systemd restarts it (see docs/development/observed.md
     * 5).
     */
    private waitForQuorum(cluster: SimCluster, memberId: bigint, secondsLeft: number, onQuorum: () => void): void {
        if (cluster.etcd.hasQuorum(memberId)) return onQuorum();
        if (secondsLeft <= 0) return this.unit.crash("Error: Etcd health-check timed out");
        this.schedule(1, () => this.waitForQuorum(cluster, memberId, secondsLeft - 1, onQuorum));
    }

    private finishRestart(): void {
        this.schedule(TIMING.restartApi, () => this.startApi());
        this.schedule(TIMING.restartStatus, () => (this.isStatusAvailable = true));
        this.schedule(TIMING.restartEtcdMember, () => this.publish());
    }

    /** Without etcd data and without a token, k0s silently bootstraps a new cluster. */
    private bootstrap(): void {
        const ca = this.host.files.text(`${this.config.dataDir}/pki/ca.crt`);
        const sameCa = this.world.clusters.find(({ pki }) => pki.ca === ca);
        // A k0s that was stopped before its etcd started has created only the CA.
        const cluster =
            sameCa?.etcd.members.length === 0
                ? sameCa
                : new SimCluster(this.world, sameCa?.pki ?? this.world.pkiPool.take());
        this.writePki(cluster);
        this.schedule(TIMING.bootstrapEtcd, () => this.startEtcd(cluster, this.bootstrapEtcd(cluster).id));
        this.schedule(TIMING.bootstrapApi, () => {
            this.startApi();
            this.isStatusAvailable = true;
        });
        this.schedule(TIMING.bootstrapEtcdMember, () =>
            this.publish(TIMING.bootstrapNode - TIMING.bootstrapEtcdMember),
        );
    }

    private bootstrapEtcd(cluster: SimCluster): EtcdMember {
        this.writePki(cluster);
        writeEtcdPki(this.host, this.config.dataDir, cluster.pki);
        return cluster.etcd.bootstrap(this.host.hostName, this.config.peerAddress);
    }

    private addVoter(cluster: SimCluster): EtcdMember {
        this.writePki(cluster);
        writeEtcdPki(this.host, this.config.dataDir, cluster.pki);
        return cluster.etcd.add(this.config.peerAddress, false);
    }

    private startEtcd(cluster: SimCluster, id: bigint): void {
        this.cluster = cluster;
        this.member = cluster.etcd.member(id);
        // The member may have been removed while etcd was starting.
        if (this.member === undefined) return;
        this.isEtcdRunning = true;
        cluster.daemons.add(this);
        const data = { clusterId: cluster.id, memberId: id.toString(16) };
        writeEtcdData(this.host, this.config.dataDir, data, cluster.etcd.id);
        cluster.etcd.start(id, this.host.hostName, this);
    }

    private stopEtcd(): void {
        this.isEtcdRunning = false;
        if (this.member !== undefined) this.cluster?.etcd.stop(this.member.id);
    }

    private startApi(): void {
        if (!this.isEtcdRunning) return;
        this.isApiRunning = true;
        this.cluster?.acquireLease(this);
    }

    /** Publishes the EtcdMember and ControlNode, and starts the kubelet, if enabled, after `nodeAfter` seconds. */
    private publish(nodeAfter: number = this.randomDelay(TIMING.nodeAfterEtcdMember)): void {
        const { cluster } = this;
        if (cluster === undefined || !this.isEtcdRunning) return;
        publishEtcdMember(this);
        this.schedule(this.randomDelay(TIMING.etcdMemberStatus), () => {
            publishStatus(this);
            publishControlNode(this);
        });
        if (!this.config.enableWorker) return;
        this.schedule(nodeAfter, () => this.newKubelet(cluster).start(this.randomDelay(TIMING.nodeReady)));
    }

    private newKubelet(cluster: SimCluster): Kubelet {
        this.kubelet = new Kubelet(this.host, cluster, this.config, true);
        this.host.files.mkdir(this.config.kubeletRootDir);
        return this.kubelet;
    }
}
