/** Starts real etcd clusters on the loopback interface. */
import { join } from "node:path";
import { openEtcd } from "../../../provider/adapters/etcd/client";
import type { EtcdWithRanges } from "../../../provider/adapters/etcd";
import { loopbackHost } from "./loopback-host";
import { type KeyPair, TestCa } from "./pki";
import { findBinary, freePorts, ServerProcess, temporaryFolder } from "./server-process";

const START_TIMEOUT_MS = 30_000;
/** An outgoing connection of another process can take a free port before etcd binds it, so the start is retried. */
const ATTEMPTS = 3;

export interface EtcdServer {
    readonly name: string;
    readonly clientPort: number;
    readonly peerPort: number;
    readonly process: ServerProcess;
}

/** An etcd cluster with TLS certificates like those that k0s issues. */
export class EtcdCluster {
    readonly members: EtcdServer[] = [];
    /** The paths of the certificates and keys. */
    readonly files;
    private readonly folder = temporaryFolder("etcd");

    private constructor(
        readonly ca: TestCa,
        readonly client: KeyPair,
        server: KeyPair,
    ) {
        this.files = {
            ca: this.folder.write("ca.crt", ca.cert),
            clientCert: this.folder.write("client.crt", client.cert),
            clientKey: this.folder.write("client.key", client.key),
            serverCert: this.folder.write("server.crt", server.cert),
            serverKey: this.folder.write("server.key", server.key),
        };
    }

    /** Starts one member for each name. `flags` are additional arguments for etcd. */
    static async start(names: readonly string[], flags: readonly string[] = []): Promise<EtcdCluster> {
        const ca = await TestCa.create("etcd-ca");
        const altNames = ["localhost", "127.0.0.1"];
        const [client, server] = [await ca.issue("CN=client", altNames), await ca.issue("CN=server", altNames)];
        for (let attempt = 1; ; attempt += 1) {
            const cluster = new EtcdCluster(ca, client, server);
            try {
                await cluster.startMembers(names, flags);
                return cluster;
            } catch (error) {
                await cluster.stop();
                if (attempt === ATTEMPTS) throw error;
            }
        }
    }

    private async startMembers(names: readonly string[], flags: readonly string[]): Promise<void> {
        const ports = await freePorts(names.length * 2);
        const planned = names.map((name, index) => ({
            name,
            clientPort: ports[2 * index] ?? 0,
            peerPort: ports[2 * index + 1] ?? 0,
        }));
        const initialCluster = planned.map(({ name, peerPort }) => `${name}=https://127.0.0.1:${peerPort}`).join(",");
        for (const member of planned) this.startMember(member, [`--initial-cluster=${initialCluster}`, ...flags]);
        for (const member of this.members) {
            const etcd = await this.connect(member);
            const isReady = (): Promise<boolean> => etcd.members().then(({ members }) => members.length > 0);
            await member.process.waitUntil(isReady, START_TIMEOUT_MS).finally(() => etcd.close());
        }
    }

    /** Connects the provider's etcd client to the member, without the SSH tunnel. */
    connect(member: EtcdServer, timeout = 5000): Promise<EtcdWithRanges> {
        const credentials = {
            ca: Buffer.from(this.ca.cert),
            cert: Buffer.from(this.client.cert),
            key: Buffer.from(this.client.key),
        };
        const server = { host: "127.0.0.1", port: member.clientPort };
        return openEtcd(loopbackHost({ address: member.name }), credentials, { server, timeout });
    }

    async stop(): Promise<void> {
        await Promise.all(this.members.map((member) => member.process.stop()));
        this.folder.remove();
    }

    private startMember({ name, clientPort, peerPort }: Omit<EtcdServer, "process">, flags: readonly string[]): void {
        const clientUrl = `https://127.0.0.1:${clientPort}`;
        const peerUrl = `https://127.0.0.1:${peerPort}`;
        const { serverCert: cert, serverKey: key, ca } = this.files;
        const process = new ServerProcess(findBinary("etcd") ?? "etcd", [
            `--name=${name}`,
            `--data-dir=${join(this.folder.path, name)}`,
            `--listen-client-urls=${clientUrl}`,
            `--advertise-client-urls=${clientUrl}`,
            `--listen-peer-urls=${peerUrl}`,
            `--initial-advertise-peer-urls=${peerUrl}`,
            ...["--client-cert-auth", `--cert-file=${cert}`, `--key-file=${key}`, `--trusted-ca-file=${ca}`],
            ...["--peer-client-cert-auth", `--peer-cert-file=${cert}`, `--peer-key-file=${key}`],
            `--peer-trusted-ca-file=${ca}`,
            "--unsafe-no-fsync",
            ...flags,
        ]);
        this.members.push({ name, clientPort, peerPort, process });
    }
}
