/** Starts real etcd clusters on the loopback interface. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { openEtcd } from "../../../provider/adapters/etcd/client";
import type { EtcdWithMaintenance } from "../../../provider/adapters/etcd";
import { loopbackHost } from "./loopback-host";
import { type KeyPair, TestCa } from "./pki";
import { findBinary, freePorts, ServerProcess, temporaryFolder } from "./server-process";

const START_TIMEOUT_MS = 30_000;
/** An outgoing connection of another process can take a free port before etcd binds it, so the start is retried. */
const ATTEMPTS = 3;

const etcdBinary = findBinary("etcd");

export interface EtcdServer {
    readonly name: string;
    readonly clientPort: number;
    readonly peerPort: number;
    readonly process: ServerProcess;
}

/** An etcd cluster with TLS certificates like those that k0s issues. */
export class EtcdCluster {
    readonly members: EtcdServer[] = [];
    private readonly folder = temporaryFolder("etcd");

    private constructor(
        readonly ca: TestCa,
        readonly client: KeyPair,
        private readonly server: KeyPair,
        private readonly flags: readonly string[],
    ) {}

    static async start(names: readonly string[], flags: readonly string[] = []): Promise<EtcdCluster> {
        const ca = await TestCa.create("etcd-ca");
        const altNames = ["localhost", "127.0.0.1"];
        const [client, server] = [await ca.issue("CN=client", altNames), await ca.issue("CN=server", altNames)];
        for (let attempt = 1; ; attempt += 1) {
            const cluster = new EtcdCluster(ca, client, server, flags);
            try {
                await cluster.run(names);
                return cluster;
            } catch (error) {
                await cluster.stop();
                if (attempt === ATTEMPTS) throw error;
            }
        }
    }

    private async run(names: readonly string[]): Promise<void> {
        const ports = await freePorts(names.length * 2);
        const planned = names.map((name, index) => ({
            name,
            clientPort: ports[2 * index] ?? 0,
            peerPort: ports[2 * index + 1] ?? 0,
        }));
        const initialCluster = planned.map(({ name, peerPort }) => `${name}=https://127.0.0.1:${peerPort}`).join(",");
        // Write the files before any member starts, so that no member reads a partly written file.
        this.writeFiles();
        for (const member of planned) this.startMember(member, initialCluster);
        for (const member of this.members) {
            const etcd = await this.connect(member);
            const isReady = (): Promise<boolean> => etcd.members().then(({ members }) => members.length > 0);
            await member.process.waitUntil(isReady, START_TIMEOUT_MS).finally(() => etcd.close());
        }
    }

    /** The paths of the CA certificate and the client's certificate and key. */
    get files(): { readonly ca: string; readonly cert: string; readonly key: string } {
        return { ca: this.file("ca.crt"), cert: this.file("client.crt"), key: this.file("client.key") };
    }

    /** Connects the provider's etcd client to the member, without the SSH tunnel. */
    connect(member: EtcdServer, timeout = 5000): Promise<EtcdWithMaintenance> {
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

    private startMember({ name, clientPort, peerPort }: Omit<EtcdServer, "process">, initialCluster: string): void {
        const clientUrl = `https://127.0.0.1:${clientPort}`;
        const peerUrl = `https://127.0.0.1:${peerPort}`;
        const [cert, key, ca] = [this.file("server.crt"), this.file("server.key"), this.file("ca.crt")];
        const process = new ServerProcess(etcdBinary ?? "etcd", [
            `--name=${name}`,
            `--data-dir=${this.file(name)}`,
            `--listen-client-urls=${clientUrl}`,
            `--advertise-client-urls=${clientUrl}`,
            `--listen-peer-urls=${peerUrl}`,
            `--initial-advertise-peer-urls=${peerUrl}`,
            `--initial-cluster=${initialCluster}`,
            ...["--client-cert-auth", `--cert-file=${cert}`, `--key-file=${key}`, `--trusted-ca-file=${ca}`],
            ...["--peer-client-cert-auth", `--peer-cert-file=${cert}`, `--peer-key-file=${key}`],
            `--peer-trusted-ca-file=${ca}`,
            "--unsafe-no-fsync",
            ...this.flags,
        ]);
        this.members.push({ name, clientPort, peerPort, process });
    }

    private writeFiles(): void {
        const contents = {
            "ca.crt": this.ca.cert,
            "server.crt": this.server.cert,
            "server.key": this.server.key,
            "client.crt": this.client.cert,
            "client.key": this.client.key,
        };
        for (const [name, content] of Object.entries(contents))
            writeFileSync(this.file(name), content, { mode: 0o600 });
    }

    private file(name: string): string {
        return join(this.folder.path, name);
    }
}
