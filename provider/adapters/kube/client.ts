import type { Deadline } from "../../basics/deadline";
import { omitUndefined } from "../../basics/omit-undefined";
import { ApiError } from "../../basics/errors";
import type { HostPort } from "../../model/addresses";
import {
    type ControlNodeObject,
    type EtcdMemberObject,
    type NodeObject,
    type NodeTaint,
    isSameTaint,
} from "../../model/cluster";
import type { RawObject } from "../../model/raw-object";
import type { WorkerToken } from "../../model/membership/worker-group";
import type { HostView } from "../host";
import { KubeRequester, type CustomKind, withPreconditions, parseListPage, ignoringStatuses } from "./requester";
import { CertificateClient } from "./certificates";
import { Collection } from "./collection";
import { type KubeCredentials, readKubeCredentials } from "./credentials";
import { CONFLICT, INVALID, KubeError, NOT_FOUND } from "./errors";
import { classifyEvictionError } from "./eviction";
import { JsonReader } from "./json-reader";
import type {
    Annotations,
    DisruptionBudget,
    EtcdMemberPatch,
    EvictionResult,
    Kube,
    LeaseObject,
    NewLease,
    PodObject,
} from "./index";
import { MkeClient } from "./mke";
import { readRunningConfig, resolveLocalApiServer } from "./local-api-server";
import {
    buildLeaseBody,
    formatMicroTime,
    parseControlNode,
    parseEtcdMember,
    parseLease,
    parseNode,
    parsePod,
} from "./parse";
import { parseBudget } from "./budgets";
import { StorageClient } from "./storage";
import { HelmClient } from "./helm";
import { PodStartClient } from "./pod-starts";
import { SystemClient } from "./system";
import { KubeTransport } from "./transport";
import { WorkloadClient } from "./workloads";

const NODES_PATH = "/api/v1/nodes";
const PODS_PATH = "/api/v1/pods";
const BUDGETS_PATH = "/apis/policy/v1/poddisruptionbudgets";
const KUBE_SYSTEM = { name: "kube-system" };
const KUBE_SYSTEM_PATH = `/api/v1/namespaces/${KUBE_SYSTEM.name}`;
const ETCD_MEMBERS: CustomKind = { group: "etcd.k0sproject.io", version: "v1beta1", plural: "etcdmembers" };
const CONTROL_NODES: CustomKind = { group: "autopilot.k0sproject.io", version: "v1beta2", plural: "controlnodes" };
/** Built-in kinds that are read as raw JSON, because the client library's typed models lose data or are not needed. */
const LEASES: CustomKind = { group: "coordination.k8s.io", version: "v1", plural: "leases" };
const CRDS: CustomKind = { group: "apiextensions.k8s.io", version: "v1", plural: "customresourcedefinitions" };
const DYNAMIC_CONFIG_PATH = "/apis/k0s.k0sproject.io/v1beta1/namespaces/kube-system/clusterconfigs/k0s";
const MKE_CRD = "mkeconfigs.mke.mirantis.com";

const DEFAULT_TIMEOUT_MS = 10_000;

export interface KubeOptions {
    /** The API server's address, as seen from the SSH host. */
    readonly server: HostPort;
    /** Milliseconds for one call, dialling included; default 10 000. */
    readonly timeout?: number;
    /** Calls wait for the end of an outage. Not for a server whose health is being checked. */
    readonly waitsForRecovery?: boolean;
}

/**
 * Creates a client for a controller's own API server, from the credentials and configuration on its host. It connects
 * lazily.
 */
export async function connectKube(
    host: HostView,
    dataDir: string,
    deadline: Deadline,
    options: Partial<KubeOptions> = {},
): Promise<Kube> {
    const { credentials, server } = await readApiAccess(host, dataDir, deadline);
    return openKube(host, credentials, { server, ...options });
}

/** The controller's admin credentials, and the address of its API server as seen from its host. */
export async function readApiAccess(
    host: HostView,
    dataDir: string,
    deadline: Deadline,
): Promise<Pick<KubeOptions, "server"> & { readonly credentials: KubeCredentials }> {
    const [credentials, nodeConfig] = await Promise.all([
        readKubeCredentials(host, dataDir, deadline),
        readRunningConfig(host, deadline),
    ]);
    return { credentials, server: resolveLocalApiServer(nodeConfig, credentials.server) };
}

/** Creates a client from known credentials. Every controller accepts them, because all share one CA. */
export function openKube(sshHost: HostView, credentials: KubeCredentials, options: KubeOptions): Kube {
    const { server, timeout = DEFAULT_TIMEOUT_MS, waitsForRecovery } = options;
    return new KubeClient(new KubeTransport(sshHost, server, credentials, timeout, waitsForRecovery));
}

class KubeClient implements Kube {
    private readonly requester: KubeRequester;
    private readonly allNodes: Collection<NodeObject>;
    private readonly allBudgets: Collection<DisruptionBudget>;
    readonly mke: MkeClient;
    readonly storage: StorageClient;
    readonly system: SystemClient;
    readonly helm: HelmClient;
    readonly workloads: WorkloadClient;
    readonly podStarts: PodStartClient;
    readonly certificates: CertificateClient;

    constructor(private readonly transport: KubeTransport) {
        this.requester = new KubeRequester(transport);
        this.allNodes = new Collection(this.requester, NODES_PATH, parseNode);
        this.allBudgets = new Collection(this.requester, BUDGETS_PATH, parseBudget);
        this.mke = new MkeClient(this.requester);
        this.storage = new StorageClient(this.requester);
        this.workloads = new WorkloadClient(this.requester);
        this.podStarts = new PodStartClient(this.requester);
        this.system = new SystemClient(this.requester);
        this.helm = new HelmClient(this.requester);
        this.certificates = new CertificateClient(this.requester, transport.address);
    }

    async clusterId(): Promise<string> {
        return this.requester.request(async ({ get }) => {
            const namespace = JsonReader.of(JSON.parse(await get(KUBE_SYSTEM_PATH)));
            return namespace.object("metadata").requiredString("uid");
        });
    }

    async clusterAnnotations(): Promise<Readonly<Record<string, string>>> {
        const { metadata } = await this.requester.request(({ core }) => core.readNamespace(KUBE_SYSTEM));
        return metadata?.annotations ?? {};
    }

    async annotateCluster(annotations: Annotations): Promise<void> {
        const body = { metadata: { annotations } };
        await this.requester.request(({ core, mergePatch }) =>
            core.patchNamespace({ ...KUBE_SYSTEM, body }, mergePatch),
        );
    }

    async isReady(path: "/readyz" | "/readyz/etcd"): Promise<boolean> {
        try {
            await this.requester.request(({ get }) => get(path));
            return true;
        } catch (error) {
            if (error instanceof KubeError) return false;
            throw error;
        }
    }

    async failingReadyChecks(): Promise<string[]> {
        try {
            await this.requester.request(({ get }) => get("/readyz"));
            return [];
        } catch (error) {
            if (error instanceof KubeError) return error.causes.flatMap(({ reason }) => reason ?? []);
            throw error;
        }
    }

    async requireReadableSecret(namespace: string, name: string): Promise<void> {
        await this.requester.find(({ core }) => core.readNamespacedSecret({ namespace, name }));
    }

    async hasBootstrapToken(id: string): Promise<boolean> {
        const secret = { namespace: "kube-system", name: `bootstrap-token-${id}` };
        return (await this.requester.find(({ core }) => core.readNamespacedSecret(secret))) !== undefined;
    }

    async setBootstrapTokenExpiry(id: string, expiresAt: string | undefined): Promise<void> {
        const body = { data: { expiration: expiresAt === undefined ? null : btoa(expiresAt) } };
        await this.requester.request(({ core, mergePatch }) =>
            core.patchNamespacedSecret({ namespace: "kube-system", name: `bootstrap-token-${id}`, body }, mergePatch),
        );
    }

    async workerTokens(): Promise<readonly WorkerToken[]> {
        const query = { fieldSelector: "type=bootstrap.kubernetes.io/token" };
        return (await this.requester.listRaw("/api/v1/namespaces/kube-system/secrets", parseWorkerToken, query)).flat();
    }

    now(): number {
        const { now, address: host } = this.transport;
        if (now !== undefined) return now;
        const what = "cannot determine object ages: the API server sent no `Date` header";
        throw new ApiError({ stage: "calling the Kubernetes API", host, what });
    }

    async nodes(): Promise<readonly NodeObject[]> {
        return this.allNodes.read();
    }

    async node(name: string): Promise<NodeObject | undefined> {
        return this.requester.findRaw(`${NODES_PATH}/${encodeURIComponent(name)}`, parseNode);
    }

    async deleteNode(name: string, uid: string): Promise<void> {
        await this.requester.remove(({ core }) => core.deleteNode({ name, body: withPreconditions({ uid }) }));
    }

    async setUnschedulable(name: string, unschedulable: boolean, annotations: Annotations): Promise<void> {
        await this.patchNode(name, { metadata: { annotations }, spec: { unschedulable: unschedulable || null } });
    }

    async annotateNode(name: string, annotations: Annotations): Promise<void> {
        await this.patchNode(name, { metadata: { annotations } });
    }

    async labelNode(name: string, labels: Annotations, annotations?: Annotations): Promise<void> {
        await this.patchNode(name, { metadata: { labels, annotations } });
    }

    /** Existing taints are written back from the raw JSON, because `NodeTaint` omits some of their fields. */
    async taintNode(
        name: string,
        taints: readonly NodeTaint[],
        resourceVersion: string,
        annotations?: Annotations,
    ): Promise<boolean> {
        const { spec } = await this.requester.request(async ({ core }) => {
            const { body } = await core.readNodeWithHttpInfo({ name });
            return JSON.parse(await body.text()) as { readonly spec?: { readonly taints?: readonly NodeTaint[] } };
        });
        const newTaints = taints.map(
            (taint) => spec?.taints?.find((existing) => isSameTaint(existing, taint)) ?? taint,
        );
        const patch = {
            metadata: { resourceVersion, annotations },
            spec: { taints: newTaints.length === 0 ? null : newTaints },
        };
        const patched = this.patchNode(name, patch).then(() => true);
        return (await ignoringStatuses([CONFLICT], patched)) ?? false;
    }

    async podsOn(nodeName: string): Promise<readonly PodObject[]> {
        return this.requester.listRaw(PODS_PATH, parsePod, { fieldSelector: `spec.nodeName=${nodeName}` });
    }

    async evict(pod: PodObject, gracePeriodSeconds: number | undefined): Promise<EvictionResult> {
        const { namespace, name, uid } = pod;
        // Check the UID first: on a mismatch, the API server retries the eviction for 10 s (observed with 1.36.3).
        const currentPod = await this.requester.find(({ core }) => core.readNamespacedPod({ namespace, name }));
        if (currentPod?.metadata?.uid !== uid) return "gone";
        const deleteOptions = { ...omitUndefined({ gracePeriodSeconds }), preconditions: { uid } };
        const body = { apiVersion: "policy/v1", kind: "Eviction", metadata: { namespace, name }, deleteOptions };
        try {
            await this.requester.request(({ core }) => core.createNamespacedPodEviction({ namespace, name, body }));
            return "accepted";
        } catch (error) {
            const eviction = error instanceof KubeError ? classifyEvictionError(error) : undefined;
            if (eviction === undefined) throw error;
            return eviction;
        }
    }

    async deletePod(
        { namespace, name, uid }: Pick<PodObject, "namespace" | "name" | "uid">,
        gracePeriodSeconds: number | undefined,
    ): Promise<void> {
        const body = { ...omitUndefined({ gracePeriodSeconds }), preconditions: { uid } };
        await this.requester.remove(({ core }) => core.deleteNamespacedPod({ namespace, name, body }));
    }

    async disruptionBudgets(): Promise<readonly DisruptionBudget[]> {
        return this.allBudgets.read();
    }

    async dynamicConfig(): Promise<unknown> {
        return this.requester.findRaw(DYNAMIC_CONFIG_PATH, (json) => json);
    }

    async replaceDynamicConfig(body: RawObject): Promise<void> {
        const object = {
            group: "k0s.k0sproject.io",
            version: "v1beta1",
            plural: "clusterconfigs",
            namespace: "kube-system",
            name: "k0s",
        };
        await this.requester.request(({ custom }) => custom.replaceNamespacedCustomObject({ ...object, body }));
    }

    /** Returns an empty list if the CRD is not installed. */
    async etcdMembers(): Promise<readonly EtcdMemberObject[]> {
        return this.requester.listCustom(ETCD_MEMBERS, parseEtcdMember);
    }

    /** Fails with code 409 if the UID has changed. The API server itself reports 422 for custom resources. */
    async patchEtcdMember(name: string, uid: string, { leave, annotations }: EtcdMemberPatch): Promise<void> {
        const body = {
            metadata: { uid, ...omitUndefined({ annotations }) },
            ...(leave !== undefined && { spec: { leave } }),
        };
        try {
            await this.requester.request(({ custom, mergePatch }) =>
                custom.patchClusterCustomObject({ ...ETCD_MEMBERS, name, body }, mergePatch),
            );
        } catch (error) {
            const hasOtherUid =
                error instanceof KubeError && error.code === INVALID && /metadata\.uid/.test(error.reason);
            throw hasOtherUid ? new KubeError(error.details, CONFLICT, error.reason, error.causes) : error;
        }
    }

    async deleteEtcdMember(name: string, uid: string): Promise<void> {
        await this.deleteCustom(ETCD_MEMBERS, name, uid);
    }

    async controlNodes(): Promise<readonly ControlNodeObject[]> {
        return this.requester.listCustom(CONTROL_NODES, parseControlNode);
    }

    async deleteControlNode(name: string, uid: string): Promise<void> {
        await this.deleteCustom(CONTROL_NODES, name, uid);
    }

    async hasMke(): Promise<boolean> {
        const crd = this.requester.find(({ custom }) => custom.getClusterCustomObject({ ...CRDS, name: MKE_CRD }));
        return (await crd) !== undefined;
    }

    async lease(namespace: string, name: string): Promise<LeaseObject | undefined> {
        return this.requester.find(async ({ custom }) =>
            parseLease(await custom.getNamespacedCustomObject({ ...LEASES, namespace, name })),
        );
    }

    async leases(namespace: string, labelSelector?: string): Promise<readonly LeaseObject[]> {
        const request = { ...LEASES, namespace, ...omitUndefined({ labelSelector }) };
        return this.requester.list(async ({ custom }, page) =>
            parseListPage(await custom.listNamespacedCustomObject({ ...request, ...page }), parseLease),
        );
    }

    async testWrite(): Promise<void> {
        const path = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases?dryRun=All";
        const lease = { metadata: { name: "pulumi-mke-write-test" } };
        await this.requester.writeRaw("POST", path, lease, { "Impersonate-User": "system:kube-scheduler" });
    }

    async isFillingCaches(): Promise<boolean> {
        try {
            await this.requester.request(({ get }) => get("/readyz/informer-sync"));
            return false;
        } catch (error) {
            if (error instanceof KubeError) return /informers? not started/.test(error.reason);
            throw error;
        }
    }

    async createLease(lease: NewLease): Promise<LeaseObject | undefined> {
        const now = formatMicroTime(new Date());
        const body = buildLeaseBody(lease, { acquireTime: now, renewTime: now });
        const created = this.requester.request(async ({ custom }) =>
            parseLease(await custom.createNamespacedCustomObject({ ...LEASES, namespace: lease.namespace, body })),
        );
        return ignoringStatuses([CONFLICT], created);
    }

    async replaceLease(lease: LeaseObject): Promise<LeaseObject | undefined> {
        const { namespace, name, acquireTime } = lease;
        const body = buildLeaseBody(lease, { acquireTime, renewTime: formatMicroTime(new Date()) });
        const replaced = this.requester.request(async ({ custom }) =>
            parseLease(await custom.replaceNamespacedCustomObject({ ...LEASES, namespace, name, body })),
        );
        return ignoringStatuses([CONFLICT, NOT_FOUND], replaced);
    }

    async deleteLease(namespace: string, name: string, resourceVersion?: string): Promise<boolean> {
        const body = withPreconditions(omitUndefined({ resourceVersion }));
        return this.requester.remove(({ custom }) =>
            custom.deleteNamespacedCustomObject({ ...LEASES, namespace, name, body }),
        );
    }

    close(): void {
        this.transport.close();
    }

    private async patchNode(name: string, body: object): Promise<void> {
        await this.requester.request(({ core, mergePatch }) => core.patchNode({ name, body }, mergePatch));
    }

    private async deleteCustom(kind: CustomKind, name: string, uid: string): Promise<void> {
        const body = withPreconditions({ uid });
        await this.requester.remove(({ custom }) => custom.deleteClusterCustomObject({ ...kind, name, body }));
    }
}

/** Empty for a controller's token. */
function parseWorkerToken(json: unknown): WorkerToken[] {
    const secret = JsonReader.of(json);
    const read = (key: string): string => Buffer.from(secret.object("data").string(key) ?? "", "base64").toString();
    const createdAt = Date.parse(secret.object("metadata").time("creationTimestamp") ?? "");
    const expiresAt = read("expiration") === "" ? Infinity : Date.parse(read("expiration"));
    return read("usage-bootstrap-authentication") === "true" ? [{ createdAt, expiresAt }] : [];
}
