import type { Kube } from "../../adapters/kube";
import { findMisfit } from "../../decide/workloads/placement";
import { claimsOf, matchesVolumeAffinity } from "../../decide/workloads/volumes";
import type { NodeObject } from "../../model/cluster";
import type { PersistentVolume, Resources, WorkloadPod } from "../../model/drains/workloads";

interface Departure {
    /** The Node that the pod leaves. If absent, topology spread is not checked. */
    readonly source?: string;
    /** The claims, as `namespace/name`, whose present volumes do not bind the pod. */
    readonly relocatedClaims?: readonly string[];
}

/** Checks single pods against Nodes, and reads each Node, each namespace and the volumes at most once. */
export class FitReader {
    private readonly rooms = new Map<string, readonly [readonly WorkloadPod[], Resources]>();
    private readonly namespaces = new Map<string, readonly WorkloadPod[]>();
    private volumes: readonly PersistentVolume[] | undefined;

    constructor(
        private readonly kube: Kube,
        private readonly nodes: readonly NodeObject[],
        private readonly departure: Departure = {},
    ) {}

    /** Why the pod cannot run on the Node, as a clause whose subject is the Node. */
    async findMisfit(pod: WorkloadPod, node: NodeObject): Promise<string | undefined> {
        const { workloads, storage } = this.kube;
        const { relocatedClaims = [], ...source } = this.departure;
        const claims = claimsOf(pod).filter((claim) => !relocatedClaims.includes(claim));
        if (claims.length > 0) this.volumes ??= await storage.volumes();
        const unreachable = this.volumes
            ?.filter(({ claim = "", nodeSelectorTerms }) => claims.includes(claim) && nodeSelectorTerms.length > 0)
            .find((volume) => !matchesVolumeAffinity(node, volume));
        if (unreachable !== undefined) return `cannot use the volume ${unreachable.name}`;

        const room =
            this.rooms.get(node.name) ??
            (await Promise.all([workloads.podsOn(node.name), workloads.allocatableOn(node.name)]));
        this.rooms.set(node.name, room);
        const needsNeighbours = pod.placement.antiAffinity.length + pod.placement.spread.length > 0;
        if (needsNeighbours && !this.namespaces.has(pod.namespace))
            this.namespaces.set(pod.namespace, await workloads.podsInNamespace(pod.namespace, []));
        const [podsOnNode, allocatable] = room;
        const neighbours = (this.namespaces.get(pod.namespace) ?? []).filter(({ nodeName }) => nodeName !== node.name);
        return findMisfit([pod], node, {
            ...source,
            nodes: this.nodes,
            pods: [...podsOnNode, ...neighbours],
            allocatable,
        });
    }
}
