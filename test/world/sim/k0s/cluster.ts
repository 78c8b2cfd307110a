/** A simulated cluster: etcd, the Kubernetes objects, the running controllers, their Leases and the join tokens. */
import { randomUUID } from "node:crypto";
import { fixture } from "../../support/fixtures";
import { Applications } from "../apps/applications";
import { TIMING } from "../timing";
import { EtcdCluster, type EtcdMember } from "../model/etcd";
import type { SimHost } from "../model/host";
import type { ClusterPki } from "../model/pki";
import { type KubeObject, ObjectStore, type Resource, RESOURCES, type StoreChange } from "../model/store";
import type { SimWorld } from "../model/world";
import type { ControllerDaemon } from "./controller";
import type { Kubelet } from "./kubelet";
import { K0sLeader } from "./leader";
import { signApproved } from "./signer";
import { LABELS } from "./objects";
import { encodeToken, type JoinToken, type TokenRole } from "./token";

const CRDS = ["crd-etcdmembers.json", "crd-controlnodes.json"];

/** A controller's Lease `k0s-ctrl-<node>`. The daemon renews the Lease while it runs, and the object remains afterwards. */
export interface ControllerLease {
    readonly name: string;
    readonly holder: ControllerDaemon;
    readonly since: number;
    /** When the holder exited, and whether the holder released the Lease. */
    ended?: { readonly at: number; readonly released: boolean };
}

/** A value in etcd that is not a Kubernetes object. */
export interface EtcdValue {
    readonly value: Buffer;
    readonly revision: number;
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
    readonly daemons = new Set<ControllerDaemon>();
    /** The values that direct etcd clients have stored, by key. */
    readonly etcdValues = new Map<string, EtcdValue>();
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
        this.etcd = new EtcdCluster(clock, random, events, () => this.membersChanged());
        this.store = new ObjectStore(
            random,
            () => this.now(),
            (resource, object, change) => this.objectChanged(resource, object, change),
        );
        this.leader = new K0sLeader(this);
        if (backup !== undefined) {
            this.store.load(backup);
            for (const other of world.clusters) other.isSuperseded ||= other.id === this.id;
            world.clusters.unshift(this);
            return;
        }
        for (const name of ["default", "kube-system", "kube-node-lease", "k0s-autopilot"]) {
            this.store.create(RESOURCES.namespaces, {
                metadata: { name, ...(name === "kube-system" && { uid: this.id }) },
                status: { phase: "Active" },
            });
        }
        for (const crd of CRDS) this.store.create(RESOURCES.crds, fixture(crd) as KubeObject);
        world.clusters.push(this);
    }

    /** Returns the simulated time as a Kubernetes timestamp: RFC 3339 in whole seconds. */
    now(): string {
        return new Date(this.world.clock.toEpochMs(this.world.clock.now)).toISOString().replace(/\.\d+Z$/, "Z");
    }

    daemonOfMember(memberId: bigint): ControllerDaemon | undefined {
        return [...this.daemons].find((daemon) => daemon.member?.id === memberId);
    }

    daemonOnHost(host: SimHost): ControllerDaemon | undefined {
        return [...this.daemons].find((daemon) => daemon.host === host);
    }

    /** Creates a join token, which is valid while its Secret exists and has not expired. */
    createToken(role: TokenRole, server: { host: string; port: number }, expirySeconds: number): string {
        const { random, clock } = this.world;
        const token: JoinToken = { role, ...server, ca: this.pki.ca, id: random.word(6), secret: random.word(16) };
        const expiration = new Date(clock.toEpochMs(clock.now + expirySeconds)).toISOString();
        this.store.create(RESOURCES.secrets, {
            metadata: { name: `bootstrap-token-${token.id}`, namespace: "kube-system" },
            type: "bootstrap.kubernetes.io/token",
            data: { "token-secret": token.secret, role, ...(expirySeconds > 0 && { expiration }) },
        });
        return encodeToken(token);
    }

    invalidateToken(id: string): void {
        this.store.delete(RESOURCES.secrets, `bootstrap-token-${id}`, "kube-system");
    }

    acceptsToken({ id, secret, role }: JoinToken): boolean {
        const data = this.store.get(RESOURCES.secrets, `bootstrap-token-${id}`, "kube-system")?.["data"] as
            Record<string, string> | undefined;
        const { clock } = this.world;
        const expired =
            data?.["expiration"] !== undefined && Date.parse(data["expiration"]) < clock.toEpochMs(clock.now);
        return data?.["token-secret"] === secret && data["role"] === role && !expired;
    }

    acquireLease(holder: ControllerDaemon): void {
        const name = `k0s-ctrl-${holder.config.nodeName}`;
        this.leases.set(name, { name, holder, since: this.world.clock.now });
        const spec = { holderIdentity: holder.invocationId, leaseDurationSeconds: TIMING.leaseValid };
        const before = this.store.get(RESOURCES.leases, name, "kube-node-lease");
        if (before === undefined) {
            this.store.create(RESOURCES.leases, { metadata: { name, namespace: "kube-node-lease" }, spec });
        } else {
            this.store.replace(RESOURCES.leases, before, { ...before, spec });
        }
        this.leader.onCandidateReady();
    }

    endLease(holder: ControllerDaemon, released: boolean): void {
        for (const lease of this.leases.values()) {
            if (lease.holder !== holder || lease.ended !== undefined) continue;
            lease.ended = { at: this.world.clock.now, released };
        }
        this.leader.onControllerExited(holder, released);
    }

    /** Returns undefined if the Lease was never held or its object was deleted. */
    lease(name: string): ControllerLease | undefined {
        return this.store.get(RESOURCES.leases, name, "kube-node-lease") && this.leases.get(name);
    }

    /** Returns the simulated time of the Lease's last renewal. */
    renewedAt({ since, ended }: ControllerLease): number {
        const until = ended?.at ?? this.world.clock.now;
        return since + Math.floor((until - since) / TIMING.leaseRenew) * TIMING.leaseRenew;
    }

    isLeaseValid(lease: ControllerLease): boolean {
        if (lease.ended?.released === true) return false;
        return this.renewedAt(lease) + TIMING.leaseValid > this.world.clock.now;
    }

    get validLeases(): readonly ControllerLease[] {
        return [...this.leases.values()].filter((lease) => this.isLeaseValid(lease));
    }

    private membersChanged(): void {
        for (const daemon of [...this.daemons]) daemon.onMembersChanged();
    }

    private objectChanged(resource: Resource, object: KubeObject, change: StoreChange): void {
        for (const watcher of this.watchers) watcher(resource, object, change);
        const { events } = this.world;
        const { name } = object.metadata;
        if (resource === RESOURCES.etcdMembers) {
            events.add("object", change === "deleted" ? `EtcdMember ${name} deleted` : describeEtcdMember(object));
            const invocationIdToStop = object.metadata.labels?.[LABELS.shutdownRequestedFor];
            for (const daemon of [...this.daemons]) {
                if (daemon.invocationId === invocationIdToStop && change !== "deleted")
                    daemon.onShutdownRequested(object);
            }
            this.leader.onEtcdMemberChanged();
        } else if (resource === RESOURCES.certificateRequests) {
            if (change === "changed") signApproved(this, object);
        } else if (resource === RESOURCES.controlNodes) {
            events.add("object", `ControlNode ${name} ${change}`);
        } else if (resource === RESOURCES.nodes && change === "deleted") {
            events.add("node", `${name} deleted`);
            this.store.delete(RESOURCES.leases, name, "kube-node-lease");
            for (const pod of this.store.list(RESOURCES.pods)) {
                const { metadata, spec } = pod;
                if (spec?.["nodeName"] === name && this.apps.find(pod) === undefined)
                    this.store.delete(RESOURCES.pods, metadata.name, metadata.namespace);
            }
        }
    }
}

/** Formats an EtcdMember as the recorded timelines do: `c3 leave=true id=… peer=… Joined=False(No such member ID)`. */
export function describeEtcdMember({ metadata, spec, status }: KubeObject): string {
    const [condition] = (status?.["conditions"] ?? []) as Record<string, string>[];
    const leave = spec?.["leave"] === true ? "true" : "";
    const joined = condition === undefined ? "" : `Joined=${condition["status"]}(${condition["message"]})`;
    return `${metadata.name} leave=${leave} id=${idOf(status)} peer=${textOf(status?.["peerAddress"])} ${joined}`;
}

export function memberOf({ etcd }: SimCluster, { status }: KubeObject): EtcdMember | undefined {
    const id = idOf(status);
    return id === "" ? undefined : etcd.member(BigInt(`0x${id}`));
}

function idOf(status: KubeObject["status"]): string {
    return textOf(status?.["memberID"]);
}

function textOf(value: unknown): string {
    return typeof value === "string" ? value : "";
}
