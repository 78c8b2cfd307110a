/**
 * Simulates Mirantis Kubernetes Engine (MKE) 4, which its installer mkectl sets up on k0s: the MkeConfig resource that
 * lists the hosts, its operator and its admission webhook.
 */
import { MKE_CRDS } from "../support/mke-crds";
import { API_ARGS, KUBELET_ROOT, mkectlFiles, mkectlFlags, PROFILES } from "../support/mkectl";
import type { SimCluster } from "./k0s/cluster";
import { isReady } from "./k0s/kubelet";
import { installK0sBinary } from "./model/k0s-binary";
import { customResource, type KubeObject, type Resource, RESOURCES, type StoreChange } from "./model/store";
import { StatusError } from "./servers/api-request";
import type { Simulation } from "./simulation";

export const MKE_CONFIGS = customResource("mke.mirantis.com/v1alpha1", "mkeconfigs", "MkeConfig", "Namespaced");
const MKE_RELEASES = customResource("mke.mirantis.com/v1alpha1", "mkereleases", "MkeRelease", "Cluster");
const MKE_VERSION = "v4.2.1";
const RELEASE_NAME = "mke-4.2.1";
const WEBHOOK = 'webhook "mkeconfig.mke.mirantis.com"';
const CONTROLLER_ROLES = /^(controller\+worker|single)$/;

/**
 * Simulated delays: the operator's reaction, a Deployment's rollout, and the time for which the MkeRelease object is
 * not Ready after a change of etcd's membership.
 */
const RECONCILE_SECONDS = 3;
const ROLLOUT_SECONDS = 8;
const RELEASE_UNREADY_SECONDS = 5;

/**
 * Returns an entry of MkeConfig's `spec.hosts` as an administrator might write it, including fields that the provider
 * does not know.
 */
export function hostEntry(address: string, role = "controller+worker"): Record<string, unknown> {
    return {
        role,
        ssh: { address, user: "ubuntu", port: 22, keyPath: "/keys/cluster.pem" },
        noTaints: true,
        unheardOf: { list: [1, null, "x"] },
    };
}

/**
 * The operator scales its add-ons to the number of controllers in MkeConfig, and the webhook requires a Ready
 * MkeRelease. This behaviour follows mkectl's documentation and was not recorded on a real cluster.
 */
export class SimMke {
    /** Makes the webhook unavailable, or makes it deny every write. If undefined, the webhook only requires a Ready release. */
    webhook: "unavailable" | { readonly denies: string } | undefined;
    /** Called once before the next API write of MkeConfig, to simulate another client that writes first. */
    concurrentWrite: (() => void) | undefined;
    /** The messages of all writes that the webhook has rejected. */
    readonly rejected: string[] = [];
    private etcdMemberCount: number;

    constructor(
        private readonly cluster: SimCluster,
        hosts: readonly unknown[],
    ) {
        const { store } = cluster;
        for (const crd of MKE_CRDS) store.create(RESOURCES.crds, crd);
        for (const name of ["mke", "k0rdent"]) store.create(RESOURCES.namespaces, { metadata: { name } });
        store.create(MKE_RELEASES, { metadata: { name: RELEASE_NAME }, spec: { version: MKE_VERSION } });
        this.setReleaseReady("True");
        store.create(MKE_CONFIGS, {
            metadata: { name: "mke", namespace: "mke" },
            spec: { version: MKE_VERSION, hosts: [...hosts], kubelet: { kubeletRootDir: KUBELET_ROOT } },
            status: { observedGeneration: 1 },
        });
        this.publishProfiles();
        cluster.watchers.push((resource, object, change) => this.onChange(resource, object, change));
        cluster.admission = (resource) => this.admit(resource);
        cluster.beforeWrite = (resource) => this.runConcurrentWrite(resource);
        this.addDeployment("mke", "dex");
        this.addDeployment("k0rdent", "kcm");
        this.etcdMemberCount = cluster.etcd.members.length;
        this.pollEtcdMembers();
    }

    get hosts(): readonly unknown[] {
        return this.config.spec?.["hosts"] as readonly unknown[];
    }

    get config(): KubeObject {
        return this.cluster.store.get(MKE_CONFIGS, "mke", "mke") as KubeObject;
    }

    deployment(namespace: string, name: string): KubeObject {
        return this.cluster.store.get(RESOURCES.deployments, name, namespace) as KubeObject;
    }

    /** Edits MkeConfig as an administrator would with kubectl. */
    edit(change: (spec: Record<string, unknown>) => void): void {
        this.cluster.store.update(MKE_CONFIGS, "mke", ({ spec }) => change(spec ?? {}), "mke");
    }

    /** Changes only the version of MkeConfig and of its release. */
    upgradeTo(version: string): void {
        this.cluster.store.update(MKE_RELEASES, RELEASE_NAME, (release) => (release.spec = { version }));
        this.edit((spec) => (spec["version"] = version));
    }

    /** k0s publishes a ConfigMap for each worker profile and Kubernetes minor version. */
    private publishProfiles(): void {
        const { daemons, store } = this.cluster;
        const minorVersions = [...daemons].map(({ config }) => config.version.replace(/^v(\d+\.\d+).*/, "$1"));
        for (const minorVersion of new Set(minorVersions)) {
            for (const profile of Object.values(PROFILES)) {
                const name = `worker-config-${profile}-${minorVersion}`;
                store.create(RESOURCES.configMaps, { metadata: { name, namespace: "kube-system" } });
            }
        }
    }

    private addDeployment(namespace: string, name: string): void {
        this.cluster.store.create(RESOURCES.deployments, {
            metadata: { name, namespace, labels: { "app.kubernetes.io/managed-by": "Helm" } },
            spec: { replicas: this.controllerCount },
        });
    }

    private get controllerCount(): number {
        return this.hosts.filter((host) => CONTROLLER_ROLES.test((host as { role: string }).role)).length;
    }

    private pollEtcdMembers(): void {
        const { etcd, world } = this.cluster;
        if (etcd.members.length !== this.etcdMemberCount) {
            this.etcdMemberCount = etcd.members.length;
            this.setReleaseReady("False");
            world.clock.after(RELEASE_UNREADY_SECONDS, () => this.setReleaseReady("True"));
        }
        world.clock.after(0.5, () => this.pollEtcdMembers());
    }

    private setReleaseReady(status: "True" | "False"): void {
        const conditions = [{ type: "Ready", status, message: "" }];
        this.cluster.store.patchStatus(MKE_RELEASES, RELEASE_NAME, { conditions });
    }

    /** Throws if the admission webhook rejects a write of the resource. */
    private admit({ plural }: Resource): void {
        if (plural !== MKE_CONFIGS.plural) return;
        if (this.webhook === "unavailable") {
            throw this.reject(500, "InternalError", `failed calling ${WEBHOOK}: connection refused`);
        }
        if (this.webhook === undefined && isReady(this.cluster.store.get(MKE_RELEASES, RELEASE_NAME)?.status)) return;
        const denial = this.webhook?.denies ?? `spec.version ${MKE_VERSION}: no Ready MkeRelease`;
        throw this.reject(403, "Forbidden", `admission ${WEBHOOK} denied the request: ${denial}`);
    }

    private runConcurrentWrite({ plural }: Resource): void {
        const { concurrentWrite } = this;
        if (plural !== MKE_CONFIGS.plural || concurrentWrite === undefined) return;
        this.concurrentWrite = undefined;
        concurrentWrite();
    }

    private reject(code: number, reason: string, message: string): StatusError {
        this.rejected.push(message);
        return new StatusError(code, reason, message);
    }

    private onChange({ plural }: Resource, { metadata, status }: KubeObject, change: StoreChange): void {
        if (change === "deleted" || status?.["observedGeneration"] === metadata.generation) return;
        const { clock } = this.cluster.world;
        const { name, namespace = "" } = metadata;
        if (plural === MKE_CONFIGS.plural) clock.after(RECONCILE_SECONDS, () => this.reconcile());
        if (plural === RESOURCES.deployments.plural) clock.after(ROLLOUT_SECONDS, () => this.rollOut(namespace, name));
    }

    private reconcile(): void {
        const { store } = this.cluster;
        const scale = (deployment: KubeObject) =>
            (deployment.spec = { ...deployment.spec, replicas: this.controllerCount });
        for (const { metadata } of store.list(RESOURCES.deployments)) {
            store.update(RESOURCES.deployments, metadata.name, scale, metadata.namespace);
        }
        const observe = (config: KubeObject): void => {
            config.status = { ...config.status, observedGeneration: config.metadata.generation };
        };
        store.update(MKE_CONFIGS, "mke", observe, "mke");
    }

    private rollOut(namespace: string, name: string): void {
        const finish = (object: KubeObject): void => {
            const replicas = object.spec?.["replicas"];
            const counts = { replicas, updatedReplicas: replicas, readyReplicas: replicas };
            object.status = { observedGeneration: object.metadata.generation, ...counts };
        };
        this.cluster.store.update(RESOURCES.deployments, name, finish, namespace);
    }
}

/** Builds a cluster on blank hosts with mkectl's flags and files. */
export function mkectlApply(
    sim: Simulation,
    k0sVersion: string,
    controllers: readonly string[],
    workers: readonly string[],
    externalAddress?: string,
): SimMke {
    for (const name of [...controllers, ...workers]) installK0sBinary(sim.getHost(name).files, k0sVersion);
    const workerProfiles = Object.values(PROFILES).map((name) => ({ name, values: { maxPods: 110 } }));
    const api = { extraArgs: API_ARGS, ...(externalAddress !== undefined && { externalAddress }) };
    const config = { spec: { api, workerProfiles } };
    const flags = mkectlFlags("controller", MKE_VERSION);
    const encryptionKey = Buffer.alloc(32, 7).toString("base64");
    const files = Object.entries(mkectlFiles(encryptionKey));
    for (const name of controllers) {
        for (const [path, content] of files) sim.getHost(name).files.write(path, content, 0o600);
        if (name === controllers[0]) sim.bootstrapController(name, config, { flags });
        else sim.addJoinedNode(name, "controller+worker", config, flags);
    }
    // A balancer needs two health checks to admit a target.
    if (externalAddress !== undefined) sim.advance(30);
    for (const name of workers) sim.addJoinedNode(name, "worker", {}, mkectlFlags("worker", MKE_VERSION));
    return new SimMke(sim.cluster, [
        ...controllers.map((name) => hostEntry(sim.getHost(name).address)),
        ...workers.map((name) => hostEntry(sim.getHost(name).address, "worker")),
    ]);
}
