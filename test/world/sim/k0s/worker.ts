/** A simulated `k0s worker` process. */
import type { Duplex } from "node:stream";
import { parse } from "yaml";
import { httpsUrl, serverOf } from "../model/address";
import { kubeconfig } from "../model/pki";
import { TIMING } from "../timing";
import type { SimCluster } from "./cluster";
import { K0sDaemon } from "./daemon";
import { Kubelet } from "./kubelet";
import { tokenServer } from "./node-config";
import { missingImageLine } from "./system-pods";
import { decodeToken } from "./token";

const RETRY_SECONDS = 5;
const POD_RETRY_SECONDS = 12;
/**
 * The kubelet's kubeconfig with node-local load balancing (NLLB), in which a proxy pod on each worker forwards to the
 * API servers. k0s 1.36.3 leaves kubelet.conf unchanged in that case.
 */
export const NLLB_KUBECONFIG = "/run/k0s/nllb/kubeconfig.yaml";
const NODE_LOCAL_URL = "https://127.0.0.1:7443";

interface Kubeconfig {
    readonly clusters?: readonly { readonly cluster?: Readonly<Record<string, string>> }[];
}

/** The worker bootstraps with a join token, or starts with its existing kubelet.conf. */
export class WorkerDaemon extends K0sDaemon {
    private kubelet: Kubelet | undefined;

    listener(port: number): ((stream: Duplex) => void) | undefined {
        return port === 10250 && this.kubelet?.running === true ? (stream) => this.discardInput(stream) : undefined;
    }

    /** Starts the worker instantly as an established node of the cluster. Used for test setup. */
    startEstablished(cluster: SimCluster): SimCluster {
        const [controller] = cluster.daemons;
        if (controller === undefined) throw new Error("a worker needs a controller");
        const { host, port } = tokenServer(controller.config, "worker");
        this.writeFiles(cluster, httpsUrl(host, port));
        this.newKubelet(cluster).startEstablished();
        this.watchBalancer(httpsUrl(host, port));
        this.isStatusAvailable = true;
        return cluster;
    }

    protected run(): void {
        this.schedule(this.randomDelay(TIMING.workerRegisters), () => this.bootstrap());
    }

    protected stopped(): void {
        this.host.files.remove(NLLB_KUBECONFIG);
        this.kubelet?.stop();
    }

    private bootstrap(): void {
        const kubeletConf = this.host.files.text(`${this.config.dataDir}/kubelet.conf`);
        const token = decodeToken(this.tokenText());
        if (kubeletConf === undefined && token === undefined) {
            return this.crashSoon(
                "Error: neither regular nor bootstrap kubeconfig files exist and no join token given; dunno how to make kubelet authenticate to API server",
            );
        }
        const server =
            kubeletConf === undefined ? httpsUrl(token?.host ?? "", token?.port ?? 0) : serverIn(kubeletConf);
        const cluster =
            this.clusterAt(server) ?? (kubeletConf === undefined ? undefined : this.cachedCluster(kubeletConf));
        const accepted = kubeletConf !== undefined || (token !== undefined && cluster?.acceptsToken(token) === true);
        if (cluster === undefined || !accepted) {
            this.unit.log(`failed to reach the API server ${server}`);
            return this.schedule(RETRY_SECONDS, () => this.bootstrap());
        }
        if (kubeletConf !== undefined && caIn(kubeletConf) !== cluster.pki.ca) {
            return this.crashSoon(
                "Error: the k0s worker node credentials are invalid, the node needs to be rejoined into the cluster with a fresh bootstrap token",
            );
        }
        this.writeFiles(cluster, server);
        this.startKubelet(cluster);
        this.watchBalancer(server);
        this.schedule(TIMING.workerReady + TIMING.workerStatus, () => (this.isStatusAvailable = true));
    }

    /**
     * If `server` is a network load balancer, checks periodically whether the balancer leads to an API server. While it
     * does not, the kubelet is stopped, which simulates a kubelet that cannot renew its Lease.
     */
    private watchBalancer(server: string): void {
        const { host, port } = serverOf(server);
        const { network } = this.world;
        const attempts = network.targetGroups
            .get(host)
            ?.targets.map(() => network.route(this.host, host, port).verdict);
        if (attempts?.includes("open") === false) this.kubelet?.stop();
        else if (attempts !== undefined && this.kubelet?.running === false) this.kubelet.start(TIMING.workerReady);
        if (attempts !== undefined) this.schedule(TIMING.kubeletRenews, () => this.watchBalancer(server));
    }

    /** Without the node-local balancer's image, the kubelet cannot reach the API, and only the log shows the cause. */
    private startKubelet(cluster: SimCluster): void {
        if (!hasNodeLocalBalancing(cluster) || !this.host.missingImages.has("nllb"))
            return this.newKubelet(cluster).start(TIMING.workerReady);
        this.unit.log(missingImageLine("nllb", this.config.nodeName, cluster.now()));
        this.schedule(POD_RETRY_SECONDS, () => this.startKubelet(cluster));
    }

    private writeFiles(cluster: SimCluster, server: string): void {
        const { files } = this.host;
        const { dataDir, kubeletRootDir } = this.config;
        files.write(`${dataDir}/kubelet.conf`, kubeconfig(server, cluster.pki.ca, cluster.pki.kubelet), 0o600);
        files.write(`${dataDir}/worker-profile.yaml`, "{}\n");
        files.write("/run/k0s/kubelet/ca.crt", cluster.pki.ca);
        if (hasNodeLocalBalancing(cluster)) {
            files.write(NLLB_KUBECONFIG, kubeconfig(NODE_LOCAL_URL, cluster.pki.ca, cluster.pki.kubelet), 0o600);
        }
        files.mkdir(kubeletRootDir);
    }

    private newKubelet(cluster: SimCluster): Kubelet {
        this.kubelet = new Kubelet(this.host, cluster, this.config, false);
        return this.kubelet;
    }

    private clusterAt(server: string): SimCluster | undefined {
        const { host, port } = serverOf(server);
        const route = this.world.network.route(this.host, host, port);
        if (route.verdict !== "open") return undefined;
        return this.world.clusters.find(
            (cluster) => cluster.daemonOnHost(route.host) !== undefined && cluster.etcd.isAvailable,
        );
    }

    /** With node-local load balancing, k0s also tries the API servers in its cached worker profile (`loadProfile` in its source). */
    private cachedCluster(kubeletConf: string): SimCluster | undefined {
        const cached = this.world.clusters.find(
            (cluster) => cluster.pki.ca === caIn(kubeletConf) && hasNodeLocalBalancing(cluster),
        );
        // The cache lists the controllers of a restored cluster only after the worker has reached that cluster.
        if (cached?.backup !== undefined && !cached.kubelets.has(this.config.nodeName)) return undefined;
        const servers = [...(cached?.daemons ?? [])].map(({ config }) => tokenServer(config, "worker"));
        return servers
            .map(({ host, port }) => this.clusterAt(httpsUrl(host, port)))
            .find((cluster) => cluster === cached);
    }
}

/** The setting reaches workers through the worker profile, which the controllers derive from the cluster configuration. */
function hasNodeLocalBalancing({ daemons }: SimCluster): boolean {
    const [controller] = daemons;
    return controller?.config.raw.spec?.network?.nodeLocalLoadBalancing?.enabled === true;
}

function serverIn(text: string): string {
    return (parse(text) as Kubeconfig).clusters?.[0]?.cluster?.["server"] ?? "";
}

function caIn(text: string): string {
    const data = (parse(text) as Kubeconfig).clusters?.[0]?.cluster?.["certificate-authority-data"];
    return Buffer.from(data ?? "", "base64").toString();
}
