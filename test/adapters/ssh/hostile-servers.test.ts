import assert from "node:assert/strict";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { once } from "node:events";
import { createServer as createHttpServer } from "node:http";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";
import { install } from "@sinonjs/fake-timers";
import { after, afterEach, before, it } from "mocha";
import { type SshEndpoint, SshPool } from "../../../provider/adapters/ssh/endpoint";
import { ConnectionError } from "../../../provider/basics/errors";
import { skipWithout } from "../../world/support/prerequisites";
import { describeWithBothClients } from "../../world/support/ssh-clients";
import { FaultyProxy, SSHD_PREREQUISITES, TestSshd } from "../../world/support/sshd";
import { NEWEST_SSHD } from "../../world/support/sshd-version";
import { soon } from "../host/over-sshd";

const HOST = "127.0.0.1";

describeWithBothClients("a misbehaving SSH server @long", (client) => {
    let sshd: TestSshd;
    const pool = new SshPool();
    const ends: (() => unknown)[] = [];

    before(async function () {
        skipWithout(this, ...SSHD_PREREQUISITES);
        sshd = await TestSshd.start({ client });
    });
    afterEach(() => {
        pool.closeAll();
        for (const end of ends.splice(0)) end();
    });
    after(() => sshd.stop());

    async function started(...config: string[]): Promise<TestSshd> {
        const server = await TestSshd.start({ client, config });
        ends.push(() => server.stop());
        return server;
    }

    async function listening(server: Server): Promise<number> {
        const sockets: Socket[] = [];
        server.on("connection", (socket) => sockets.push(socket)).listen(0, HOST);
        await once(server, "listening");
        ends.push(() => {
            server.close();
            sockets.forEach((socket) => socket.destroy());
        });
        return (server.address() as AddressInfo).port;
    }

    async function link(): Promise<FaultyProxy> {
        const made = await FaultyProxy.to(sshd.port);
        ends.push(() => made.close());
        return made;
    }

    async function failure(action: Promise<unknown>): Promise<string> {
        const error = await action.catch((reason: unknown) => reason);
        assert.ok(error instanceof ConnectionError, String(error));
        return error.message;
    }

    /** Starts a command that does not end, and answers with what ends it. */
    async function running(endpoint: SshEndpoint): Promise<{ readonly broken: Promise<never> }> {
        let abort: (error: Error) => void = () => undefined;
        const broken = new Promise<never>((_, reject) => (abort = reject));
        broken.catch(() => undefined);
        const { channel } = await endpoint.exec("echo runs; sleep 600", soon(), abort);
        await once(channel, "data");
        return { broken };
    }

    async function works(endpoint: SshEndpoint): Promise<void> {
        const { channel, exit } = await endpoint.exec("true", soon(), () => undefined);
        channel.resume();
        assert.equal((await exit).code, 0);
    }

    it("is reported with its banner if it does not speak SSH", async () => {
        const port = await listening(createHttpServer());
        const dialled = pool.endpoint(HOST, sshd.connection({ port, dialErrorLimit: 0 })).hostKeyFingerprint(soon());
        assert.equal(
            await failure(dialled),
            `connecting on ${HOST}: the service on port ${port} is not an SSH server: "HTTP/1.1 400 Bad Request"\n` +
                "Check `host`, `connection.port` and `connection.proxy`.",
        );
    });

    it("is reported with the timeout to raise if it stalls after its banner", async () => {
        const port = await listening(createServer((socket) => void socket.write("SSH-2.0-Slow\r\n")));
        const login = sshd.connection({ port, dialErrorLimit: 0 });
        // A busy machine may need all of a second until it hears anything.
        for (let perDialTimeout = 1, said = ""; !said.includes("the SSH login did not complete"); perDialTimeout *= 2) {
            said = await failure(pool.endpoint(HOST, { ...login, perDialTimeout }).hostKeyFingerprint(soon()));
            assert.match(said, /connection\.perDialTimeout|no response on port/);
        }
    });

    it("leaves no socket that keeps the process alive if it stops responding", async () => {
        const sockets: Socket[] = [];
        const record = (message: unknown): void => void sockets.push((message as { socket: Socket }).socket);
        const frozen = await link();
        subscribe("net.client.socket", record);
        ends.push(() => unsubscribe("net.client.socket", record));
        await works(pool.endpoint(HOST, sshd.connection({ port: frozen.port })));
        const ours = sockets.find(({ remotePort }) => remotePort === frozen.port);
        frozen.dropResponses();
        pool.closeAll();
        assert.equal(ours?.destroyed, true);
    });

    it("is retried while other clients occupy its login slots", async () => {
        const full = await started("MaxStartups 1");
        const stranger = connect(full.port, HOST).on("error", () => undefined);
        await once(stranger, "data");
        const heard: string[] = [];
        const free = soon().withListener((what) => {
            heard.push(what);
            stranger.destroy();
        });
        await pool.endpoint(HOST, full.connection({ dialErrorLimit: -1 })).hostKeyFingerprint(free);
        assert.match(heard[0] ?? "", /is temporarily rejecting connections: "[^"]+"\n.*MaxStartups/);
    });

    it("is detected if it vanishes or its responses are dropped during a command", async () => {
        const way = await link();
        // `ssh` sends its probes in real time.
        const clock = client.openSsh ? undefined : install({ toFake: ["setInterval", "clearInterval"] });
        try {
            const endpoint = pool.endpoint(HOST, sshd.connection({ port: way.port }));
            const { broken } = await running(endpoint);
            way.dropResponses();
            clock?.tick(40_000);
            assert.equal(await failure(broken), `using the SSH connection on ${HOST}: the host stopped responding`);
            await works(endpoint);
        } finally {
            clock?.uninstall();
        }
    });

    if (client.openSsh === undefined)
        it("is reported if its bastion dies during a command, and is reached again afterwards", async () => {
            const way = await link();
            const proxy = { ...sshd.connection({ port: way.port }), host: HOST };
            const endpoint = pool.endpoint(HOST, sshd.connection({ proxy }));
            const { broken } = await running(endpoint);
            way.dropConnections();
            assert.match(
                await failure(broken),
                /^using the SSH connection on 127\.0\.0\.1: lost the connection to bastion host 127\.0\.0\.1: the connection was closed$/,
            );
            await works(endpoint);
        });

    it("is reached by an IPv6 address, also with a zone", async function () {
        skipWithout(this, "IPv6");
        const server = await started("ListenAddress ::1");
        // `openSsh` refuses a percent sign in a host name.
        for (const host of client.openSsh ? ["::1"] : ["::1", "::1%lo"])
            await works(pool.endpoint(host, server.connection()));
    });

    if (client.openSsh === undefined)
        it("that offers only ML-KEM is reached", async function () {
            skipWithout(this, "sshd with ML-KEM");
            const server = await TestSshd.start({
                client,
                config: ["KexAlgorithms mlkem768x25519-sha256"],
                program: NEWEST_SSHD,
            });
            ends.push(() => server.stop());
            await works(pool.endpoint(HOST, server.connection()));
        });

    it("is reported while it penalises failed logins, and is reached afterwards", async function () {
        skipWithout(this, "PerSourcePenalties");
        const config = ["PerSourcePenalties authfail:2s min:1s"];
        const strict = await TestSshd.start({ client, config, program: NEWEST_SSHD });
        ends.push(() => strict.stop());
        const wrong = strict.connection({ privateKey: sshd.key() });
        assert.match(
            await failure(pool.endpoint(HOST, wrong).hostKeyFingerprint(soon())),
            /authentication failed for user root/,
        );
        const heard: string[] = [];
        const patient = soon().withListener((what) => heard.push(what));
        // The server comes to it a moment after the failed login.
        while (heard.length === 0) {
            pool.closeAll();
            await pool.endpoint(HOST, strict.connection({ dialErrorLimit: -1 })).hostKeyFingerprint(patient);
        }
        assert.match(heard[0] ?? "", /is temporarily rejecting connections: "[^"]+"\n.*PerSourcePenalties/);
    });

    it("is searched only once for the key type of a fingerprint, because it counts unauthenticated connections", async () => {
        const way = await link();
        const login = sshd.connection({ port: way.port, hostKey: sshd.hostKeyFingerprint("ecdsa") });
        const dial = async (): Promise<number> => {
            pool.closeAll();
            const before = way.totalConnections;
            await pool.endpoint(HOST, login).hostKeyFingerprint(soon());
            return way.totalConnections - before;
        };
        assert.deepEqual([await dial(), await dial()], [2, 1]);
    });

    const POLICIES: readonly [string, readonly string[], RegExp?][] = [
        [
            "those of FIPS",
            [
                "KexAlgorithms ecdh-sha2-nistp256,ecdh-sha2-nistp384,diffie-hellman-group14-sha256",
                "Ciphers aes256-gcm@openssh.com,aes256-ctr",
                "MACs hmac-sha2-256",
                "HostKeyAlgorithms ecdsa-sha2-nistp256,rsa-sha2-256",
            ],
        ],
        [
            "modern ones",
            [
                "KexAlgorithms curve25519-sha256",
                "Ciphers chacha20-poly1305@openssh.com",
                "HostKeyAlgorithms ssh-ed25519",
                "PubkeyAcceptedAlgorithms ssh-ed25519",
            ],
        ],
        [
            "ones of the years after quantum computers",
            ["KexAlgorithms sntrup761x25519-sha512@openssh.com"],
            /no matching key exchange: the host offers sntrup761\S+;?\s+pulumi-mke supports .*curve25519/,
        ],
        [
            "ones of the last century",
            ["Ciphers aes128-cbc,3des-cbc"],
            /no matching cipher: the host offers aes128-cbc, 3des-cbc;?\s+pulumi-mke supports aes128-gcm/,
        ],
    ];
    if (client.openSsh === undefined)
        it("is reached with few algorithms, or reported with both sides' offers @long", async () => {
            for (const [what, config, says] of POLICIES) {
                const server = await started(...config);
                const endpoint = pool.endpoint(HOST, server.connection());
                if (says === undefined) await works(endpoint);
                else assert.match(await failure(works(endpoint)), says, what);
            }
        });
});
