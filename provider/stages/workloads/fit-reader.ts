import type { Kube } from "../../adapters/kube";
import { findMisfit } from "../../decide/workloads/placement";
import { claimsOf, matchesVolumeAffinity } from "../../decide/workloads/volumes";
import type { NodeObject } from "../../model/cluster";
import type { PersistentVolume, WorkloadPod } from "../../model/drains/workloads";

/** After this many Nodes, one list of all pods replaces a request for each further Node. */
const MAX_SINGLE_NODES = 20;

export type NodePodsReader = (nodeName: string) => Promise<readonly WorkloadPod[]>;

interface Departure {
    /** The Node that the pod leaves. If absent, the pod returns to its Node, and topology spread is not checked. */
    readonly source?: string;
    /** The claims, as `namespace/name`, whose present volumes do not bind the pod. */
    readonly relocatedClaims?: readonly string[];
}

/**
 * Drops the requests for extended resources that the pods' own Node does not list. DRA or a scheduler extender supplies
 * those, so they say nothing about room.
 */
export async function withListedRequests(
    kube: Kube,
    pods: readonly WorkloadPod[],
    nodeName: string,
): Promise<WorkloadPod[]> {
    const isExtended = (resource: string): boolean => resource.includes("/");
    if (!pods.some(({ placement }) => Object.keys(placement.requests).some(isExtended))) return [...pods];
    const listed = (await kube.node(nodeName))?.allocatable ?? {};
    return pods.map((pod) => {
        const kept = Object.entries(pod.placement.requests).filter(([name]) => !isExtended(name) || listed[name]);
        return { ...pod, placement: { ...pod.placement, requests: Object.fromEntries(kept) } };
    });
}

/** For one search for room, which may have to try every Node of a full cluster. Reads each Node's pods once. */
export function nodePodsReader({ workloads }: Kube): NodePodsReader {
    const byNode = new Map<string, readonly WorkloadPod[]>();
    let all: readonly WorkloadPod[] | undefined;
    return async (name) => {
        if (byNode.size >= MAX_SINGLE_NODES) all ??= await workloads.allPods();
        const pods = byNode.get(name) ?? all?.filter((pod) => pod.nodeName === name) ?? (await workloads.podsOn(name));
        byNode.set(name, pods);
        return pods;
    };
}

/** Checks single pods against Nodes, and reads each Node, each namespace and the volumes at most once. */
export class FitReader {
    private readonly podsOn: NodePodsReader;
    private readonly namespaces = new Map<string, readonly WorkloadPod[]>();
    private volumes: readonly PersistentVolume[] | undefined;

    constructor(
        private readonly kube: Kube,
        private readonly nodes: readonly NodeObject[],
        private readonly departure: Departure = {},
    ) {
        this.podsOn = nodePodsReader(kube);
    }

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

        const podsOnNode = await this.podsOn(node.name);
        const needsNeighbours = pod.placement.antiAffinity.length + pod.placement.spread.length > 0;
        if (needsNeighbours && !this.namespaces.has(pod.namespace))
            this.namespaces.set(pod.namespace, await workloads.podsInNamespace(pod.namespace, []));
        const neighbours = (this.namespaces.get(pod.namespace) ?? []).filter(({ nodeName }) => nodeName !== node.name);
        return findMisfit(await withListedRequests(this.kube, [pod], source.source ?? node.name), node, {
            ...source,
            nodes: this.nodes,
            pods: [...podsOnNode, ...neighbours],
            allocatable: node.allocatable ?? {},
        });
    }
}
