/** A simulated `k0s worker` process. */
import { type Endpoint, endpointOf, httpsUrl, PORTS } from "../model/address";
import type { ConnectionHandler } from "../model/host";
import { kubeconfig, parseKubeconfig } from "../model/pki";
import { TIMING } from "../timing";
import type { SimCluster } from "./cluster";
import { discardInput, K0sDaemon } from "./daemon";
import { Kubelet } from "./kubelet";
import { joinEndpoint, certifies } from "./node-config";
import { missingImageLine, POD_RETRY_SECONDS } from "./system-pods";
import { decodeToken } from "./token";

const API_RETRY_SECONDS = 5;
/**
 * The kubelet's kubeconfig with node-local load balancing (NLLB), in which a proxy pod on each worker forwards to the
 * API servers. k0s 1.36.3 leaves kubelet.conf unchanged in that case.
 */
export const NLLB_KUBECONFIG = "/run/k0s/nllb/kubeconfig.yaml";
const NLLB_URL = "https://127.0.0.1:7443";

/** The worker bootstraps with a join token, or starts with its existing kubelet.conf. */
export class WorkerDaemon extends K0sDaemon {
    /** The name against which the kubelet verifies its API server, unless it uses a node-local load balancer. */
    private serverName: string | undefined;
    private rejectsCertificates = false;

    /** The kubelet loses the API once no controller's certificate covers its server's name. */
    override onApiServerStarted({ daemons }: SimCluster): void {
        const { serverName, rejectsCertificates: didReject } = this;
        if (
            serverName === undefined ||
            this.world.network.hosts.some(({ addresses }) => addresses.includes(serverName))
        )
            return;
        this.rejectsCertificates = ![...daemons].some((daemon) => certifies(daemon, serverName));
        if (this.rejectsCertificates) this.kubelet?.stop();
        else if (didReject) this.kubelet?.start(TIMING.workerReady);
    }

    listener(port: number): ConnectionHandler | undefined {
        return port === PORTS.kubelet && this.kubelet?.running === true ? discardInput : undefined;
    }

    protected startComponentsInstantly(cluster: SimCluster | undefined): SimCluster {
        const [controller] = cluster?.daemons ?? [];
        if (cluster === undefined || controller === undefined) throw new Error("a worker needs a running controller");
        const serverUrl = httpsUrl(joinEndpoint(controller.config, "worker"));
        this.writeFiles(cluster, serverUrl);
        this.newKubelet(cluster).startEstablished();
        this.watchBalancer(endpointOf(serverUrl));
        this.isStatusAvailable = true;
        return cluster;
    }

    protected startComponents(): void {
        this.schedule(TIMING.workerRegisters, () => this.connect());
    }

    protected stopComponents(): void {
        this.host.files.remove(NLLB_KUBECONFIG);
    }

    private connect(): void {
        const kubeletConf = this.host.files.text(`${this.config.dataDir}/kubelet.conf`);
        if (kubeletConf !== undefined) return this.connectWithKubeconfig(kubeletConf);
        const token = decodeToken(this.readTokenFile());
        if (token === undefined) {
            return this.crashSoon(
                "Error: neither regular nor bootstrap kubeconfig files exist and no join token given; dunno how to make kubelet authenticate to API server",
            );
        }
        const cluster = this.clusterAt(httpsUrl(token));
        if (cluster?.acceptsToken(token) === true) this.onConnected(cluster, httpsUrl(token));
        else this.retryConnect(httpsUrl(token));
    }

    private connectWithKubeconfig(kubeletConf: string): void {
        const { server, ca } = parseKubeconfig(kubeletConf);
        const cluster = this.clusterAt(server) ?? this.clusterAtCachedServers(ca);
        if (cluster === undefined) return this.retryConnect(server);
        if (cluster.pki.ca === ca) return this.onConnected(cluster, server);
        this.crashSoon(
            "Error: the k0s worker node credentials are invalid, the node needs to be rejoined into the cluster with a fresh bootstrap token",
        );
    }

    private retryConnect(serverUrl: string): void {
        this.unit.log(`failed to reach the API server ${serverUrl}`);
        this.schedule(API_RETRY_SECONDS, () => this.connect());
    }

    private onConnected(cluster: SimCluster, serverUrl: string): void {
        // The status socket opens only after containerd has responded.
        if (this.host.containerd?.blocksStart === true)
            return this.schedule(1, () => this.onConnected(cluster, serverUrl));
        this.writeFiles(cluster, serverUrl);
        this.startKubelet(cluster);
        this.watchBalancer(endpointOf(serverUrl));
        this.schedule(TIMING.workerReady + TIMING.workerStatus, () => (this.isStatusAvailable = true));
    }

    /**
     * If `server` is a network load balancer, checks periodically whether the balancer leads to an API server. While it
     * does not, the kubelet is stopped, which simulates a kubelet that cannot renew its Lease.
     */
    private watchBalancer(server: Endpoint): void {
        const { network } = this.world;
        const targetGroup = network.targetGroups.get(server.host);
        if (targetGroup === undefined) return;
        // The balancer uses its targets in turn, so one connection per target tries them all.
        const routes = targetGroup.targets.map(() => network.route(this.host, server.host, server.port));
        if (!routes.some(({ verdict }) => verdict === "open")) this.kubelet?.stop();
        else if (this.kubelet?.running === false && !this.rejectsCertificates) this.kubelet.start(TIMING.workerReady);
        this.schedule(TIMING.kubeletLeaseRenewal, () => this.watchBalancer(server));
    }

    /** Without the node-local balancer's image, the kubelet cannot reach the API, and only the log shows the cause. */
    private startKubelet(cluster: SimCluster): void {
        const lacksBalancerImage = hasNodeLocalBalancing(cluster) && this.host.missingImages.has("nllb");
        if (!lacksBalancerImage) return this.newKubelet(cluster).start(TIMING.workerReady);
        this.unit.log(missingImageLine("nllb", this.config.nodeName, cluster.now()));
        this.schedule(POD_RETRY_SECONDS, () => this.startKubelet(cluster));
    }

    private writeFiles(cluster: SimCluster, serverUrl: string): void {
        const { files } = this.host;
        const { dataDir, kubeletRootDir } = this.config;
        files.write(`${dataDir}/kubelet.conf`, kubeconfig(serverUrl, cluster.pki.ca, cluster.pki.kubelet), 0o600);
        files.write(`${dataDir}/worker-profile.yaml`, "{}\n");
        files.write("/run/k0s/kubelet/ca.crt", cluster.pki.ca);
        if (hasNodeLocalBalancing(cluster)) {
            files.write(NLLB_KUBECONFIG, kubeconfig(NLLB_URL, cluster.pki.ca, cluster.pki.kubelet), 0o600);
        } else this.serverName = endpointOf(serverUrl).host;
        files.mkdir(kubeletRootDir);
    }

    private newKubelet(cluster: SimCluster): Kubelet {
        this.kubelet = new Kubelet(this.host, cluster, this.config, "worker");
        return this.kubelet;
    }

    /** Returns the cluster whose API server responds at the URL, if any. */
    private clusterAt(serverUrl: string): SimCluster | undefined {
        const { host, port } = endpointOf(serverUrl);
        const route = this.world.network.route(this.host, host, port);
        if (route.verdict !== "open") return undefined;
        return this.world.clusters.find((cluster) => {
            const daemon = cluster.daemonOnHost(route.host);
            return daemon && certifies(daemon, host) && cluster.etcd.isAvailable;
        });
    }

    /** With node-local load balancing, k0s also tries the API servers in its cached worker profile (`loadProfile` in its source). */
    private clusterAtCachedServers(ca: string): SimCluster | undefined {
        const cluster = this.world.clusters.find((known) => known.pki.ca === ca && hasNodeLocalBalancing(known));
        if (cluster === undefined) return undefined;
        // The cache lists the controllers of a restored cluster only after the worker has reached that cluster.
        if (cluster.backup !== undefined && !cluster.kubelets.has(this.config.nodeName)) return undefined;
        const serverUrls = [...cluster.daemons].map(({ config }) => httpsUrl(joinEndpoint(config, "worker")));
        return serverUrls.map((url) => this.clusterAt(url)).includes(cluster) ? cluster : undefined;
    }
}

/** The setting reaches workers through the worker profile, which the controllers derive from the cluster configuration. */
function hasNodeLocalBalancing({ daemons, manifests }: SimCluster): boolean {
    const [controller] = daemons;
    return (manifests?.spec ?? controller?.config.raw.spec)?.network?.nodeLocalLoadBalancing?.enabled === true;
}
