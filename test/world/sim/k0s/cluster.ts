/** A simulated cluster: etcd, the Kubernetes objects, the running controllers, their Leases and the join tokens. */
import { randomUUID } from "node:crypto";
import { jsonFixture } from "../../support/fixtures";
import { Applications } from "../apps/applications";
import { TIMING } from "../timing";
import type { Endpoint } from "../model/address";
import { EtcdCluster, type EtcdMember } from "../model/etcd";
import type { SimHost } from "../model/host";
import type { ClusterPki } from "../model/pki";
import { type KubeObject, ObjectStore, type Resource, RESOURCES, type StoreChange } from "../model/store";
import type { SimWorld } from "../model/world";
import type { ControllerDaemon } from "./controller";
import { syncCordonTaint } from "./cordon-taint";
import { SecretEncryption } from "./encryption";
import { type Kubelet, lastRenewal, NODE_LEASES } from "./kubelet";
import { K0sLeader } from "./leader";
import { signApproved } from "./signer";
import { conditionOf, LABELS } from "./objects";
import { encodeToken, type JoinToken, type TokenRole } from "./token";
import type { Manifests } from "./manifests";

const USAGES = { worker: "usage-bootstrap-authentication", controller: "usage-bootstrap-controller-join" };

const CRD_FIXTURES = ["crd-etcdmembers.json", "crd-controlnodes.json"];

/** A controller's Lease `k0s-ctrl-<node>`. The daemon renews the Lease while it runs, and the object remains afterwards. */
interface ControllerLease {
    readonly holder: ControllerDaemon;
    readonly acquiredAt: number;
    /** Set when the holder stops renewing the Lease. A holder that is killed does not release the Lease. */
    ended?: { readonly time: number; readonly isReleased: boolean };
}

export class SimCluster {
    /** The UID of the `kube-system` namespace. It is unique even with the same seed, because clients cache clusters by this ID. */
    readonly id: string;
    /** A copy of the objects for each backup that was taken. */
    readonly backups: ObjectStore[] = [];
    /** True after a backup of this cluster was restored as a new cluster. */
    isSuperseded = false;
    readonly etcd: EtcdCluster;
    readonly store: ObjectStore;
    readonly leader: K0sLeader;
    readonly apps: Applications = new Applications(this);
    /** The controller processes that have started their etcd and have not exited or left. */
    readonly daemons = new Set<ControllerDaemon>();
    /** The values that direct etcd clients have stored, by key. Kubernetes objects are in `store`. */
    readonly encryption = new SecretEncryption(this);
    readonly etcdValues = new Map<string, { readonly value: Buffer; readonly revision: number }>();
    /** The kubelet of each Node, by Node name. */
    readonly kubelets = new Map<string, Kubelet>();
    /** Called first for every API request. If the hook throws, the API responds with that error. */
    beforeRequest: ((method: string) => void) | undefined;
    /** If set, lists are served from this store, as from a lagging watch cache. Single objects are still read from etcd. */
    staleCache: ObjectStore | undefined;
    /** Called for every API write before the write is stored. If the hook throws, the API responds with that error. */
    admission: ((resource: Resource, before: KubeObject, after: KubeObject) => void) | undefined;
    /** Called before an API write reads the object, so that a test can inject a concurrent write. */
    beforeWrite: ((resource: Resource) => void) | undefined;
    /** Callbacks for every object change, with which simulated Kubernetes controllers and operators watch the store. */
    readonly watchers: ((resource: Resource, object: KubeObject, change: StoreChange) => void)[] = [];
    manifests: Manifests | undefined;
    /** The controller Leases, by name. */
    private readonly leases = new Map<string, ControllerLease>();

    /** If `backup` is given, the cluster is restored from those objects and becomes `Simulation.cluster`. */
    constructor(
        readonly world: SimWorld,
        readonly pki: ClusterPki,
        readonly backup?: ObjectStore,
    ) {
        this.id = backup?.get(RESOURCES.namespaces, "kube-system")?.metadata.uid ?? randomUUID();
        const { clock, random, events } = world;
        this.etcd = new EtcdCluster(clock, random, events, () => this.onMembersChanged());
        this.store = new ObjectStore(
            random,
            () => this.now(),
            (resource, object, change) => this.onObjectChanged(resource, object, change),
        );
        this.leader = new K0sLeader(this);
        if (backup !== undefined) {
            this.store.load(backup);
            for (const older of world.clusters) older.isSuperseded ||= older.id === this.id;
            world.clusters.unshift(this);
            return;
        }
        for (const name of ["default", "kube-system", NODE_LEASES, "k0s-autopilot"]) {
            const metadata = name === "kube-system" ? { name, uid: this.id } : { name };
            this.store.create(RESOURCES.namespaces, { metadata, status: { phase: "Active" } });
        }
        for (const crd of CRD_FIXTURES) this.store.create(RESOURCES.crds, jsonFixture(crd) as KubeObject);
        world.clusters.push(this);
    }

    /** Returns the simulated time as a Kubernetes timestamp: RFC 3339 in whole seconds. */
    now(): string {
        const { clock } = this.world;
        return new Date(clock.toEpochMs(clock.now)).toISOString().replace(/\.\d+Z$/, "Z");
    }

    daemonOfMember(memberId: bigint): ControllerDaemon | undefined {
        return [...this.daemons].find((daemon) => daemon.member?.id === memberId);
    }

    daemonOnHost(host: SimHost): ControllerDaemon | undefined {
        return [...this.daemons].find((daemon) => daemon.host === host);
    }

    /** Creates a join token, which is valid while its Secret exists and has not expired. */
    createToken(role: TokenRole, server: Endpoint, expirySeconds: number): string {
        const { random, clock } = this.world;
        const token: JoinToken = { role, ...server, ca: this.pki.ca, id: random.word(6), secret: random.word(16) };
        const expiration = new Date(clock.toEpochMs(clock.now + expirySeconds)).toISOString();
        const data = { "token-secret": token.secret, [USAGES[role]]: "true", ...(expirySeconds > 0 && { expiration }) };
        this.store.create(RESOURCES.secrets, {
            metadata: { name: `bootstrap-token-${token.id}`, namespace: "kube-system" },
            type: "bootstrap.kubernetes.io/token",
            data: Object.fromEntries(Object.entries(data).map(([key, value]) => [key, btoa(value)])),
        });
        return encodeToken(token);
    }

    invalidateToken(id: string): void {
        this.store.delete(RESOURCES.secrets, `bootstrap-token-${id}`, "kube-system");
    }

    acceptsToken({ id, secret, role }: JoinToken): boolean {
        const object = this.store.get(RESOURCES.secrets, `bootstrap-token-${id}`, "kube-system");
        const data = (object?.["data"] ?? {}) as Record<string, string>;
        const { clock } = this.world;
        const isExpired =
            data["expiration"] !== undefined && Date.parse(atob(data["expiration"])) < clock.toEpochMs(clock.now);
        return data["token-secret"] === btoa(secret) && USAGES[role] in data && !isExpired;
    }

    acquireLease(holder: ControllerDaemon): void {
        const name = `k0s-ctrl-${holder.config.nodeName}`;
        this.leases.set(name, { holder, acquiredAt: this.world.clock.now });
        const spec = { holderIdentity: holder.invocationId, leaseDurationSeconds: TIMING.controllerLeaseDuration };
        const existing = this.store.get(RESOURCES.leases, name, NODE_LEASES);
        if (existing !== undefined) this.store.replace(RESOURCES.leases, existing, { ...existing, spec });
        else this.store.create(RESOURCES.leases, { metadata: { name, namespace: NODE_LEASES }, spec });
        this.leader.onCandidateReady();
        for (const { host } of this.kubelets.values()) host.units.daemon?.onApiServerStarted?.(this);
    }

    endLease(holder: ControllerDaemon, { isReleased }: { isReleased: boolean }): void {
        for (const lease of this.leases.values()) {
            if (lease.holder === holder) lease.ended ??= { time: this.world.clock.now, isReleased };
        }
        this.leader.onControllerExited(holder, isReleased);
    }

    /** Returns undefined if the Lease was never held or its object was deleted. */
    lease(name: string): ControllerLease | undefined {
        return this.store.get(RESOURCES.leases, name, NODE_LEASES) && this.leases.get(name);
    }

    /** Returns the simulated time of the Lease's last renewal. */
    renewedAt({ acquiredAt, ended }: ControllerLease): number {
        return lastRenewal(acquiredAt, ended?.time ?? this.world.clock.now, TIMING.controllerLeaseRenewal);
    }

    isLeaseValid(lease: ControllerLease): boolean {
        if (lease.ended?.isReleased === true) return false;
        return this.renewedAt(lease) + TIMING.controllerLeaseDuration > this.world.clock.now;
    }

    get validLeases(): readonly ControllerLease[] {
        return [...this.leases.values()].filter((lease) => this.isLeaseValid(lease));
    }

    private onMembersChanged(): void {
        for (const daemon of [...this.daemons]) daemon.onMembersChanged();
    }

    private onObjectChanged(resource: Resource, object: KubeObject, change: StoreChange): void {
        for (const watcher of this.watchers) watcher(resource, object, change);
        const { events } = this.world;
        const { name } = object.metadata;
        if (resource === RESOURCES.etcdMembers) {
            events.add("object", change === "deleted" ? `EtcdMember ${name} deleted` : describeEtcdMember(object));
            const invocationIdToStop = object.metadata.labels?.[LABELS.shutdownRequestedFor];
            const daemonToStop = [...this.daemons].find(({ invocationId }) => invocationId === invocationIdToStop);
            if (change !== "deleted") daemonToStop?.onShutdownRequested(object);
            this.leader.onEtcdMemberChanged();
        } else if (resource === RESOURCES.secrets) {
            if (change !== "deleted") this.encryption.onWritten(object);
        } else if (resource === RESOURCES.certificateRequests) {
            if (change === "changed") signApproved(this, object);
        } else if (resource === RESOURCES.controlNodes) {
            events.add("object", `ControlNode ${name} ${change}`);
        } else if (resource === RESOURCES.nodes && change !== "deleted") {
            syncCordonTaint(this.store, object, this.now());
        } else if (resource === RESOURCES.nodes) {
            events.add("node", `${name} deleted`);
            this.store.delete(RESOURCES.leases, name, NODE_LEASES);
            // The pods of applications remain until the simulated pod garbage collector in ../apps deletes them.
            for (const pod of this.store.podsOn(name)) {
                if (!this.apps.find(pod)) this.store.delete(RESOURCES.pods, pod.metadata.name, pod.metadata.namespace);
            }
        }
    }
}

/** Formats an EtcdMember as the recorded timelines do: `c3 leave=true id=… peer=… Joined=False(No such member ID)`. */
export function describeEtcdMember({ metadata, spec, status }: KubeObject): string {
    const { memberID = "", peerAddress = "" } = (status ?? {}) as Record<string, string>;
    const condition = conditionOf(status, "Joined");
    const leave = spec?.["leave"] === true ? "true" : "";
    const joined = condition === undefined ? "" : `Joined=${condition["status"]}(${condition["message"]})`;
    return `${metadata.name} leave=${leave} id=${memberID} peer=${peerAddress} ${joined}`;
}

/** Returns the etcd member whose ID is in the status of an EtcdMember object. */
export function etcdMemberOf({ etcd }: SimCluster, { status }: KubeObject): EtcdMember | undefined {
    const hexId = status?.["memberID"];
    return typeof hexId === "string" && hexId !== "" ? etcd.member(BigInt(`0x${hexId}`)) : undefined;
}
