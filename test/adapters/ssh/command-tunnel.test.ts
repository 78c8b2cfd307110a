import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { type Duplex, PassThrough } from "node:stream";
import { buffer, text } from "node:stream/consumers";
import { after, afterEach, before, describe, it } from "mocha";
import type { HostView } from "../../../provider/adapters/host";
import { servesTls } from "../../../provider/adapters/host/serves-tls";
import { SshPool } from "../../../provider/adapters/ssh/endpoint";
import { createHostPool } from "../../../provider/adapters/ssh/pool";
import { networkFailureOf, RELAY_NAME } from "../../../provider/adapters/ssh/relay-command";
import { Deadline, type PollResult, waitFor } from "../../../provider/basics/deadline";
import { comesFrom, isFailure } from "../../../provider/basics/errors";
import type { BorrowingConnection } from "../../../provider/model/options/borrowed-access";
import { skipWithout } from "../../world/support/prerequisites";
import { freePort, listenOnLoopback } from "../../world/support/server-process";
import { isolatedOpenSsh } from "../../world/support/ssh-clients";
import { FaultyProxy, SSHD_PREREQUISITES, TestSshd, TestUser, USER_PREREQUISITES } from "../../world/support/sshd";
import { soon } from "../host/over-sshd";

const HOST = "127.0.0.1";
const BAN = "DisableForwarding yes";

/** Listens, and never accepts. Once its backlog is full, the kernel drops further attempts, as a firewall does. */
const BLACK_HOLE = `const server = require("node:net").createServer().listen({ host: "${HOST}", port: 0, backlog: 1 }, () => {
    require("node:fs").writeSync(1, String(server.address().port));
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 120000);
});`;

const CLIENTS: Readonly<Record<string, Partial<BorrowingConnection>>> = {
    "the built-in client": {},
    "the local ssh @long": { openSsh: isolatedOpenSsh() },
};

for (const [clientName, client] of Object.entries(CLIENTS))
    describe(`connection.tunnel with a real sshd and ${clientName}`, () => {
        let sshd: TestSshd;
        const pool = createHostPool();
        const cleanups: (() => unknown)[] = [];

        before(async function () {
            skipWithout(this, ...SSHD_PREREQUISITES, ...USER_PREREQUISITES, "bash");
            sshd = await TestSshd.start({ config: [BAN] });
        });
        afterEach(() => {
            pool.closeAll();
            for (const cleanup of cleanups.splice(0).reverse()) cleanup();
        });
        after(() => sshd.stop());

        function open(overrides: Partial<BorrowingConnection> = {}, server = sshd): HostView {
            return pool.openHost(HOST, server.connection({ ...client, tunnel: "command", ...overrides }));
        }

        async function startSshd(...config: string[]): Promise<TestSshd> {
            const server = await TestSshd.start({ config });
            cleanups.push(() => server.stop());
            return server;
        }

        async function startProxy(server = sshd): Promise<FaultyProxy> {
            const proxy = await FaultyProxy.to(server.port);
            cleanups.push(() => proxy.close());
            return proxy;
        }

        function addUser(shell: string, profile: Record<string, string> = {}): string {
            const user = new TestUser(`mke-tunnel-${process.pid}`, { shell, sudo: "none", profile });
            cleanups.push(() => user.remove());
            return user.name;
        }

        function listen(serve = (socket: Socket): unknown => socket.pipe(socket)): Promise<number> {
            const server = createServer({ allowHalfOpen: true }, (socket) => {
                cleanups.push(() => socket.destroy());
                serve(socket.on("error", () => undefined));
            });
            cleanups.push(() => server.close());
            return listenOnLoopback(server);
        }

        async function listenAsBlackHole(): Promise<number> {
            const child = spawn(process.execPath, ["-e", BLACK_HOLE]);
            cleanups.push(() => child.kill("SIGKILL"));
            const port = Number(await once(child.stdout, "data"));
            for (const socket of [connect(port, HOST), connect(port, HOST)]) {
                cleanups.push(() => socket.destroy());
                await once(
                    socket.on("error", () => undefined),
                    "connect",
                );
            }
            return port;
        }

        it("carries binary data in both directions where port forwarding is forbidden", async () => {
            const port = await listen();
            await assert.rejects(
                pool.openHost(HOST, sshd.connection(client)).connect(HOST, port, soon()),
                (error) => isFailure(error, "no-forwarding") && error.message.includes('tunnel: "command"'),
            );
            await assertEchoes(await open().connect("localhost", port, soon()), 3_000_000);
        });

        it("delivers the data of a server that speaks first and closes", async () => {
            const port = await listen((socket) => socket.end("hello\n"));
            const stream = await open().connect(HOST, port, soon());
            const closed = once(stream, "close");
            assert.equal(await text(stream.pipe(new PassThrough())), "hello\n");
            await closed;
        });

        it("tells an open port from a refused and a blocked one, and leaves no process behind", async () => {
            const host = open({ user: addUser("/bin/sh") });
            const [listening, closed, blocked] = [
                await listen(() => undefined),
                await freePort(),
                await listenAsBlackHole(),
            ];
            const states = await Promise.all([
                host.probePort(HOST, listening, soon()),
                host.probePort(HOST, closed, soon()),
                host.probePort(HOST, blocked, Deadline.after(2000)),
            ]);
            assert.deepEqual(states, ["open", "refused", "blocked"]);
            await assert.rejects(host.connect(HOST, closed, soon()), { kind: "port-closed" });
            await waitUntilRelaysEnd();
        });

        it("fails its connections as dropped when the login is lost, leaves no process behind, and logs in again", async () => {
            const proxy = await startProxy();
            const host = open({ user: addUser("/bin/sh"), port: proxy.port });
            const [port, blackHole] = [await listen(() => undefined), await listenAsBlackHole()];
            const stream = await host.connect(HOST, port, soon());
            const probe = assert.rejects(host.probePort(HOST, blackHole, soon()), (error) =>
                comesFrom(error, "tunnel"),
            );
            await waitUntil(() => listRelayProcesses().some((line) => line.endsWith(` ${blackHole}`)));
            const failure = once(stream.resume(), "error");
            proxy.dropConnections();
            assert.ok((await failure).every((error) => isFailure(error, "dropped")));
            await probe;
            await waitUntilRelaysEnd();
            await assertEchoes(await host.connect(HOST, await listen(), soon()));
        });

        for (const [maxSessions, logins] of [
            [1, 10],
            [4, 4],
            [10, 3],
        ] as const)
            it(`runs scripts and nine connections at once with MaxSessions ${maxSessions}`, async () => {
                const server = await startSshd(BAN, `MaxSessions ${maxSessions}`);
                const proxy = await startProxy(server);
                const host = open({ port: proxy.port }, server);
                cleanups.push(host.keepOpen());
                const port = await listen();
                const streams = await Promise.all(Array.from({ length: 9 }, () => host.connect(HOST, port, soon())));
                assert.deepEqual([...(await host.resolve(["localhost"], soon())).keys()], ["localhost"]);
                assert.equal(proxy.openConnections, logins);
                await Promise.all(streams.map((stream) => assertEchoes(stream)));
            });

        it("connects while a command occupies the only session", async () => {
            const server = await startSshd(BAN, "MaxSessions 1");
            const sshPool = new SshPool();
            cleanups.push(() => sshPool.closeAll());
            const endpoint = sshPool.endpoint(HOST, server.connection({ ...client, tunnel: "command" }));
            const { channel, exit } = await endpoint.exec("cat", soon(), () => undefined);
            await assertEchoes(await endpoint.forward(HOST, await listen(), soon()));
            channel.resume().end();
            assert.equal((await exit).code, 0);
        });

        for (const [shell, startupFile] of [
            ["bash", ".bashrc"],
            ["tcsh", ".cshrc"],
            ["fish", ".config/fish/config.fish"],
        ] as const)
            it(`works without sudo for a user whose ${shell} prints a banner`, async function () {
                skipWithout(this, shell);
                const banner = "echo connect: Connection refused; printf 'no newline'";
                const host = open({ user: addUser(`/usr/bin/${shell}`, { [startupFile]: banner }) });
                await assertEchoes(await host.connect(HOST, await listen(), soon()));
                assert.equal(await host.probePort(HOST, await freePort(), soon()), "refused");
            });

        it("does not take a slow login shell for a blocked port, or for the absence of TLS", async () => {
            const host = open({ user: addUser("/bin/bash", { ".bashrc": "sleep 2" }) });
            const port = await listen();
            await host.hostKeyFingerprint(soon());
            assert.equal(await host.probePort(HOST, port, Deadline.after(1500)), "open");
            await assert.rejects(servesTls(host, { host: HOST, port }, Deadline.after(500)), (error) =>
                comesFrom(error, "tunnel"),
            );
            await waitUntilRelaysEnd();
        });

        it("reports a host without bash, rather than the state of a port", async () => {
            const host = open({ user: addUser("/bin/bash", { ".bashrc": 'env() { PATH=/none /usr/bin/env "$@"; }' }) });
            const message = /does not work on this host \(exit 127\)[^]*bash.*No such file[^]*supports \/dev\/tcp/;
            await assert.rejects(host.probePort(HOST, await listen(), soon()), { message, kind: "no-forwarding" });
        });

        it("refuses an address that contains shell syntax", async () => {
            await assert.rejects(open().connect("a'; echo '", 1, soon()), /is not an IP address or a host name/);
        });

        it("opens no further login to a machine with another host key", async () => {
            const proxy = await startProxy();
            const host = open({ port: proxy.port });
            cleanups.push(host.keepOpen());
            await host.hostKeyFingerprint(soon());
            proxy.redirectTo((await startSshd(BAN)).port);
            await assert.rejects(host.probePort(HOST, await listen(), soon()), /a different machine responded/);
        });

        it("borrows the tunnel only from a host that forbids forwarding", async () => {
            const port = await listen();
            const borrowing = { ...client, user: addUser("/bin/sh"), mayBorrowTunnel: true };
            const forwarded = await pool
                .openHost(HOST, (await startSshd()).connection(borrowing))
                .connect(HOST, port, soon());
            assert.deepEqual(listRelayProcesses(), []);
            await assertEchoes(forwarded);
            await assertEchoes(await pool.openHost(HOST, sshd.connection(borrowing)).connect(HOST, port, soon()));
        });
    });

describe("connection.tunnel behind a bastion", () => {
    it("needs port forwarding on the bastion, and does not advise the tunnel for it", async function () {
        skipWithout(this, ...SSHD_PREREQUISITES, "bash");
        const [hardened, bastion] = [await TestSshd.start({ config: [BAN] }), await TestSshd.start()];
        const pool = createHostPool();
        const probeVia = (jump: TestSshd): Promise<string> =>
            pool
                .openHost(HOST, hardened.connection({ tunnel: "command", proxy: { host: HOST, ...jump.connection() } }))
                .probePort(HOST, bastion.port, soon());
        try {
            assert.equal(await probeVia(bastion), "open");
            await assert.rejects(probeVia(hardened), ({ message }: Error) => {
                assert.match(message, /forbids port forwarding[^]*DisableForwarding no/);
                assert.doesNotMatch(message, /Set `connection.tunnel/);
                return true;
            });
        } finally {
            pool.closeAll();
            hardened.stop();
            bastion.stop();
        }
    });
});

describe("the errors of a tunnel's shell", () => {
    it("count as the network's response only if the shell has reached the network", () => {
        const reasonOf = (errors: string): string | undefined => networkFailureOf(`${RELAY_NAME}: ${errors}\n`, "api");
        assert.equal(reasonOf("connect: No route to host"), "No route to host");
        assert.equal(reasonOf("line 1: api: Name or service not known"), "Name or service not known");
        assert.equal(reasonOf("line 1: /dev/tcp/api/6443: No such file or directory"), undefined);
        assert.equal(reasonOf("socket: Too many open files"), undefined);
    });
});

async function assertEchoes(stream: Duplex, size = 1000): Promise<void> {
    const sent = randomBytes(size);
    const received = new PassThrough();
    let length = 0;
    stream.on("data", (chunk: Buffer) => {
        received.write(chunk);
        if ((length += chunk.length) >= size) received.end();
    });
    stream.write(sent);
    assert.ok((await buffer(received)).equals(sent));
    stream.destroy();
}

/** The command lines of the test user's processes, except for sshd's own. */
function listRelayProcesses(): string[] {
    const { stdout } = spawnSync("ps", ["-ww", "-u", `mke-tunnel-${process.pid}`, "-o", "stat=,args="], {
        encoding: "utf8",
    });
    return stdout.split("\n").filter((line) => line !== "" && !/^Z|sshd/.test(line));
}

function waitUntilRelaysEnd(): Promise<void> {
    return waitUntil(() => listRelayProcesses().length === 0);
}

async function waitUntil(isDone: () => boolean): Promise<void> {
    const poll = (): Promise<PollResult<true>> =>
        Promise.resolve(isDone() ? { done: true } : { pendingReason: listRelayProcesses().join("\n") });
    await waitFor({ stage: "listing the relays", deadline: Deadline.after(120_000), interval: 50, poll });
}
