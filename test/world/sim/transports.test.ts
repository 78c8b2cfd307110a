/**
 * Tests that the simulation behaves the same over real SSH, TLS and gRPC ("wire") as over their in-memory replacements
 * ("memory"), especially on errors.
 */
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { afterEach, beforeEach, describe, it } from "mocha";
import { connectEtcd } from "../../../provider/adapters/etcd/client";
import type { HostView } from "../../../provider/adapters/host";
import { fetchTlsFingerprint } from "../../../provider/adapters/host/serves-tls";
import { connectKube } from "../../../provider/adapters/kube/client";
import { openHost } from "../../../provider/adapters/ssh/pool";
import { Deadline } from "../../../provider/basics/deadline";
import type { Connection } from "../../../provider/model/inputs";
import { newSshKey } from "../support/ssh-key";
import { type Simulation, startSimulation } from ".";
import { kubeconfig } from "./model/pki";
import { useTransport } from "./servers/in-memory";

const [ADDRESS, DATA] = ["10.77.0.11", "/var/lib/k0s"];
const deadline = (): Deadline => Deadline.afterSeconds(60);

// The in-memory transport runs first, because the provider caches TLS contexts and a real context cannot be used in memory.
for (const transport of ["memory", "wire"] as const) {
    describe(`the simulation's ${transport} transport`, () => {
        let sim: Simulation;
        const clients: { close(): void }[] = [];

        beforeEach(async () => {
            useTransport(transport);
            sim = await startSimulation();
            sim.addHost("c1", { address: ADDRESS });
            sim.bootstrapController("c1");
        });
        afterEach(async () => {
            for (const client of clients.splice(0)) client.close();
            await sim.close();
            useTransport("wire");
        });

        function host(changes: Partial<Connection> = {}): HostView {
            const dialOptions = { dialErrorLimit: 0, perDialTimeout: 60 };
            return openHost(ADDRESS, {
                ...sim.connectionArgs("c1"),
                ...dialOptions,
                proxy: { ...sim.bastion, ...dialOptions },
                ...changes,
            });
        }

        function closeAfterTest<T extends { close(): void }>(client: T): T {
            clients.push(client);
            return client;
        }

        const kube = async () => closeAfterTest(await connectKube(host(), DATA, deadline()));
        const etcd = async (timeout = 60_000) =>
            closeAfterTest(await connectEtcd(host(), DATA, deadline(), { timeout }));

        it("rejects a wrong private key, user or host key", async () => {
            sim.renameUser("ops");
            await assert.rejects(host({ privateKey: newSshKey() }).exists("/", deadline()), /authentication failed/);
            await assert.rejects(host({ user: "root" }).exists("/", deadline()), /authentication failed/);
            await assert.rejects(
                host({ hostKey: `SHA256:${"A".repeat(43)}` }).exists("/", deadline()),
                /host key mismatch/,
            );
        });

        it("distinguishes a closed port from forbidden forwarding", async () => {
            await assert.rejects(host().connect(ADDRESS, 1, deadline()), { refused: true });
            sim.getHost("c1").forbidsForwarding = true;
            await assert.rejects(host().connect(ADDRESS, 6443, deadline()), /forbids port forwarding/);
        });

        it("presents the API server's certificate", async () => {
            assert.equal(
                await fetchTlsFingerprint(host(), { host: ADDRESS, port: 6443 }, deadline()),
                new X509Certificate(sim.cluster.pki.apiServer.cert).fingerprint256,
            );
        });

        it("rejects certificates of another CA", async () => {
            const { ca, etcdCa, admin, etcdClient } = sim.cluster.pki;
            const { files } = sim.getHost("c1");
            files.write(`${DATA}/pki/admin.conf`, kubeconfig("https://localhost:6443", etcdCa, admin));
            await assert.rejects((await kube()).nodes(), /certificate/);
            files.write(`${DATA}/pki/admin.conf`, kubeconfig("https://localhost:6443", ca, etcdClient));
            await assert.rejects((await kube()).nodes(), { code: 401 });
            files.write(`${DATA}/pki/etcd/ca.crt`, ca);
            await assert.rejects((await etcd()).status(), { name: "ConnectionError" });
        });

        it("returns etcd's errors, and times out if etcd hangs", async () => {
            assert.equal(await (await etcd()).removeMember(1n), "not-found");
            sim.getHost("c1").hangEtcd();
            await assert.rejects((await etcd(100)).status(), /Deadline exceeded/);
        });

        it("closes established connections when the bastion is blocked", async () => {
            const [api, member] = [await kube(), await etcd()];
            await Promise.all([api.nodes(), member.status()]);
            sim.setBastionBlocked(true);
            await assert.rejects(api.nodes(), { name: "ConnectionError" });
            await assert.rejects(member.status(), { name: "ConnectionError" });
        });
    });
}
