/** A simulated `k0s controller` process: bootstrap, join, restart and leave. */
import { etcdQuotaOf } from "../../../../provider/model/settings/etcd-quota";
import { JOIN_GUARD_PATH } from "../../../../provider/adapters/k0s/join-guard";
import { isOlder } from "../../../../provider/model/versions/k0s-version";
import { canonicalAddress, PORTS } from "../model/address";
import { EtcdError, type EtcdMember, type EtcdProcess, GRPC } from "../model/etcd";
import type { ConnectionHandler } from "../model/host";
import type { KubeObject } from "../model/store";
import { TIMING } from "../timing";
import { SimCluster } from "./cluster";
import { publishControlNode, publishEtcdMember, publishEtcdMemberStatus } from "./controller-objects";
import { discardInput, K0sDaemon, type StopSignal } from "./daemon";
import { loadKeys } from "./encryption";
import { EtcdWait } from "./etcd-wait";
import { joinCluster } from "./join";
import { Kubelet } from "./kubelet";
import { configProblem } from "./node-config";
import * as dataFiles from "./pki-files";
import { logRejectedFlags } from "./processes";
import { decodeToken } from "./token";

/** The age of the processes of a controller that a test sets up instantly. */
const ESTABLISHED_SECONDS = 3600;
const REMOVAL_ATTEMPTS = 10;
const REMOVAL_RETRY_SECONDS = 5;
/** The delay after which k0s restarts an etcd process that has exited. */
const ETCD_RESTART_SECONDS = 5;
const MEMBER_REMOVED_LINE = "etcd: the member has been permanently removed from the cluster";

/** Models k0s 1.35.5+ and 1.36.1+, in which a controller removes its own etcd member when it leaves. */
export class ControllerDaemon extends K0sDaemon implements EtcdProcess {
    cluster: SimCluster | undefined;
    member: EtcdMember | undefined;
    /** Whether the controller's API server runs. The server also needs etcd in order to respond. */
    isApiRunning = false;
    /** When the API server and the other supervised processes started, in simulated seconds. */
    apiStartedAt = 0;
    isEtcdRunning = false;
    /** The EncryptionConfiguration that the API server has loaded. */
    keyFile = "";
    private readonly etcdWait = new EtcdWait(this);
    private isJoining = false;
    private isLeaving = false;

    get alive(): boolean {
        return this.isEtcdRunning && this.host.powered && !this.host.etcdHung;
    }

    get quota(): number {
        return etcdQuotaOf(this.config.raw);
    }

    /** Only a voter with a running API server can become the k0s leader, which reconciles EtcdMembers (leader.ts). */
    get canLead(): boolean {
        return this.isApiRunning && this.isEtcdRunning && !this.isLeaving && this.member?.learner === false;
    }

    reaches(peer: EtcdProcess): boolean {
        if (!(peer instanceof ControllerDaemon)) return false;
        return this.world.network.route(this.host, peer.config.peerAddress, PORTS.etcdPeer).verdict !== "blocked";
    }

    listener(port: number, isLocal: boolean, destinationAddress: string): ConnectionHandler | undefined {
        const { servers } = this.world;
        const { apiPort, joinPort, bindAddress } = this.config;
        if (port === apiPort || port === joinPort) {
            const isBound =
                bindAddress === undefined || canonicalAddress(bindAddress) === canonicalAddress(destinationAddress);
            if (!this.isApiRunning || !isBound) return undefined;
            return port === apiPort ? (stream) => servers.api(this.host, stream) : discardInput;
        }
        if (port === PORTS.etcdClient && isLocal && this.isEtcdRunning)
            return (stream) => servers.etcd(this.host, stream);
        if (port === PORTS.etcdPeer && this.isEtcdRunning) return discardInput;
        if (port === PORTS.konnectivity && this.isApiRunning) return discardInput;
        if (port === PORTS.kubelet && this.kubelet?.running === true) return discardInput;
        return undefined;
    }

    protected startComponentsInstantly(existing: SimCluster | undefined): SimCluster {
        const cluster = existing ?? new SimCluster(this.world, this.world.pkiPool.take());
        const { id } = this.createVoter(cluster, { isFirstMember: existing === undefined });
        this.startEtcd(cluster, id);
        this.startApi();
        this.apiStartedAt -= ESTABLISHED_SECONDS;
        this.isStatusAvailable = true;
        publishEtcdMember(this);
        publishEtcdMemberStatus(this);
        publishControlNode(this);
        if (this.config.enableWorker) this.newKubelet(cluster).startEstablished();
        return cluster;
    }

    protected startComponents(): void {
        const problem = configProblem(this.host, this.config);
        if (problem !== undefined) return this.crashSoon(`Error: invalid node config: ${problem}`);
        const { dataDir, tokenFile, version } = this.config;
        const variable = isOlder(version, "v1.35.1+k0s.0") ? undefined : this.unit.tokenVariable;
        const inlineToken = this.unit.tokenArgument ?? variable;
        if ([this.unit.tokenArgument, variable, tokenFile].filter(Boolean).length > 1)
            return this.crashSoon("Error: more than one source of the join token");
        if (dataFiles.hasEmptyDatabase(this.host, dataDir)) return this.startWithEmptyDatabase();
        const data = dataFiles.readEtcdData(this.host, dataDir);
        if (data !== undefined) return this.restart(data.clusterId, BigInt(`0x${data.memberId}`));
        // See docs/development/observed.md 8.
        const countsAsJoined = isOlder(version, "v1.30.5+k0s.0") && this.host.files.exists(`${dataDir}/pki/ca.key`);
        if (countsAsJoined || (inlineToken ?? tokenFile) === undefined) return this.bootstrap();
        const token = inlineToken ?? this.readTokenFile();
        if (token === undefined) {
            return this.crashSoon(
                `Error: token file "${tokenFile}" not found: obtain a new token via "k0s token create"`,
            );
        }
        this.isJoining = true;
        joinCluster(this, decodeToken(token));
    }

    protected stopComponents(signal: StopSignal): void {
        this.isApiRunning = false;
        this.stopEtcd();
        this.cluster?.endLease(this, { isReleased: signal === "SIGTERM" });
        this.cluster?.daemons.delete(this);
    }

    /** Called when another controller's join API has added this member. Schedules the start of etcd. */
    onMemberAdded(cluster: SimCluster, member: EtcdMember): void {
        this.member = member;
        dataFiles.writeEtcdPki(this.host, this.config.dataDir, cluster.pki);
        this.etcdWait.begin();
        this.schedule(TIMING.memberStarts, () => this.startJoiningEtcd(cluster, member, this.etcdWait.timeout));
    }

    /**
     * Retries until etcd reaches a peer, or until k0s times out and exits. Until etcd has reached a peer, the host has
     * an empty database and no write-ahead log (see docs/development/observed.md 1).
     */
    private startJoiningEtcd(cluster: SimCluster, member: EtcdMember, secondsLeft: number): void {
        if (cluster.etcd.member(member.id) === undefined) return this.crashSoon("etcd: the member was removed");
        if ([...cluster.daemons].some((peer) => peer.alive && this.reaches(peer))) {
            this.startEtcd(cluster, member.id);
            return this.schedule(TIMING.joinTimeout, () => {
                if (member.learner) this.etcdWait.giveUp();
            });
        }
        dataFiles.writeEmptyDatabase(this.host, this.config.dataDir);
        if (secondsLeft <= 0) return this.etcdWait.giveUp();
        const retry = () => this.startJoiningEtcd(cluster, member, secondsLeft - ETCD_RESTART_SECONDS);
        this.schedule(ETCD_RESTART_SECONDS, retry);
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
        if (cluster.etcd.member(member.id) === undefined) return this.onMemberRemoved();
        if (!this.isJoining || member.learner) return;
        // The leader has promoted this joining member to a voter.
        this.isJoining = false;
        this.etcdWait.end();
        this.schedule(TIMING.apiAfterPromotion, () => this.startApi());
        this.schedule(TIMING.statusAfterPromotion, () => (this.isStatusAvailable = true));
        this.schedule(TIMING.etcdMemberAfterPromotion, () => this.publish());
    }

    /**
     * Handles the k0s leader's request to shut down, which k0s honours only if the EtcdMember has `spec.leave`. The
     * controller stops its kubelet and API server, then removes its own etcd member
     * (see docs/development/observed.md 2).
     */
    onShutdownRequested(object: KubeObject): void {
        if (this.isLeaving || object.spec?.["leave"] !== true) return;
        this.isLeaving = true;
        this.schedule(TIMING.leaveRemovesMember, () => this.leave(REMOVAL_ATTEMPTS));
        if (this.host.crashesDuringNextLeave) return;
        this.schedule(TIMING.leaveStopsApi, () => {
            this.kubelet?.stop();
            this.isApiRunning = false;
            this.isStatusAvailable = false;
            this.cluster?.endLease(this, { isReleased: true });
        });
    }

    writePki(cluster: SimCluster): void {
        dataFiles.writeKubernetesPki(this.host, this.config.dataDir, cluster.pki, this.config.localApiUrl);
    }

    private leave(attemptsLeft: number): void {
        const { cluster, member, host } = this;
        if (host.crashesDuringNextLeave) {
            host.crashesDuringNextLeave = false;
            return this.unit.crash("killed");
        }
        if (cluster === undefined || member === undefined) return;
        try {
            if (!cluster.etcd.hasQuorum(member.id)) throw new EtcdError(GRPC.unavailable, "request timed out");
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
        if (this.isLeaving) return;
        this.isEtcdRunning = false;
        this.unit.log(MEMBER_REMOVED_LINE);
    }

    private restart(clusterId: string, memberId: bigint): void {
        this.etcdWait.begin();
        const cluster = this.world.clusters.find(({ id, etcd }) => id === clusterId && etcd.member(memberId));
        if (cluster === undefined) {
            this.unit.log(MEMBER_REMOVED_LINE);
            return this.schedule(TIMING.etcdStartTimeout, () => this.etcdWait.giveUp());
        }
        this.cluster = cluster;
        // k0s reissues its certificates and admin.conf at each start. Only a restored cluster simulates this.
        if (cluster.backup !== undefined) this.writePki(cluster);
        this.schedule(TIMING.restartEtcd, () => {
            this.startEtcd(cluster, memberId);
            this.finishRestart(cluster, memberId, this.etcdWait.timeout);
        });
    }

    /** Waits for a quorum first. If none forms in time, k0s before 1.37 exits (see docs/development/observed.md 5). */
    private finishRestart(cluster: SimCluster, memberId: bigint, secondsLeft: number): void {
        if (!cluster.etcd.hasQuorum(memberId)) {
            if (secondsLeft <= 0) return this.etcdWait.giveUp();
            return this.schedule(1, () => this.finishRestart(cluster, memberId, secondsLeft - 1));
        }
        this.etcdWait.end();
        const { apiStartDelay } = this.host;
        if (apiStartDelay === 0) return this.restartApi(cluster);
        if (apiStartDelay < TIMING.apiStartTimeout) return this.schedule(apiStartDelay, () => this.restartApi(cluster));
        this.schedule(TIMING.apiStartTimeout, () => this.unit.crash("Error: APIServer health-check timed out"));
    }

    private restartApi(cluster: SimCluster): void {
        this.schedule(TIMING.restartApi, () => this.startApi());
        // The API server writes while it starts, so it does not become ready while etcd has an alarm.
        const respond = (): void => {
            if (cluster.etcd.alarms.length > 0) return this.schedule(1, respond);
            const cacheError = this.isApiRunning ? cluster.encryption.findCacheError(this) : undefined;
            if (cacheError !== undefined) {
                this.unit.log(cacheError);
                if (this.world.clock.now - this.apiStartedAt < TIMING.apiStartTimeout) return this.schedule(5, respond);
                return this.unit.crash("Error: APIServer health-check timed out");
            }
            this.isStatusAvailable = true;
        };
        this.schedule(TIMING.restartStatus, respond);
        this.schedule(TIMING.restartEtcdMember, () => this.publish());
    }

    /** Without etcd data and without a token, k0s silently bootstraps a new cluster. */
    private bootstrap(): void {
        const ca = this.host.files.text(`${this.config.dataDir}/pki/ca.crt`);
        const clusterWithCa = this.world.clusters.find(({ pki }) => pki.ca === ca);
        // A k0s that was stopped before its etcd started has created only the CA.
        const unfinished = clusterWithCa?.etcd.members.length === 0 ? clusterWithCa : undefined;
        const cluster = unfinished ?? new SimCluster(this.world, clusterWithCa?.pki ?? this.world.pkiPool.take());
        this.writePki(cluster);
        this.schedule(TIMING.bootstrapEtcd, () => {
            const { id } = this.createVoter(cluster, { isFirstMember: true });
            this.startEtcd(cluster, id);
        });
        this.schedule(TIMING.bootstrapApi, () => {
            this.startApi();
            this.isStatusAvailable = true;
        });
        const kubeletDelay = TIMING.bootstrapNode - TIMING.bootstrapEtcdMember;
        this.schedule(TIMING.bootstrapEtcdMember, () => this.publish(kubeletDelay));
    }

    /** Writes the certificates and makes this controller an etcd voter, without the join protocol. */
    private createVoter(cluster: SimCluster, { isFirstMember }: { isFirstMember: boolean }): EtcdMember {
        const { dataDir, peerAddress } = this.config;
        this.writePki(cluster);
        dataFiles.writeEtcdPki(this.host, dataDir, cluster.pki);
        if (isFirstMember) return cluster.etcd.bootstrap(this.host.hostName, peerAddress);
        return cluster.etcd.add(peerAddress, /* learner */ false);
    }

    private startEtcd(cluster: SimCluster, id: bigint): void {
        this.cluster = cluster;
        this.member = cluster.etcd.member(id);
        // The member may have been removed while etcd was starting.
        if (this.member === undefined) return;
        this.isEtcdRunning = true;
        cluster.daemons.add(this);
        const data = { clusterId: cluster.id, memberId: id.toString(16) };
        dataFiles.writeEtcdData(this.host, this.config.dataDir, data, cluster.etcd.id);
        cluster.etcd.start(id, this.host.hostName, this);
    }

    private stopEtcd(): void {
        this.isEtcdRunning = false;
        if (this.member !== undefined) this.cluster?.etcd.stop(this.member.id);
    }

    private startApi(): void {
        if (!this.isEtcdRunning) return;
        this.isApiRunning = true;
        loadKeys(this);
        this.apiStartedAt = this.world.clock.now;
        logRejectedFlags(this);
        this.cluster?.acquireLease(this);
    }

    /** Publishes the EtcdMember and ControlNode, and starts the kubelet, if enabled, after `kubeletDelay` seconds. */
    private publish(kubeletDelay = this.world.random.within(TIMING.nodeAfterEtcdMember)): void {
        const { cluster } = this;
        if (cluster === undefined || !this.isEtcdRunning) return;
        publishEtcdMember(this);
        this.schedule(TIMING.etcdMemberStatus, () => {
            publishEtcdMemberStatus(this);
            publishControlNode(this);
        });
        if (!this.config.enableWorker) return;
        this.schedule(kubeletDelay, () => this.newKubelet(cluster).start(this.world.random.within(TIMING.nodeReady)));
    }

    private newKubelet(cluster: SimCluster): Kubelet {
        this.kubelet = new Kubelet(this.host, cluster, this.config, "controller");
        this.host.files.mkdir(this.config.kubeletRootDir);
        return this.kubelet;
    }
}
