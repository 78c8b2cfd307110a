/** Creates the certificates and kubeconfigs of simulated clusters. */
import { stringify } from "yaml";
import { type KeyPair, TestCa } from "../../support/pki";

/** The certificate authorities and certificates of one k0s cluster. */
export interface ClusterPki {
    readonly ca: string;
    /** Signs an approved certificate request, as kube-controller-manager does. */
    readonly sign: (request: string, seconds: number) => Promise<string>;
    readonly etcdCa: string;
    /** A client certificate in the group `system:masters`, as in `admin.conf`. */
    readonly admin: KeyPair;
    readonly kubelet: KeyPair;
    readonly apiServer: KeyPair;
    /** Serving certificates for the other controllers, because each controller has its own. */
    readonly otherApiServers: readonly KeyPair[];
    readonly etcdServer: KeyPair;
    readonly etcdClient: KeyPair;
}

const SERVER_NAMES = ["localhost", "127.0.0.1", "kubernetes", "kubernetes.default.svc"];

export async function createPki(): Promise<ClusterPki> {
    const [ca, etcdCa] = await Promise.all([TestCa.create("kubernetes-ca"), TestCa.create("etcd-ca")]);
    const [admin, kubelet, apiServer, etcdServer, etcdClient] = await Promise.all([
        ca.issue("O=system:masters, CN=kubernetes-admin"),
        ca.issue("O=system:nodes, CN=system:node"),
        ca.issue("CN=kubernetes", SERVER_NAMES),
        etcdCa.issue("CN=etcd-server", SERVER_NAMES),
        etcdCa.issue("CN=apiserver-etcd-client"),
    ]);
    return {
        ca: ca.cert,
        sign: (request, seconds) => ca.sign(request, seconds),
        etcdCa: etcdCa.cert,
        otherApiServers: await Promise.all(Array.from({ length: 7 }, () => ca.issue("CN=kubernetes", SERVER_NAMES))),
        ...{ admin, kubelet, apiServer, etcdServer, etcdClient },
    };
}

/** The number of clusters for which each simulation has certificates ready. */
const POOL_SIZE = 3;

let shared: Promise<readonly ClusterPki[]> | undefined;

/**
 * Keeps certificates ready, because they are created asynchronously but a cluster is created synchronously. To save
 * time, all simulations in a process start with the same pool. Two clusters of one simulation never take the same
 * certificates.
 */
export class PkiPool {
    private constructor(private readonly ready: ClusterPki[]) {}

    static async create(): Promise<PkiPool> {
        shared ??= Promise.all(Array.from({ length: POOL_SIZE }, createPki));
        return new PkiPool([...(await shared)]);
    }

    take(): ClusterPki {
        const pki = this.ready.shift();
        if (pki === undefined) throw new Error("the simulation has no certificates left for another cluster");
        if (this.ready.length === 0) void createPki().then((next) => this.ready.push(next));
        return pki;
    }
}

/** Returns a kubeconfig in the format in which k0s writes `admin.conf` and `kubelet.conf`. */
export function kubeconfig(server: string, ca: string, { cert, key }: KeyPair): string {
    return stringify(
        {
            apiVersion: "v1",
            kind: "Config",
            clusters: [{ name: "local", cluster: { server, "certificate-authority-data": base64(ca) } }],
            contexts: [{ name: "Default", context: { cluster: "local", user: "user" } }],
            "current-context": "Default",
            users: [
                { name: "user", user: { "client-certificate-data": base64(cert), "client-key-data": base64(key) } },
            ],
        },
        { lineWidth: 0 },
    );
}

export function base64(text: string): string {
    return Buffer.from(text).toString("base64");
}
