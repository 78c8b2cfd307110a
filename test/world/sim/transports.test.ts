/**
 * Tests that the simulation behaves the same over real SSH, TLS and gRPC ("wire") as over their in-memory replacements
 * ("memory"), especially on errors.
 */
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { afterEach, beforeEach, describe, it } from "mocha";
import { connectEtcd } from "../../../provider/adapters/etcd/client";
import { fetchTlsFingerprint } from "../../../provider/adapters/host/serves-tls";
import { connectKube } from "../../../provider/adapters/kube/client";
import type { Connection } from "../../../provider/model/inputs";
import { newSshKey } from "../support/ssh-key";
import type { Simulation } from ".";
import { kubeconfig } from "./model/pki";
import { useTransport } from "./servers/in-memory";
import { autoClose, closeAll, deadline, openSimHost, startWithHosts } from "./test-setup";

const ADDRESS = "10.77.0.11";
const DATA_DIR = "/var/lib/k0s";

// The in-memory transport runs first, because the provider caches TLS contexts and a real context cannot be used in memory.
for (const transport of ["memory", "wire"] as const) {
    describe(`the simulation's ${transport} transport`, () => {
        let sim: Simulation;

        beforeEach(async () => {
            useTransport(transport);
            sim = await startWithHosts(1);
        });
        afterEach(async () => {
            await closeAll();
            useTransport("wire");
        });

        const host = (overrides?: Partial<Connection>) => openSimHost(sim, "c1", overrides);
        const openKube = async () => autoClose(await connectKube(host(), DATA_DIR, deadline()));
        const openEtcd = async (timeout = 60_000) =>
            autoClose(await connectEtcd(host(), DATA_DIR, deadline(), { timeout }));

        it("rejects a wrong private key, user or host key", async () => {
            sim.renameUser("ops");
            await assert.rejects(host({ privateKey: newSshKey() }).exists("/", deadline()), /authentication failed/);
            await assert.rejects(host({ user: "root" }).exists("/", deadline()), /authentication failed/);
            const hostKey = `SHA256:${"A".repeat(43)}`;
            await assert.rejects(host({ hostKey }).exists("/", deadline()), /host key mismatch/);
        });

        it("distinguishes a closed port from forbidden forwarding", async () => {
            await assert.rejects(host().connect(ADDRESS, 1, deadline()), { kind: "port-closed" });
            sim.getHost("c1").forbidsForwarding = true;
            await assert.rejects(host().connect(ADDRESS, 6443, deadline()), /forbids port forwarding/);
        });

        it("presents the API server's certificate", async () => {
            const fingerprint = await fetchTlsFingerprint(host(), { host: ADDRESS, port: 6443 }, deadline());
            assert.equal(fingerprint, new X509Certificate(sim.cluster.pki.apiServer.cert).fingerprint256);
        });

        it("rejects certificates of another CA", async () => {
            const { ca, etcdCa, admin, etcdClient } = sim.cluster.pki;
            const { files } = sim.getHost("c1");
            files.write(`${DATA_DIR}/pki/admin.conf`, kubeconfig("https://localhost:6443", etcdCa, admin));
            await assert.rejects((await openKube()).nodes(), /certificate/);
            files.write(`${DATA_DIR}/pki/admin.conf`, kubeconfig("https://localhost:6443", ca, etcdClient));
            await assert.rejects((await openKube()).nodes(), { code: 401 });
            files.write(`${DATA_DIR}/pki/etcd/ca.crt`, ca);
            await assert.rejects((await openEtcd()).status(), { name: "ConnectionError" });
        });

        it("returns etcd's errors, and times out if etcd hangs", async () => {
            assert.equal(await (await openEtcd()).removeMember(1n), "not-found");
            sim.getHost("c1").hangEtcd();
            await assert.rejects((await openEtcd(100)).status(), /Deadline exceeded/);
        });

        it("closes established connections when the bastion is blocked", async () => {
            const [kube, etcd] = [await openKube(), await openEtcd()];
            await Promise.all([kube.nodes(), etcd.status()]);
            sim.setBastionBlocked(true);
            await assert.rejects(kube.nodes(), { name: "ConnectionError" });
            await assert.rejects(etcd.status(), { name: "ConnectionError" });
        });
    });
}
