import assert from "node:assert/strict";
import type { IncomingMessage, ServerResponse } from "node:http";
import { gzipSync } from "node:zlib";
import { createServer as createTcpServer, type AddressInfo, type Server } from "node:net";
import { createServer, type Server as HttpsServer } from "node:https";
import type { TLSSocket } from "node:tls";
import { after, afterEach, before, describe, it } from "mocha";
import { openKube } from "../../../provider/adapters/kube/client";
import type { KubeCredentials } from "../../../provider/adapters/kube/credentials";
import { getSecureContext } from "../../../provider/adapters/kube/tls-context";
import { ApiError, ConnectionError, isFailure, MAY_PASS, type MkeError } from "../../../provider/basics/errors";
import type { Kube } from "../../../provider/adapters/kube";
import { loopbackHost } from "../../world/support/loopback-host";
import { type KeyPair, TestCa } from "../../world/support/pki";
import { freePort } from "../../world/support/server-process";

describe("the connection to an API server", () => {
    let ca: TestCa;
    let serving: KeyPair;
    let credentials: KubeCredentials;
    let server: HttpsServer;
    let silent: Server;
    /** Whose connections the server accepted. */
    let clientNames: string[] = [];
    /** `Date` of its answers; undefined: none. */
    let date: string | undefined;
    /** Bytes of a packed answer that it sends. */
    let packed: number | undefined;
    /** So many questions are not answered: their connections end. */
    let ending = 0;
    /** Happens instead of the next answer. */
    let unanswered: (() => void) | undefined;
    const opened: Kube[] = [];

    before(async () => {
        ca = await TestCa.create();
        credentials = { ca: ca.cert, ...(await ca.issue("CN=kubernetes-admin")) };
        serving = await ca.issue("CN=kubernetes", ["localhost"]);
        server = createServer({ ...serving, ca: ca.cert, requestCert: true, rejectUnauthorized: true });
        // No connection is closed, and made again, because this machine is slow.
        server.keepAliveTimeout = 0;
        server.on("secureConnection", (socket) => clientNames.push(String(socket.getPeerCertificate().subject.CN)));
        server.on("request", (request, response) => {
            if (unanswered !== undefined) return unanswered();
            if (ending > 0) return void ((ending -= 1), request.socket.destroy());
            if (date === undefined) response.sendDate = false;
            else response.setHeader("date", date);
            response.setHeader("content-type", "application/json");
            if (packed !== undefined) return answerPacked(request, response);
            response.end(JSON.stringify({ metadata: { uid: "the uid" } }));
        });
        silent = createTcpServer();
        for (const one of [server, silent]) await new Promise<void>((done) => one.listen(0, "127.0.0.1", done));
    });
    afterEach(() => {
        for (const kube of opened.splice(0)) kube.close();
        clientNames = [];
        date = undefined;
        packed = undefined;
        ending = 0;
        unanswered = undefined;
    });
    after(() => {
        server.closeAllConnections();
        server.close();
        silent.close();
    });

    const answerPacked = (request: IncomingMessage, response: ServerResponse): void => {
        assert.equal(request.headers["accept-encoding"], "gzip");
        response.setHeader("content-encoding", "gzip");
        response.end(gzipSync(JSON.stringify({ metadata: { uid: "the uid" } })).subarray(0, packed));
    };
    const portOf = (one: Server | HttpsServer): number => (one.address() as AddressInfo).port;
    const open = (port: number, given = credentials, timeout = 60_000): Kube => {
        const kube = openKube(loopbackHost({ address: "c1" }), given, { server: { host: "127.0.0.1", port }, timeout });
        opened.push(kube);
        return kube;
    };

    it("takes packed answers, and none that was cut short", async () => {
        packed = 10_000;
        assert.equal(await open(portOf(server)).clusterId(), "the uid");
        packed = 20;
        await assert.rejects(open(portOf(server)).clusterId(), (error: MkeError) => error instanceof ConnectionError);
    });

    it("presents the admin's certificate and checks the server's against the CA and the name localhost", async () => {
        assert.equal(await open(portOf(server)).clusterId(), "the uid");
        assert.deepEqual(clientNames, ["kubernetes-admin"]);
    });

    it("tells the server's time, which is not this machine's, and none where no answer named it", async () => {
        const kube = open(portOf(server));
        assert.throws(() => kube.now(), ApiError);
        await kube.clusterId();
        assert.throws(() => kube.now(), /sent no `Date` header/);
        const named = Date.parse("2031-02-03T04:05:06Z");
        date = new Date(named).toUTCString();
        const asked = performance.now();
        await kube.clusterId();
        const now = kube.now();
        assert.ok(now >= named && now <= named + performance.now() - asked, new Date(now).toISOString());
        const before = performance.now();
        while (performance.now() === before);
        assert.ok(kube.now() > now, "time goes on between two answers");
        date = new Date(named + 3_600_000).toUTCString();
        await kube.clusterId();
        assert.ok(kube.now() >= named + 3_600_000, "the last answer counts");
        date = undefined;
        await kube.clusterId();
        assert.ok(kube.now() >= named + 3_600_000, "an answer that names no time is no reason to forget one");
    });

    it("refuses a server of another CA and sends it nothing", async () => {
        const other = await TestCa.create();
        await assert.rejects(open(portOf(server), { ...credentials, ca: other.cert }).clusterId(), ConnectionError);
        assert.deepEqual(clientNames, []);
    });

    it("says that a clock may be wrong where the dates of the server's certificate are", async () => {
        const notBefore = new Date(Date.now() + 3_600_000);
        server.setSecureContext({ ...(await ca.issue("CN=kubernetes", ["localhost"], { notBefore })), ca: ca.cert });
        try {
            await assert.rejects(
                open(portOf(server)).clusterId(),
                /not yet valid.*\nCompare the clock of this machine/,
            );
        } finally {
            server.setSecureContext({ ...serving, ca: ca.cert });
        }
    });

    it("takes a refused connection for a passing failure and says where", async () => {
        const closed = await freePort();
        await assert.rejects(open(closed).clusterId(), (error: MkeError) => {
            assert.ok(isFailure(error, MAY_PASS));
            assert.match(error.message, new RegExp(`on c1: GET /api/v1/namespaces/kube-system at 127.0.0.1:${closed}`));
            return true;
        });
    });

    it("gives up on a server that says nothing", async () => {
        await assert.rejects(open(portOf(silent), credentials, 50).clusterId(), /no response within 0.05 s/);
    });

    it("waits longer for a write that an admission webhook may delay, but not for a Lease", async () => {
        const kube = open(portOf(silent), credentials, 50);
        await assert.rejects(kube.deletePod({ namespace: "shop", name: "web", uid: "1" }, 0), /within 0.2 s/);
        await assert.rejects(kube.deleteLease("kube-system", "lock"), /within 0.05 s/);
    });

    it("hands through why the host could not connect", async () => {
        const reason = new ConnectionError({ stage: "connecting", what: "the SSH connection broke" });
        const host = loopbackHost({
            route: () => {
                throw reason;
            },
        });
        const kube = openKube(host, credentials, { server: { host: "127.0.0.1", port: 1 } });
        opened.push(kube);
        await assert.rejects(kube.clusterId(), (error) => error === reason);
    });

    it("asks once more where a connection that it kept has ended, unless that would change something twice", async () => {
        const kube = open(portOf(server));
        await kube.clusterId();
        ending = 1;
        assert.equal(await kube.clusterId(), "the uid");
        ending = 1;
        await assert.rejects(kube.annotateCluster({ a: "b" }), ConnectionError);
        ending = Infinity;
        await assert.rejects(kube.clusterId(), ConnectionError);
    });

    it("asks no more through a host that is lost, or once it is closed", async () => {
        const host = { ...loopbackHost({}), isDisconnected: false };
        const ask = async (end: (kube: Kube) => void): Promise<void> => {
            const kube = openKube(host, credentials, { server: { host: "127.0.0.1", port: portOf(server) } });
            opened.push(kube);
            await kube.clusterId();
            unanswered = () => {
                unanswered = undefined;
                end(kube);
            };
            await assert.rejects(kube.clusterId(), ConnectionError);
        };
        await ask((kube) => kube.close());
        await ask(() => {
            host.isDisconnected = true;
            server.closeAllConnections();
        });
        assert.equal(clientNames.length, 2);
    });

    it("has one TLS context for each set of credentials", async () => {
        const other = await TestCa.create();
        assert.equal(getSecureContext({ ...credentials }), getSecureContext(credentials));
        assert.notEqual(getSecureContext({ ...credentials, ca: other.cert }), getSecureContext(credentials));
    });

    it("shows certificates with its first connection alone", async () => {
        let reused = 0;
        const count = (socket: TLSSocket): void => void (reused += socket.isSessionReused() ? 1 : 0);
        server.on("secureConnection", count);
        const kube = open(portOf(server));
        await kube.clusterId();
        await Promise.all([kube.clusterId(), kube.clusterId(), kube.clusterId()]);
        server.off("secureConnection", count);
        assert.deepEqual([clientNames.length, reused], [3, 2]);
    });

    it("answers many questions at once over few connections", async () => {
        const kube = open(portOf(server));
        await Promise.all(Array.from({ length: 64 }, () => kube.clusterId()));
        assert.ok(clientNames.length >= 1 && clientNames.length <= 16, `${clientNames.length} connections`);
    });
});
