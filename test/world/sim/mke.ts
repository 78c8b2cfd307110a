/**
 * Simulates Mirantis Kubernetes Engine (MKE) 4, which its installer mkectl sets up on k0s: the MkeConfig resource that
 * lists the hosts, its operator and its admission webhook.
 */
import { isDeepStrictEqual } from "node:util";
import { MKE_CRDS } from "../support/mke-crds";
import type { SimCluster } from "./k0s/cluster";
import { type KubeObject, type Resource, RESOURCES, type StoreChange } from "./model/store";
import { StatusError } from "./servers/api-request";
import { API_ARGS, KUBELET_ROOT, mkectlFiles, mkectlFlags, PROFILES } from "../support/mkectl";
import { fakeK0sBinary } from "./model/k0s-binary";
import type { Simulation } from "./simulation";

export const MKE_CONFIGS = resource("mkeconfigs", "MkeConfig", true);
const MKE_RELEASES = resource("mkereleases", "MkeRelease", false);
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
    private members: number;

    constructor(
        private readonly cluster: SimCluster,
        hosts: readonly unknown[],
    ) {
        const { store, world } = cluster;
        for (const crd of MKE_CRDS) store.create(RESOURCES.crds, crd);
        for (const name of ["mke", "k0rdent"]) store.create(RESOURCES.namespaces, { metadata: { name } });
        store.create(MKE_RELEASES, { metadata: { name: "mke-4.2.1" }, spec: { version: "v4.2.1" } });
        this.setRelease("True");
        store.create(MKE_CONFIGS, {
            metadata: { name: "mke", namespace: "mke" },
            spec: { version: "v4.2.1", hosts: [...hosts], kubelet: { kubeletRootDir: KUBELET_ROOT } },
            status: { observedGeneration: 1 },
        });
        this.publishProfiles();
        cluster.watchers.push((kind, object, change) => this.onChange(kind, object, change));
        cluster.admission = (kind) => this.admit(kind);
        cluster.beforeWrite = (kind) => this.runConcurrentWrite(kind);
        this.addWorkload("mke", "dex");
        this.addWorkload("k0rdent", "kcm");
        this.members = cluster.etcd.members.length;
        const watch = (): void => {
            this.watchMembers();
            world.clock.after(0.5, watch);
        };
        watch();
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

    /** k0s publishes a ConfigMap for each worker profile and Kubernetes minor version. */
    private publishProfiles(): void {
        const { daemons, store } = this.cluster;
        const minors = new Set([...daemons].map(({ config }) => config.version.slice(1).split(".", 2).join(".")));
        for (const minor of minors) {
            for (const profile of Object.values(PROFILES)) {
                store.create(RESOURCES.configMaps, {
                    metadata: { name: `worker-config-${profile}-${minor}`, namespace: "kube-system" },
                });
            }
        }
    }

    private addWorkload(namespace: string, name: string): void {
        this.cluster.store.create(RESOURCES.deployments, {
            metadata: { name, namespace, labels: { "app.kubernetes.io/managed-by": "Helm" } },
            spec: { replicas: this.controllers },
        });
    }

    private get controllers(): number {
        return this.hosts.filter((host) => CONTROLLER_ROLES.test((host as { role: string }).role)).length;
    }

    private watchMembers(): void {
        const { etcd, world } = this.cluster;
        if (etcd.members.length === this.members) return;
        this.members = etcd.members.length;
        this.setRelease("False");
        world.clock.after(RELEASE_UNREADY_SECONDS, () => this.setRelease("True"));
    }

    private setRelease(status: string): void {
        this.cluster.store.update(MKE_RELEASES, "mke-4.2.1", (object) => {
            object.status = { conditions: [{ type: "Ready", status, message: "" }] };
        });
    }

    private admit(kind: Resource): void {
        if (kind.plural !== MKE_CONFIGS.plural) return;
        const { webhook } = this;
        if (webhook === "unavailable") {
            throw this.reject(
                500,
                "InternalError",
                'failed calling webhook "mkeconfig.mke.mirantis.com": connection refused',
            );
        }
        const release = this.cluster.store.get(MKE_RELEASES, "mke-4.2.1");
        const isReady = isDeepStrictEqual(release?.status?.["conditions"], [
            { type: "Ready", status: "True", message: "" },
        ]);
        const denial = webhook?.denies ?? (isReady ? undefined : "spec.version v4.2.1: no Ready MkeRelease");
        if (denial === undefined) return;
        throw this.reject(
            403,
            "Forbidden",
            `admission webhook "mkeconfig.mke.mirantis.com" denied the request: ${denial}`,
        );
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
        for (const { metadata } of store.list(RESOURCES.deployments)) {
            const scale = (object: KubeObject): void =>
                void (object.spec = { ...object.spec, replicas: this.controllers });
            store.update(RESOURCES.deployments, metadata.name, scale, metadata.namespace);
        }
        const observe = (object: KubeObject): void => {
            object.status = { ...object.status, observedGeneration: object.metadata.generation };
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
): SimMke {
    for (const name of [...controllers, ...workers])
        sim.getHost(name).files.write("/usr/local/bin/k0s", fakeK0sBinary(k0sVersion), 0o755);
    const config = {
        spec: {
            api: { extraArgs: API_ARGS },
            workerProfiles: Object.values(PROFILES).map((name) => ({ name, values: { maxPods: 110 } })),
        },
    };
    const flags = mkectlFlags("controller", "v4.2.1");
    const files = Object.entries(mkectlFiles(Buffer.alloc(32, 7).toString("base64")));
    for (const name of controllers) {
        for (const [path, content] of files) sim.getHost(name).files.write(path, content, 0o600);
        if (name === controllers[0]) sim.bootstrapController(name, config, { flags });
        else sim.addJoinedNode(name, "controller+worker", config, flags);
    }
    for (const name of workers) sim.addJoinedNode(name, "worker", {}, mkectlFlags("worker", "v4.2.1"));
    return new SimMke(sim.cluster, [
        ...controllers.map((name) => hostEntry(sim.getHost(name).address)),
        ...workers.map((name) => hostEntry(sim.getHost(name).address, "worker")),
    ]);
}

function resource(plural: string, kind: string, namespaced: boolean): Resource {
    return { group: "mke.mirantis.com", version: "v1alpha1", plural, kind, namespaced, custom: true };
}
