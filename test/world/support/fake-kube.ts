/** A fake Kubernetes client for unit tests, backed by objects in memory. */
import type { Annotations, Kube, LeaseObject, PodObject } from "../../../provider/adapters/kube";
import { NODE_LEASE_NAMESPACE } from "../../../provider/cluster/heartbeats";
import type { ControlNodeObject, EtcdMemberObject, NodeObject } from "../../../provider/model/cluster";
import { CLUSTER_ID, NOW } from "../../decide/build";
import { type Calls, recordCalls } from "./fake-calls";
import { fakeMke } from "./fake-mke";

/** The objects of the fake API server. A test may change the objects at any time. */
export interface KubeObjects {
    nodes: NodeObject[];
    etcdMembers: EtcdMemberObject[];
    controlNodes: ControlNodeObject[];
    pods: PodObject[];
    /** The annotations of the `kube-system` namespace. */
    annotations?: Readonly<Record<string, string>>;
    readonly lease?: LeaseObject;
}

/** Creates a client that records its calls. Evicted pods disappear at once. `overrides` replaces individual methods. */
export function fakeKube(calls: Calls, objects: KubeObjects, overrides: Partial<Kube> = {}): Kube {
    const withoutUid = <T extends { readonly uid: string }>(list: readonly T[], uid: string): T[] =>
        list.filter((object) => object.uid !== uid);
    const changeNode = (name: string, change: (node: NodeObject) => Partial<NodeObject>): void => {
        objects.nodes = objects.nodes.map((node) => (node.name === name ? { ...node, ...change(node) } : node));
    };
    const noop = async (): Promise<void> => undefined;
    let renewals = 0;
    /** Simulates a running kubelet: each read of the node Lease returns a later renewal time. */
    const renewed = (lease: LeaseObject): LeaseObject => ({
        ...lease,
        renewTime: new Date(Date.parse(lease.renewTime) + renewals++).toISOString(),
    });
    const defaults: Kube = {
        clusterId: async () => CLUSTER_ID,
        clusterAnnotations: async () => objects.annotations ?? {},
        annotateCluster: async (annotations) => {
            objects.annotations = { ...objects.annotations, ...annotations } as Record<string, string>;
        },
        isReady: async () => true,
        failingReadyChecks: async () => [],
        hasBootstrapToken: async () => false,
        setBootstrapTokenExpiry: async () => undefined,
        workerTokens: async () => [],
        requireReadableSecret: async () => undefined,
        now: () => NOW,
        nodes: async () => objects.nodes,
        node: async (name) => objects.nodes.find((node) => node.name === name),
        deleteNode: async (_name, uid) => void (objects.nodes = withoutUid(objects.nodes, uid)),
        setUnschedulable: async (name, unschedulable, annotations) =>
            changeNode(name, (node) => ({ unschedulable, annotations: annotated(node, annotations) })),
        annotateNode: async (name, annotations) =>
            changeNode(name, (node) => ({ annotations: annotated(node, annotations) })),
        labelNode: async (name, _, annotations = {}) =>
            changeNode(name, (node) => ({ annotations: annotated(node, annotations) })),
        taintNode: async (name, taints, _, annotations = {}) => {
            changeNode(name, (node) => ({ taints, annotations: annotated(node, annotations) }));
            return true;
        },
        podsOn: async () => objects.pods,
        deletePod: async ({ uid }) => void (objects.pods = withoutUid(objects.pods, uid)),
        evict: async ({ uid }) => {
            objects.pods = withoutUid(objects.pods, uid);
            return "accepted";
        },
        etcdMembers: async () => objects.etcdMembers,
        patchEtcdMember: async (_name, uid, { leave, annotations }) => {
            objects.etcdMembers = objects.etcdMembers.map((member) => {
                if (member.uid !== uid) return member;
                const merged = { ...member.annotations, ...annotations } as EtcdMemberObject["annotations"];
                return { ...member, leave: leave ?? member.leave, annotations: merged };
            });
        },
        deleteEtcdMember: async (_name, uid) => void (objects.etcdMembers = withoutUid(objects.etcdMembers, uid)),
        controlNodes: async () => objects.controlNodes,
        deleteControlNode: async (_name, uid) => void (objects.controlNodes = withoutUid(objects.controlNodes, uid)),
        disruptionBudgets: async () => [],
        storage: {
            attachments: async () => [],
            attachLimits: async () => new Map(),
            claim: async () => undefined,
            deleteClaim: noop,
            createClaim: async () => undefined,
            annotateVolume: async () => undefined,
            annotateClaim: async () => undefined,
            volume: async () => undefined,
            createVolume: async () => undefined,
            deleteVolumeObject: async () => undefined,
            provisionerOf: async () => undefined,
            volumes: async () => [],
        },
        workloads: {
            podsOn: async () => [],
            podsInNamespace: async () => [],
            allPods: async () => [],
            unscheduledPods: async () => [],
            findOwner: async () => undefined,
            controllerOf: async () => undefined,
            balancedServices: () => Promise.resolve([]),
            runtimeHandlers: () => Promise.resolve(new Map()),
            hasMatch: async () => false,
            statefulSetsOf: async () => [],
        },
        podStarts: {
            pullSpecOf: () => Promise.resolve(undefined),
            dryRunNextPod: () => Promise.resolve(undefined),
            imagesOn: () => Promise.resolve([]),
            createPullPod: () => Promise.resolve(false),
            waitingContainersOf: () => Promise.resolve(undefined),
            eventsOf: () => Promise.resolve([]),
        },
        system: {
            podsOn: async () => [],
            hostNetworkPodsOn: () => Promise.resolve([]),
            podsByNode: async () => new Map(),
            podsOfApp: () => Promise.resolve([]),
            daemonSets: async () => [],
            rollouts: async () => [],
            stackObjects: async () => [],
            findObjects: async () => [],
            dns: async () => undefined,
            createProbePod: noop,
            annotatePod: noop,
            deletePod: noop,
        },
        helm: {
            history: async () => [],
            charts: async () => undefined,
            createProtected: noop,
            protect: noop,
            unprotect: noop,
            empty: noop,
            deleteKeepingRelease: noop,
        },
        dynamicConfig: async () => undefined,
        replaceDynamicConfig: noop,
        hasMke: async () => false,
        mke: fakeMke(calls, {}),
        certificates: { issue: () => Promise.reject(new Error("certificates.issue is not faked")) },
        lease: async (namespace) =>
            namespace === NODE_LEASE_NAMESPACE && objects.lease ? renewed(objects.lease) : objects.lease,
        leases: async () => [],
        testWrite: async () => undefined,
        isFillingCaches: async () => false,
        createLease: async () => undefined,
        replaceLease: async () => undefined,
        deleteLease: async () => true,
        close: () => undefined,
    };
    const kube = recordCalls("kube", calls, defaults, overrides, {
        evict: ({ namespace, name }, grace) => `${namespace}/${name} ${grace ?? "default-grace"}`,
        deletePod: ({ namespace, name }) => `${namespace}/${name}`,
        setUnschedulable: (name, unschedulable) => `${name} ${unschedulable}`,
        patchEtcdMember: (name, uid, { leave }) =>
            `${name} ${uid} ${leave === undefined ? "annotated" : `leave=${leave}`}`,
    });
    // `now` sends no request, so its calls are not recorded.
    return { ...kube, now: () => (overrides.now === undefined ? NOW : overrides.now()) };
}

/** Applies the annotations as a merge patch, in which `null` deletes a key. */
function annotated(node: NodeObject, annotations: Annotations): NodeObject["annotations"] {
    const all = Object.entries({ ...node.annotations, ...annotations });
    return Object.fromEntries(all.filter((entry): entry is [string, string] => entry[1] !== null));
}
