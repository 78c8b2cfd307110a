/** Creates the certificates of simulated clusters, and writes and parses their kubeconfigs. */
import { parse, stringify } from "yaml";
import { type KeyPair, TestCa } from "../../support/pki";
import { memoized } from "./memoized";

const SERVER_NAMES = ["localhost", "127.0.0.1", "kubernetes", "kubernetes.default.svc"];
const OTHER_API_SERVERS = 7;
/** The number of clusters for which each simulation has certificates ready. */
const POOL_SIZE = 3;

export type ClusterPki = Awaited<ReturnType<typeof createPki>>;

/** Creates the certificate authorities and certificates of one k0s cluster. */
export async function createPki() {
    const [ca, etcdCa] = await Promise.all([TestCa.create("kubernetes-ca"), TestCa.create("etcd-ca")]);
    const issueApiServer = () => ca.issue("CN=kubernetes", SERVER_NAMES);
    return {
        ca: ca.cert,
        /** Signs an approved certificate request, as kube-controller-manager does. */
        sign: (request: string, validSeconds: number) => ca.sign(request, validSeconds),
        /** The client certificate in `admin.conf`. */
        admin: await ca.issue("O=system:masters, CN=kubernetes-admin"),
        kubelet: await ca.issue("O=system:nodes, CN=system:node"),
        apiServer: await issueApiServer(),
        /** Serving certificates for the other controllers, because each controller has its own. */
        otherApiServers: await Promise.all(Array.from({ length: OTHER_API_SERVERS }, issueApiServer)),
        etcdCa: etcdCa.cert,
        etcdServer: await etcdCa.issue("CN=etcd-server", SERVER_NAMES),
        etcdClient: await etcdCa.issue("CN=apiserver-etcd-client"),
    };
}

let initialPool: Promise<readonly ClusterPki[]> | undefined;

/**
 * Keeps certificates ready, because they are created asynchronously but a cluster is created synchronously. To save
 * time, all simulations in a process start with the same pool. Two clusters of one simulation never take the same
 * certificates.
 */
export class PkiPool {
    private constructor(private readonly ready: ClusterPki[]) {}

    static async create(): Promise<PkiPool> {
        initialPool ??= Promise.all(Array.from({ length: POOL_SIZE }, createPki));
        return new PkiPool([...(await initialPool)]);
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
    const credentials = { "client-certificate-data": base64(cert), "client-key-data": base64(key) };
    return formatKubeconfig(server, ca, credentials, { cluster: "local", context: "Default", user: "user" });
}

/** Returns a kubeconfig with one cluster, one context and one user. */
export function formatKubeconfig(
    server: string,
    ca: string,
    credentials: Record<string, string>,
    names: Record<"cluster" | "context" | "user", string>,
): string {
    const config = {
        apiVersion: "v1",
        kind: "Config",
        clusters: [{ name: names.cluster, cluster: { server, "certificate-authority-data": base64(ca) } }],
        contexts: [{ name: names.context, context: { cluster: names.cluster, user: names.user } }],
        "current-context": names.context,
        users: [{ name: names.user, user: credentials }],
    };
    return stringify(config, { lineWidth: 0 });
}

/** Reads the first cluster and the first user of a kubeconfig. A missing server or CA is returned as "". */
export const parseKubeconfig = memoized((text: string) => {
    const { clusters, users } = parse(text) as {
        clusters?: { cluster?: Record<string, string> }[];
        users?: { name: string; user: { token?: string } }[];
    };
    const { server = "", "certificate-authority-data": encodedCa = "" } = clusters?.[0]?.cluster ?? {};
    return { server, ca: Buffer.from(encodedCa, "base64").toString(), firstUser: users?.[0] };
});

export function base64(text: string): string {
    return Buffer.from(text).toString("base64");
}
