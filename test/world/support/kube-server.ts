/** Runs a real kube-apiserver on the loopback interface for tests. */
import { generateKeyPairSync } from "node:crypto";
import { stringify } from "yaml";
import type { Kube } from "../../../provider/adapters/kube";
import { openKube } from "../../../provider/adapters/kube/client";
import type { KubeCredentials } from "../../../provider/adapters/kube/credentials";
import { KubeTransport } from "../../../provider/adapters/kube/transport";
import { EtcdCluster } from "./etcd-server";
import { loopbackHost } from "./loopback-host";
import { TestCa } from "./pki";
import { findBinary, freePort, ServerProcess, temporaryFolder } from "./server-process";
import { jsonFixture } from "./fixtures";

const START_TIMEOUT_MS = 90_000;
const CRD_PATH = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";

/** The binaries that `KubeServer` needs. */
export const KUBE_SERVER_PREREQUISITES = ["etcd", "kube-apiserver"] as const;

/** A real kube-apiserver on a real etcd, with the CRDs of k0s, and an admin's credentials. */
export class KubeServer {
    private readonly folder = temporaryFolder("kube");
    private process: ServerProcess | undefined;
    private flags: readonly string[] = [];

    private constructor(
        readonly etcd: EtcdCluster,
        readonly port: number,
        readonly credentials: KubeCredentials,
    ) {}

    static async start(): Promise<KubeServer> {
        const [etcd, ca, port] = await Promise.all([EtcdCluster.start(["c1"]), TestCa.create(), freePort()]);
        const admin = await ca.issue("O=system:masters, CN=kubernetes-admin");
        const server = new KubeServer(etcd, port, { ca: ca.cert, ...admin });
        try {
            server.flags = await server.buildFlags(ca);
            await server.startProcess();
            await server.installCrds();
            return server;
        } catch (error) {
            await server.stop();
            throw error;
        }
    }

    /** The kubeconfig that k0s writes to `pki/admin.conf`. */
    get adminConf(): string {
        const base64 = (text: string) => Buffer.from(text).toString("base64");
        const { ca, cert, key } = this.credentials;
        const cluster = { server: `https://localhost:${this.port}`, "certificate-authority-data": base64(ca) };
        return stringify({
            apiVersion: "v1",
            kind: "Config",
            clusters: [{ name: "local", cluster }],
            contexts: [{ name: "Default", context: { cluster: "local", user: "user" } }],
            "current-context": "Default",
            users: [
                { name: "user", user: { "client-certificate-data": base64(cert), "client-key-data": base64(key) } },
            ],
        });
    }

    /** Opens the provider's Kubernetes client for this server. */
    kube(timeout = 10_000): Kube {
        return openKube(loopbackHost({}), this.credentials, { server: this.address, timeout });
    }

    /** Sends a raw request, for calls that the provider's client does not implement. */
    async request(method: "GET" | "POST" | "PATCH" | "DELETE", path: string, body?: unknown): Promise<unknown> {
        const transport = new KubeTransport(loopbackHost({}), this.address, this.credentials, 10_000);
        try {
            const headers = { "content-type": `application/${method === "PATCH" ? "merge-patch+json" : "json"}` };
            const { status, text } = await transport.send({ method, path, headers, body: JSON.stringify(body) });
            if (status > 299) throw new Error(`${method} ${path}: ${status} ${text}`);
            return JSON.parse(text) as unknown;
        } finally {
            transport.close();
        }
    }

    /** Restarts kube-apiserver, which empties its watch cache. */
    async restart(): Promise<void> {
        await this.process?.stop();
        await this.startProcess();
    }

    async stop(): Promise<void> {
        await this.process?.stop();
        await this.etcd.stop();
        this.folder.remove();
    }

    private get address(): { readonly host: string; readonly port: number } {
        return { host: "127.0.0.1", port: this.port };
    }

    private async startProcess(): Promise<void> {
        this.process = new ServerProcess(findBinary("kube-apiserver") ?? "kube-apiserver", this.flags);
        const kube = this.kube(2000);
        const isReady = async () => (await kube.isReady("/readyz")) && (await kube.clusterId()) !== "";
        await this.process.waitUntil(isReady, START_TIMEOUT_MS).finally(() => kube.close());
    }

    private async installCrds(): Promise<void> {
        await this.request("POST", CRD_PATH, jsonFixture("crd-etcdmembers.json"));
        await this.request("POST", CRD_PATH, jsonFixture("crd-controlnodes.json"));
        await this.process?.waitUntil(async () => {
            await this.request("GET", "/apis/etcd.k0sproject.io/v1beta1/etcdmembers");
            await this.request("GET", "/apis/autopilot.k0sproject.io/v1beta2/controlnodes");
            return true;
        }, START_TIMEOUT_MS);
    }

    private async buildFlags(ca: TestCa): Promise<string[]> {
        const { etcd, folder } = this;
        const serving = await ca.issue("CN=kubernetes", ["localhost", "127.0.0.1", "kubernetes"]);
        const serviceAccountKeys = generateKeyPairSync("ec", {
            namedCurve: "P-256",
            privateKeyEncoding: { type: "pkcs8", format: "pem" },
            publicKeyEncoding: { type: "spki", format: "pem" },
        });
        return [
            `--etcd-servers=https://127.0.0.1:${etcd.members[0]?.clientPort}`,
            `--etcd-cafile=${etcd.files.ca}`,
            `--etcd-certfile=${etcd.files.clientCert}`,
            `--etcd-keyfile=${etcd.files.clientKey}`,
            "--bind-address=127.0.0.1",
            "--advertise-address=127.0.0.1",
            `--secure-port=${this.port}`,
            `--client-ca-file=${folder.write("ca.crt", ca.cert)}`,
            `--tls-cert-file=${folder.write("server.crt", serving.cert)}`,
            `--tls-private-key-file=${folder.write("server.key", serving.key)}`,
            "--authorization-mode=RBAC",
            "--service-cluster-ip-range=10.96.0.0/16",
            "--service-account-issuer=https://kubernetes.default.svc",
            `--service-account-key-file=${folder.write("sa.pub", serviceAccountKeys.publicKey)}`,
            `--service-account-signing-key-file=${folder.write("sa.key", serviceAccountKeys.privateKey)}`,
            "--disable-admission-plugins=ServiceAccount",
            `--cert-dir=${folder.path}`,
        ];
    }
}
