/** The PersistentVolumeClaims of one application: provisioning, in-use protection and volume reclaiming. */
import type { SimCluster } from "../k0s/cluster";
import { type KubeObject, RESOURCES } from "../model/store";
import { TIMING } from "../timing";
import { Contents, directoryOf } from "./contents";
import { deleteClaim, PVC_PROTECTION } from "./deletion";
import { type AppOptions, isActive, type Labels, nodeOf, ownedBy, HOSTNAME } from "./manifests";
import { type AppPod, setStatus } from "./pod";
import { type VolumeKind, volumeKindOf, volumeSpec } from "./volume-kinds";

interface PinnedVolumeSpec {
    readonly claimRef?: { readonly uid?: string };
    readonly nodeAffinity: {
        readonly required: { readonly nodeSelectorTerms: Record<string, { values: string[] }[]>[] };
    };
}

export class Claims {
    /** The Node labels that each bound claim requires. */
    readonly affinities = new Map<string, Labels>();
    /** The Node whose disk holds each bound local claim. */
    readonly disks = new Map<string, string>();
    readonly contents = new Contents();
    private readonly names = new Set<string>();

    constructor(
        private readonly cluster: SimCluster,
        private readonly options: AppOptions,
        private readonly namespace: string,
    ) {}

    isMissing(name: string): boolean {
        return volumeKindOf(this.options) !== undefined && this.get(name) === undefined;
    }

    isTerminating(name: string): boolean {
        return this.get(name)?.metadata.deletionTimestamp !== undefined;
    }

    /** True if the claim's volume has been deleted. */
    isLost(name: string): boolean {
        return this.get(name)?.status?.["phase"] === "Lost";
    }

    /** Lets a running pod write to its volume, if that is a directory. */
    write({ claimName, object, isRunning }: AppPod, event = isActive(object) ? "started" : "stopped"): void {
        if (!isRunning || !this.disks.has(claimName) || !["local", "localByName"].includes(this.options.volume ?? ""))
            return;
        const host = this.cluster.kubelets.get(nodeOf(object) ?? "")?.host;
        if (host) this.contents.write(claimName, host, `${object.metadata.uid} ${event}`);
    }

    /** Returns the reason why the scheduler rejects a pod with this claim on every Node, if there is one. */
    schedulingError(name: string): string | undefined {
        if (this.isMissing(name)) return `persistentvolumeclaim "${name}" not found`;
        if (this.isLost(name)) return `persistentvolumeclaim "${name}" bound to non-existent persistentvolume`;
        return this.isTerminating(name) ? `persistentvolumeclaim "${name}" is being deleted` : undefined;
    }

    /** Creates an unbound claim if it is missing. */
    ensure(name: string, owner?: KubeObject): void {
        if (!this.isMissing(name)) return;
        this.names.add(name);
        const { namespace, options } = this;
        const metadata = { name, namespace, labels: { app: options.name }, finalizers: [PVC_PROTECTION] };
        this.cluster.store.create(RESOURCES.claims, {
            metadata: owner ? { ...metadata, ownerReferences: ownedBy(owner) } : metadata,
            spec: { accessModes: ["ReadWriteOnce"] },
            status: { phase: "Pending" },
        });
    }

    /** Binds an unbound claim to a new volume, which requires the Node's value of the label `topologyKey`. */
    bind(name: string, { metadata: node }: KubeObject, { topologyKey, isLocal }: VolumeKind): void {
        const claim = this.get(name);
        if (claim === undefined || this.affinities.has(name)) return;
        const { store, world } = this.cluster;
        const affinity: Record<string, string> = {};
        if (topologyKey !== undefined) {
            const value = node.labels?.[topologyKey];
            if (value === undefined)
                throw new Error(`Node ${node.name} needs the label ${topologyKey}: see Applications.label`);
            affinity[topologyKey] = value;
        }
        const volumeName = `pvc-${world.random.uuid()}`;
        const status = { phase: "Bound" };
        const spec = volumeSpec(this.options, claim, affinity);
        const metadata = {
            name: volumeName,
            labels: { app: this.options.name },
            finalizers: ["kubernetes.io/pv-protection"],
        };
        this.names.add(name);
        if ("local" in spec) this.cluster.kubelets.get(node.name)?.host.files.mkdir(directoryOf(name));
        store.create(RESOURCES.volumes, { metadata, spec, status });
        store.replace(RESOURCES.claims, claim, { ...claim, spec: { ...claim.spec, volumeName }, status });
        this.affinities.set(name, affinity);
        if (isLocal) this.disks.set(name, node.name);
    }

    requestDeletion(name: string): void {
        const claim = this.get(name);
        if (claim !== undefined) deleteClaim(this.cluster, claim);
    }

    /**
     * Removes claims that are due for deletion. Only a scheduled pod blocks a terminating claim. An ephemeral claim is
     * deleted with its pod.
     */
    sync(pods: readonly AppPod[]): void {
        for (const name of this.names) {
            const claim = this.get(name);
            const consumers = pods.filter(({ claimName }) => claimName === name);
            const isOrphaned = this.options.volume === "ephemeral" && consumers.length === 0;
            const isInUse = consumers.some(({ object }) => nodeOf(object) !== undefined);
            if (claim === undefined || isOrphaned || (!isActive(claim) && !isInUse)) this.remove(name);
            else if (this.disks.has(name)) this.syncBinding(claim);
        }
    }

    /** A claim is Lost without its volume, and binds again to a new volume of that name which refers to the claim's UID. */
    private syncBinding(claim: KubeObject): void {
        const { store } = this.cluster;
        const { name, uid } = claim.metadata;
        const volume = store.get(RESOURCES.volumes, String(claim.spec?.["volumeName"]));
        if (volume === undefined) return setStatus(this.cluster, RESOURCES.claims, claim, { phase: "Lost" });
        const { claimRef, nodeAffinity } = volume.spec as unknown as PinnedVolumeSpec;
        if (volume.status?.["phase"] !== "Pending" || claimRef?.uid !== uid) return;
        const [term] = nodeAffinity.required.nodeSelectorTerms;
        const nodeName = Object.values(term ?? {})[0]?.[0]?.values[0] ?? "";
        this.affinities.set(name, { [HOSTNAME]: nodeName });
        this.disks.set(name, nodeName);
        setStatus(this.cluster, RESOURCES.volumes, volume, { phase: "Bound" });
        setStatus(this.cluster, RESOURCES.claims, claim, { phase: "Bound" });
    }

    /**
     * Removes the claim immediately and releases its volume. A provisioner can delete a local volume only while the
     * volume's Node runs.
     */
    remove(name: string): void {
        const { store, kubelets, world } = this.cluster;
        const volumeName = String(this.get(name)?.spec?.["volumeName"]);
        const diskNode = this.disks.get(name);
        store.delete(RESOURCES.claims, name, this.namespace);
        for (const collection of [this.names, this.affinities, this.disks]) collection.delete(name);
        store.update(RESOURCES.volumes, volumeName, (volume) => (volume.status = { phase: "Released" }));
        this.contents.forget(name);
        if (this.options.reclaimPolicy === "Retain") return;
        kubelets.get(diskNode ?? "")?.host.files.removeTree(directoryOf(name));
        world.clock.after(TIMING.volumeDeleted, () => {
            const isReachable = diskNode === undefined || kubelets.get(diskNode)?.running === true;
            if (isReachable) store.delete(RESOURCES.volumes, volumeName);
        });
    }

    private get(name: string): KubeObject | undefined {
        return this.cluster.store.get(RESOURCES.claims, name, this.namespace);
    }
}
