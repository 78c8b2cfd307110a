import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { type AddressInfo, createServer, type Server } from "node:net";
import { after, before, describe, it } from "mocha";
import { parse } from "yaml";
import { parseKubeconfigInputs, fetchKubeconfig } from "../../provider/inspect";
import type { RawObject } from "../../provider/model/raw-object";
import { RESOURCES, type Simulation, startSimulation } from "../world/sim";
import { kubeconfig as asK0sWritesIt } from "../world/sim/model/pki";

const ADMIN_CONF = "/var/lib/k0s/pki/admin.conf";

interface Kubeconfig {
    readonly clusters: readonly { readonly name: string; readonly cluster: { readonly server: string } }[];
    readonly users: readonly { readonly user: { readonly "client-certificate-data": string } }[];
}

describe("a kubeconfig of a cluster", () => {
    let sim: Simulation;
    let api: Server;

    before(async () => {
        sim = await startSimulation();
        for (const name of ["c1", "c2"]) sim.addHost(name, { address: `10.71.0.1${name.slice(1)}` });
        sim.bootstrapController("c1");
        sim.addJoinedNode("c2", "controller+worker");
        // The simulated API servers listen nowhere: this is a port that leads to the first one.
        api = createServer((socket) => sim.world.servers.api(sim.getHost("c1"), socket));
        await new Promise<void>((resolve) => api.listen(0, "127.0.0.1", resolve));
    });
    after(async () => {
        api.close();
        sim.assertInvariants();
        await sim.close();
    });

    const find = (more: RawObject = {}, skipWrites = false, through: readonly string[] = ["c1", "c2"]) => {
        const controllers = through.map((name) => ({ host: sim.getHost(name).address }));
        const given = { cluster: { controllers }, connection: sim.connectionArgs("c1"), ...more };
        return fetchKubeconfig(parseKubeconfigInputs(given), { name: "test", onLogLine: () => undefined, skipWrites });
    };
    const writesSince = (began: number) =>
        sim.events.slice(began).filter(({ kind }) => kind === "api-write" || kind === "etcd-write");

    it("lets client-node in, as the admin and as a user of its own", async () => {
        const server = `https://127.0.0.1:${(api.address() as AddressInfo).port}`;
        const { CoreV1Api, KubeConfig } = await import("@kubernetes/client-node");
        for (const who of [{}, { user: "deployer", groups: ["deployers"] }]) {
            const config = new KubeConfig();
            config.loadFromString((await find({ server, ...who })) ?? "");
            const { items } = await config.makeApiClient(CoreV1Api).listNode();
            assert.deepEqual(items.map(({ metadata }) => metadata?.name).sort(), ["c1", "c2"]);
        }
    });

    it("passes TLS verification at an address that no certificate names only with tlsServerName", async () => {
        const nat = createServer((socket) => sim.world.servers.api(sim.getHost("c1"), socket));
        await new Promise<void>((resolve) => nat.listen(0, "127.0.0.2", resolve));
        const server = `https://127.0.0.2:${(nat.address() as AddressInfo).port}`;
        const { CoreV1Api, KubeConfig } = await import("@kubernetes/client-node");
        const listNodes = async (more: RawObject): Promise<number> => {
            const config = new KubeConfig();
            config.loadFromString((await find({ server, ...more })) ?? "");
            return (await config.makeApiClient(CoreV1Api).listNode()).items.length;
        };
        try {
            await assert.rejects(listNodes({}), ({ cause }: Error) =>
                String(cause).includes("does not match certificate's altnames"),
            );
            assert.equal(await listNodes({ tlsServerName: "kubernetes" }), 2);
            assert.doesNotMatch((await find({ server })) ?? "", /tls-server-name/);
        } finally {
            nat.close();
        }
    });

    it("warns if the controller's certificate does not name its host, and keeps the server", async () => {
        const ask = async (host: string, more: RawObject = {}): Promise<unknown[]> => {
            sim.world.network.dnsRecords.set(host, [sim.getHost("c1").address]);
            const given = { cluster: { controllers: [host] }, connection: sim.connectionArgs("c1"), ...more };
            let warning = "";
            const caller = { name: "test", onLogLine: () => undefined, warn: (line: string) => void (warning = line) };
            const text = await fetchKubeconfig(parseKubeconfigInputs(given), { ...caller, skipWrites: true });
            return [
                serverIn(text),
                /does not name c1\.test.*\n.*tlsServerName.*\n.*clusterIdentifier/.test(warning) || warning,
            ];
        };
        assert.deepEqual(await ask("c1.test"), ["https://c1.test:6443", true]);
        assert.deepEqual(await ask("c1.test", { tlsServerName: "kubernetes" }), ["https://c1.test:6443", ""]);
        assert.deepEqual(await ask("kubernetes.default.svc"), ["https://kubernetes.default.svc:6443", ""]);
    });

    it("has the same text after a restart of k0s, which gives the admin another certificate, and from another controller", async () => {
        const text = await find();
        const { ca, kubelet } = sim.cluster.pki;
        for (const name of ["c1", "c2"]) {
            sim.getHost(name).files.write(ADMIN_CONF, asK0sWritesIt("https://localhost:6443", ca, kubelet));
        }
        const began = sim.events.length;
        assert.equal(await find(), text);
        assert.equal(await find({ server: serverIn(text) }, false, ["c2"]), text);
        assert.deepEqual(writesSince(began), []);
    });

    it("names the first controller of the program, whichever answers", async () => {
        const blank = sim.addHost("blank", { address: "10.71.0.9" }).name;
        assert.equal(serverIn(await find({}, true, [blank, "c2"])), "https://10.71.0.9:6443");
    });

    describe("when the first controller is skipped", () => {
        before(() => void sim.addHost("unusable", { address: "10.71.0.8" }));

        async function ask(more: RawObject, through: readonly string[] = ["unusable", "c2"]) {
            const controllers = through.map((name) => ({ host: sim.getHost(name).address }));
            const inputs = parseKubeconfigInputs({
                cluster: { controllers },
                connection: sim.connectionArgs("c1"),
                ...more,
            });
            const warnings: string[] = [];
            const warn = (line: string): void => void warnings.push(line);
            const text = await fetchKubeconfig(inputs, {
                name: "test",
                onLogLine: () => undefined,
                warn,
                skipWrites: true,
            });
            return { text, server: serverIn(text), warnings };
        }

        it("keeps the server and warns", async () => {
            const { server, warnings } = await ask({});
            assert.equal(server, "https://10.71.0.8:6443");
            assert.equal(warnings.length, 1);
            assert.match(
                warnings[0] ?? "",
                /^test: .*10\.71\.0\.8.*\n.*\n.*`clusterIdentifier`.*`pulumi up` of its own.*\n.*`failover`/,
            );
        });

        it("keeps an explicit server without a warning", async () => {
            const { server, warnings } = await ask({ failover: true, server: "https://api.example.com" });
            assert.deepEqual([server, warnings], ["https://api.example.com", []]);
        });

        it("has the default text again once the first controller is usable", async () => {
            const usual = await ask({}, ["c1", "c2"]);
            assert.deepEqual(usual.warnings, []);
            assert.deepEqual(await ask({ failover: true }, ["c1", "c2"]), usual);
        });
    });

    it("has a certificate of its own for each user, set of groups and life, which is made once and only in an up", async () => {
        const alice = { user: "alice", groups: ["ops", "dev"], expiresAfter: 48 };
        const began = sim.events.length;
        assert.equal(await find(alice, true), undefined);
        assert.deepEqual(writesSince(began), []);
        const text = await find(alice);
        const certificate = certificateIn(text);
        assert.deepEqual(certificate.subject.split("\n").sort(), ["CN=alice", "O=dev", "O=ops"]);
        const life = Date.parse(certificate.validTo) - Date.parse(certificate.validFrom);
        assert.equal(life, 48 * 3_600_000);
        assert.equal(await find(alice, true), text);
        assert.equal(await find({ ...alice, groups: ["dev", "ops"] }), text);
        assert.notEqual(await find({ ...alice, groups: ["dev"] }), text);
        assert.notEqual(await find({ ...alice, expiresAfter: 24 }), text);
        assert.deepEqual(sim.cluster.store.list(RESOURCES.certificateRequests), []);
    });

    it("is the same for two who ask for the first time at once", async () => {
        const [one, other] = await Promise.all([find({ user: "bob" }), find({ user: "bob" })]);
        assert.equal(one, other);
    });
});

function serverIn(text: string | undefined): string | undefined {
    return (parse(text ?? "") as Kubeconfig).clusters[0]?.cluster.server;
}

function certificateIn(text: string | undefined): X509Certificate {
    const data = (parse(text ?? "") as Kubeconfig).users[0]?.user["client-certificate-data"] ?? "";
    return new X509Certificate(Buffer.from(data, "base64"));
}
