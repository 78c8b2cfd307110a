/**
 * What k0s's leader deploys from its own configuration, or from the ClusterConfig object: CoreDNS, kube-proxy, Helm charts
 * and the worker profiles. Another controller's settings change none of it until that controller leads.
 *
 * A chart, or a setting of CoreDNS or kube-proxy, fails if its text contains "broken".
 */
import { streamDecode, streamEncode } from "dns-packet";
import { isDeepStrictEqual } from "node:util";
import { defineResource } from "../apps/custom-resources";
import type { ConnectionHandler } from "../model/host";
import { type ObjectStore, type Resource, RESOURCES } from "../model/store";
import type { SimCluster } from "./cluster";
import type { ControllerDaemon } from "./controller";
import { discardInput } from "./daemon";
import { type ChartEntry, Helm } from "./helm";
import { isReady, NODE_LEASES } from "./kubelet";
import { runsProcess } from "./processes";
import { KONNECTIVITY_AGENT } from "./system-pods";

const SYSTEM = "kube-system";
const DNS_ADDRESS = "10.96.0.10";
const API_SERVICE_ADDRESS = "10.96.0.1";
/** The following are seconds. */
const APPLY_DELAY = 2;
const COREFILE_RELOAD_DELAY = 120;
const RENEWAL_INTERVAL = 5;

export interface ClusterSpec {
    readonly network?: {
        readonly coreDNS?: object;
        readonly kubeProxy?: object;
        readonly nodeLocalLoadBalancing?: { enabled?: boolean } | null;
    } | null;
    readonly extensions?: { readonly helm?: { readonly charts?: ChartEntry[] } };
    readonly workerProfiles?: readonly { readonly name: string }[];
}

export class Manifests {
    /** The cluster-wide settings that are in effect. */
    spec: ClusterSpec = {};
    isDnsWorking = true;
    private dnsSettings = "{}";
    readonly charts: Resource;
    readonly configs: Resource;
    readonly helm: Helm;
    /** A new leader applies its manifests even if its settings are the same. */
    private appliedBy: ControllerDaemon | undefined;

    /** Deploys the components, which a simulated cluster lacks by default. */
    constructor(private readonly cluster: SimCluster) {
        const { store, world } = cluster;
        cluster.manifests = this;
        this.charts = defineResource(store, { apiVersion: "helm.k0sproject.io/v1beta1", kind: "Chart" });
        this.helm = new Helm(
            store,
            this.charts,
            () => !/^v1\.(3[0-4]\.|35\.[01]\b)/.test(cluster.leader.holder?.config.version ?? ""),
        );
        this.configs = defineResource(store, { apiVersion: "k0s.k0sproject.io/v1beta1", kind: "ClusterConfig" });
        store.create(RESOURCES.services, {
            metadata: { name: "kube-dns", namespace: SYSTEM },
            spec: { clusterIP: DNS_ADDRESS },
        });
        store.create(RESOURCES.configMaps, {
            metadata: { name: "coredns", namespace: SYSTEM },
            data: { Corefile: "" },
        });
        world.network.services.set(DNS_ADDRESS, () => (this.isDnsWorking ? answerQuery : undefined));
        world.network.services.set(API_SERVICE_ADDRESS, () => discardInput);
        this.apply();
        for (const kubelet of cluster.kubelets.values()) kubelet.loadedSpec = this.spec;
        this.tick();
    }

    /** The Nodes whose kube-proxy dials a node-local load balancer that does not run. */
    get cutOffProxies(): string[] {
        const isBalanced = (spec: ClusterSpec = {}) => spec.network?.nodeLocalLoadBalancing?.enabled === true;
        return [...this.cluster.kubelets].flatMap(([name, { running, loadedSpec }]) =>
            running && isBalanced(this.spec) && !isBalanced(loadedSpec) ? name : [],
        );
    }

    private tick(): void {
        const { daemons, leader, etcd, store, world } = this.cluster;
        world.clock.after(RENEWAL_INTERVAL, () => this.tick());
        if (!etcd.isAvailable) return;
        renewLease(store, NODE_LEASES, "k0s-endpoint-reconciler", leader.holder, 60);
        for (const name of ["kube-controller-manager", "kube-scheduler"])
            renewLease(
                store,
                SYSTEM,
                name,
                [...daemons].find((daemon) => runsProcess(daemon, name)),
                15,
            );
        world.clock.after(APPLY_DELAY, () => this.apply());
    }

    private apply(): void {
        const { store, leader, daemons } = this.cluster;
        const isDynamic = ({ unit }: ControllerDaemon) => unit.flag("enable-dynamic-config") === "true";
        const seeder = [...daemons].find(isDynamic);
        if (seeder !== undefined && store.get(this.configs, "k0s", SYSTEM) === undefined) {
            const { api: _, storage: _storage, ...spec } = seeder.config.raw.spec ?? {};
            store.create(this.configs, {
                metadata: { ...seeder.config.raw.metadata, name: "k0s", namespace: SYSTEM },
                spec,
            });
        }
        if (leader.holder === undefined) return;
        const spec: ClusterSpec =
            (isDynamic(leader.holder) ? store.get(this.configs, "k0s", SYSTEM)?.spec : leader.holder.config.raw.spec) ??
            {};
        this.reportDaemonSets(spec);
        if (isDeepStrictEqual(spec, this.spec) && this.appliedBy === leader.holder) return this.helm.reconcile();
        this.appliedBy = leader.holder;
        this.spec = structuredClone(spec);
        this.applyDns(JSON.stringify(spec.network?.coreDNS ?? {}));
        this.applyCharts();
        for (const { name } of spec.workerProfiles ?? []) {
            const metadata = { name: `worker-config-${name}-1.36`, namespace: SYSTEM };
            if (store.get(RESOURCES.configMaps, metadata.name, SYSTEM) === undefined)
                store.create(RESOURCES.configMaps, { metadata, data: {} });
        }
    }

    /** A patch of the ConfigMap takes effect only when CoreDNS reloads the file. */
    private applyDns(settings: string): void {
        const { store, world } = this.cluster;
        const data = { Corefile: settings.includes("ConfigMap") ? settings : "" };
        const isReloaded = !isDeepStrictEqual(store.get(RESOURCES.configMaps, "coredns", SYSTEM)?.["data"], data);
        if (isReloaded) store.update(RESOURCES.configMaps, "coredns", (map) => (map["data"] = data), SYSTEM);
        if (settings === this.dnsSettings) return;
        this.dnsSettings = settings;
        world.clock.after(
            isReloaded ? COREFILE_RELOAD_DELAY : 0,
            () => (this.isDnsWorking = !this.dnsSettings.includes("broken")),
        );
    }

    /** A rollout stops at its first pod that fails. */
    private reportDaemonSets({ network }: ClusterSpec): void {
        const { store } = this.cluster;
        const nodes = store.list(RESOURCES.nodes);
        for (const { metadata } of store.list(RESOURCES.daemonSets, SYSTEM)) {
            if (metadata.name === KONNECTIVITY_AGENT) continue;
            const isBroken =
                metadata.name === "kube-proxy" && JSON.stringify(network?.kubeProxy ?? {}).includes("broken");
            const status = {
                observedGeneration: metadata.generation,
                desiredNumberScheduled: nodes.length,
                updatedNumberScheduled: isBroken ? 1 : nodes.length,
                numberAvailable: nodes.filter((node) => isReady(node.status)).length - Number(isBroken),
            };
            store.patchStatus(RESOURCES.daemonSets, metadata.name, status, SYSTEM);
        }
    }

    private applyCharts(): void {
        this.helm.applyStack(this.spec.extensions?.helm?.charts ?? []);
        this.helm.reconcile();
    }
}

export function renewLease(
    store: ObjectStore,
    namespace: string,
    name: string,
    holder: ControllerDaemon | undefined,
    leaseDurationSeconds: number,
): void {
    if (holder === undefined) return;
    const spec = { holderIdentity: holder.invocationId, leaseDurationSeconds, renewTime: new Date().toISOString() };
    if (store.get(RESOURCES.leases, name, namespace) === undefined)
        store.create(RESOURCES.leases, { metadata: { name, namespace }, spec });
    else store.update(RESOURCES.leases, name, (lease) => (lease.spec = spec), namespace);
}

const answerQuery: ConnectionHandler = (stream) => {
    stream
        .on("error", () => undefined)
        .once("data", (query: Buffer) => {
            const { id, questions = [] } = streamDecode(query);
            const known = questions.filter(({ name }) => name === "kubernetes.default.svc.cluster.local");
            stream.write(
                streamEncode({
                    type: "response",
                    id,
                    questions,
                    answers: known.map(({ name }) => ({ type: "A", name, data: API_SERVICE_ADDRESS })),
                }),
            );
        });
};
