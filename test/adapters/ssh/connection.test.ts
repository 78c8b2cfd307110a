import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import dns from "node:dns";
import { buffer } from "node:stream/consumers";
import { install } from "@sinonjs/fake-timers";
import { after, before, it } from "mocha";
import { type SshEndpoint, SshPool } from "../../../provider/adapters/ssh/endpoint";
import { Deadline } from "../../../provider/basics/deadline";
import {
    ConnectionError,
    InputError,
    isFailure,
    type MkeError,
    OtherMachineError,
    TimeoutError,
} from "../../../provider/basics/errors";
import { newSshKey } from "../../world/support/ssh-key";
import { TestAgent, withEnvironment } from "../../world/support/ssh-agent";
import { freePort } from "../../world/support/server-process";
import { skipWithout } from "../../world/support/prerequisites";
import { describeWithBothClients, isolatedOpenSsh } from "../../world/support/ssh-clients";
import { FaultyProxy, SSHD_PREREQUISITES, TestSshd } from "../../world/support/sshd";
import { soon } from "../host/over-sshd";

const HOST = "127.0.0.1";

function escaped(text: string): string {
    return text.replace(/[+/.]/g, "\\$&");
}

describeWithBothClients("SSH connections to a real sshd", (client) => {
    let sshd: TestSshd;
    let stop = (): void => undefined;
    const pool = new SshPool();

    before(async function () {
        skipWithout(this, ...SSHD_PREREQUISITES);
        sshd = await TestSshd.start({ client });
        stop = () => sshd.stop();
    });

    after(() => {
        pool.closeAll();
        stop();
    });

    /** A pool of its own, so that a test's connections are new ones. */
    async function fingerprint(changes: Parameters<TestSshd["connection"]>[0]): Promise<string> {
        const own = new SshPool();
        try {
            return await own.endpoint(HOST, sshd.connection(changes)).hostKeyFingerprint(soon());
        } finally {
            own.closeAll();
        }
    }

    it("accept a host key given as a public key of any type the host has", async () => {
        for (const type of ["ed25519", "rsa", "ecdsa"] as const) {
            assert.equal(await fingerprint({ hostKey: sshd.hostKey(type) }), sshd.hostKeyFingerprint(type));
        }
    });

    it("accept a host key given as the fingerprint of any type the host has", async () => {
        for (const type of ["ed25519", "rsa", "ecdsa"] as const) {
            const hostKey = sshd.hostKeyFingerprint(type);
            assert.equal(await fingerprint({ hostKey }), hostKey);
        }
    });

    it("refuse another host key, by text and by fingerprint, without retrying", async () => {
        const other = await TestSshd.start({ client });
        try {
            for (const hostKey of [other.hostKey("ed25519"), other.hostKeyFingerprint("rsa")]) {
                await assert.rejects(fingerprint({ hostKey, dialErrorLimit: -1 }), (error: Error) => {
                    assert.ok(isFailure(error, "host-key"));
                    assert.equal(error.kind, "host-key");
                    assert.match(error.message, /host key mismatch/);
                    return true;
                });
            }
        } finally {
            other.stop();
        }
    });

    it("reject a host key that differs from the pinned one, until the pin is dropped", async () => {
        const other = await TestSshd.start({ client });
        try {
            const endpoint = pool.endpoint(HOST, sshd.connection(), other.hostKeyFingerprint("ed25519"));
            await assert.rejects(endpoint.hostKeyFingerprint(soon()), (error: Error) => {
                assert.ok(isFailure(error, "host-key"));
                assert.match(error.message, /the pinned key is .*SHA256:\S+,\s+the host presented ssh-ed25519 SHA256:/);
                return true;
            });
            endpoint.clearPinnedFingerprint();
            assert.equal(await endpoint.hostKeyFingerprint(soon()), sshd.hostKeyFingerprint("ed25519"));
        } finally {
            other.stop();
        }
        const known = pool.endpoint(HOST, sshd.connection(), sshd.hostKeyFingerprint("ecdsa"));
        assert.equal(await known.hostKeyFingerprint(soon()), sshd.hostKeyFingerprint("ecdsa"));
    });

    it("reject a malformed hostKey", async () => {
        await assert.rejects(fingerprint({ hostKey: "ssh-ed25519 nonsense" }), InputError);
        await assert.rejects(fingerprint({ hostKey: "SHA256:short" }), InputError);
    });

    it("read an encrypted key, and say so when the passphrase is wrong", async () => {
        const privateKey = sshd.key("locked");
        assert.match(await fingerprint({ privateKey, privateKeyPassword: "open sesame" }), /^SHA256:/);
        await assert.rejects(fingerprint({ privateKey, privateKeyPassword: "wrong" }), (error: Error) => {
            assert.ok(error instanceof InputError);
            assert.ok(!error.message.includes("BEGIN"));
            return true;
        });
    });

    it("fall back to the environment's key or agent if the given key is rejected", async () => {
        const old = newSshKey();
        const withAgent =
            client.openSsh === undefined ? {} : { openSsh: isolatedOpenSsh({ IdentityAgent: "SSH_AUTH_SOCK" }) };
        const agent = await TestAgent.start(newSshKey(), sshd.key());
        try {
            await assert.rejects(fingerprint({ privateKey: old }), /authentication failed for user root/);
            for (const environment of [
                { SSH_AUTH_SOCK: agent.socket },
                { PULUMI_MKE_PRIVATE_KEY: sshd.key(), SSH_AUTH_SOCK: "" },
                {
                    PULUMI_MKE_PRIVATE_KEY: sshd.key("locked"),
                    PULUMI_MKE_PRIVATE_KEY_PASSWORD: "open sesame",
                    SSH_AUTH_SOCK: "/nowhere",
                },
            ]) {
                const found = await withEnvironment(environment, () => fingerprint({ privateKey: old, ...withAgent }));
                assert.match(found, /^SHA256:/);
            }
        } finally {
            agent.stop();
        }
    });

    it("report a rejected login even if the server disconnects before all agent keys were tried", async () => {
        const agent = await TestAgent.start(...Array.from({ length: 7 }, () => newSshKey()));
        try {
            const refused = fingerprint({ privateKey: newSshKey(), agentSocketPath: agent.socket });
            await assert.rejects(refused, (error: Error) => {
                assert.ok(error instanceof ConnectionError);
                assert.equal(error.kind, "no-access");
                assert.match(
                    error.message,
                    /authentication failed for user root \(tried: private key, (SSH agent|the identities of `ssh`)\)/,
                );
                return true;
            });
        } finally {
            agent.stop();
        }
    });

    it("are not tried again when the login is refused", async () => {
        const { privateKey: _, ...withoutKey } = sshd.connection();
        const own = new SshPool();
        const login = { ...withoutKey, user: "no-such-user", password: "secret-word", dialErrorLimit: -1 };
        await assert.rejects(own.endpoint(HOST, login).hostKeyFingerprint(soon()), (error: Error) => {
            assert.ok(error instanceof ConnectionError);
            assert.equal(error.kind, "no-access");
            assert.match(
                error.message,
                /authentication failed for user no-such-user \(tried: (password|the identities)/,
            );
            assert.ok(!error.message.includes("secret-word"));
            return true;
        });
        own.closeAll();
    });

    it("say that a connection is refused, after as many attempts as dialErrorLimit allows", async () => {
        const port = await freePort();
        await assert.rejects(fingerprint({ port, dialErrorLimit: 1 }), (error: Error) => {
            assert.ok(error instanceof ConnectionError);
            assert.match(error.message, new RegExp(`connection refused on port ${port} \\(after 2 attempts\\)`));
            return true;
        });
    });

    it("report a host that does not respond within perDialTimeout", async () => {
        const { createServer } = await import("node:net");
        const silent = createServer(() => undefined).listen(0, HOST);
        await new Promise((resolve) => silent.once("listening", resolve));
        const port = (silent.address() as { port: number }).port;
        const sockets: { destroy(): void }[] = [];
        silent.on("connection", (socket) => sockets.push(socket));
        await assert.rejects(
            fingerprint({ port, perDialTimeout: 1, dialErrorLimit: 0 }),
            /no response on port \d+ within 1 s/,
        );
        sockets.forEach((socket) => socket.destroy());
        silent.close();
    });

    it("are retried until the host responds, within the limit", async () => {
        const port = await freePort();
        const own = new SshPool();
        // With a password, the rejected login is not retried.
        const login = sshd.connection({ port, dialErrorLimit: -1, password: "wrong" });
        const connecting = own.endpoint(HOST, login).hostKeyFingerprint(soon());
        // The late server has its own authorized keys: being refused by it proves that it was reached.
        const refused = assert.rejects(connecting, /authentication failed for user root/);
        const late = await TestSshd.start({ client, config: [`Port ${port}`, "ListenAddress 127.0.0.1"] });
        try {
            await refused;
        } finally {
            own.closeAll();
            late.stop();
        }
    });

    if (client.openSsh === undefined)
        it("go through a bastion, each with its own host key", async () => {
            const bastion = await TestSshd.start({ client });
            try {
                const proxy = { ...bastion.connection({ hostKey: bastion.hostKey("ed25519") }), host: HOST };
                assert.equal(
                    await fingerprint({ proxy, hostKey: sshd.hostKey("ed25519") }),
                    sshd.hostKeyFingerprint("ed25519"),
                );
                const wrong = { proxy, hostKey: bastion.hostKey("ed25519") };
                await assert.rejects(fingerprint(wrong), { kind: "host-key" });
                const wrongProxy = { ...proxy, hostKey: sshd.hostKey("ed25519") };
                await assert.rejects(fingerprint({ proxy: wrongProxy }), { kind: "host-key" });
            } finally {
                bastion.stop();
            }
        });

    it("are shared by all who use the same host and login", async () => {
        const link = await FaultyProxy.to(sshd.port);
        const endpoint = pool.endpoint(HOST, sshd.connection({ port: link.port }));
        await Promise.all(Array.from({ length: 20 }, () => endpoint.hostKeyFingerprint(soon())));
        await pool.endpoint(HOST, sshd.connection({ port: link.port })).hostKeyFingerprint(soon());
        assert.equal(link.openConnections, 1);
        endpoint.close();
        link.close();
    });

    it("are shared between callers with and without a pinned key, unless the machine differs", async () => {
        const [right, wrong] = [sshd.hostKeyFingerprint("ed25519"), `SHA256:${"A".repeat(43)}`];
        for (const order of [
            [undefined, right],
            [right, undefined],
            [wrong, undefined],
        ]) {
            const link = await FaultyProxy.to(sshd.port);
            const endpoints = order.map((known) => pool.endpoint(HOST, sshd.connection({ port: link.port }), known));
            const found = await Promise.allSettled(endpoints.map((one) => one.hostKeyFingerprint(soon())));
            const told = found.map((one) => (one.status === "fulfilled" ? one.value : (one.reason as MkeError).kind));
            assert.deepEqual(told, [order[0] === wrong ? "host-key" : right, right]);
            assert.equal(link.openConnections, 1, order.join());
            for (const endpoint of endpoints) endpoint.close();
            link.close();
        }
    });

    it("stay open while a caller keeps them, and close soon afterwards", async () => {
        const clock = install({ toFake: ["setTimeout", "clearTimeout"], shouldAdvanceTime: true });
        try {
            const endpoint = pool.endpoint(HOST, sshd.connection());
            const [release, other] = [endpoint.keepOpen(), endpoint.keepOpen()];
            await endpoint.hostKeyFingerprint(soon());
            clock.tick(60_000);
            release();
            release();
            clock.tick(60_000);
            assert.equal(endpoint.isLost, false);
            other();
            clock.tick(60_000);
            assert.equal(endpoint.isLost, true);
        } finally {
            clock.uninstall();
        }
    });

    it("stay pinned to the first machine across reconnects", async () => {
        const other = await TestSshd.start({ client });
        const link = await FaultyProxy.to(sshd.port);
        try {
            const login = sshd.connection({ port: link.port, dialErrorLimit: -1 });
            const endpoint = pool.endpoint(HOST, login);
            await endpoint.hostKeyFingerprint(soon());
            endpoint.close();
            link.redirectTo(other.port);
            await assert.rejects(endpoint.hostKeyFingerprint(soon()), (error: Error) => {
                assert.ok(error instanceof OtherMachineError);
                assert.match(
                    error.message,
                    /a different machine responded\n {2}when this operation began, the host key was ssh-ed25519 \S+\n {2}now it is ssh-/,
                );
                assert.match(error.message, new RegExp(escaped(sshd.hostKeyFingerprint("ed25519"))));
                return true;
            });
            link.redirectTo(sshd.port);
            assert.equal(await endpoint.hostKeyFingerprint(soon()), sshd.hostKeyFingerprint("ed25519"));
        } finally {
            link.close();
            other.stop();
        }
    });

    it("stay pinned to the first address that a name resolved to", async () => {
        const real = dns.lookup;
        let address = HOST;
        const several = (_name: string, _options: object, done: (error: null, found: object[]) => void): void =>
            process.nextTick(done, null, [{ address, family: 4 }]);
        Object.assign(dns, { lookup: several });
        const { endpoint, fresh } = { endpoint: newEndpoint(), fresh: newEndpoint() };
        try {
            await endpoint.hostKeyFingerprint(soon());
            // Nothing listens there.
            address = "127.0.0.9";
            endpoint.close();
            await endpoint.hostKeyFingerprint(soon());
            endpoint.close();
            await assert.rejects(fresh.hostKeyFingerprint(soon()), /connection refused/);
        } finally {
            Object.assign(dns, { lookup: real });
        }

        function newEndpoint(): SshEndpoint {
            return pool.endpoint("several.example.org", sshd.connection({ dialErrorLimit: 0 }));
        }
    });

    it("fail pending calls when they break, and reconnect", async () => {
        const link = await FaultyProxy.to(sshd.port);
        const endpoint = pool.endpoint(HOST, sshd.connection({ port: link.port }));
        const aborted = new Promise<Error>((resolve) => {
            void endpoint.exec("sleep 60", soon(), resolve).then(() => link.dropConnections());
        });
        const error = await aborted;
        assert.ok(isFailure(error, "dropped"));
        const { exit, channel } = await endpoint.exec("true", soon(), () => undefined);
        channel.resume();
        assert.equal((await exit).code, 0);
        endpoint.close();
        link.close();
    });

    it("carry more data than a channel's window in both directions, and keep stderr apart", async () => {
        const data = randomBytes(6 * 1024 * 1024);
        const endpoint = pool.endpoint(HOST, sshd.connection());
        const command = "head -c 3000000 /dev/zero >&2; cat; exit 255";
        const { channel, exit } = await endpoint.exec(command, soon(), () => undefined);
        const outputs = Promise.all([buffer(channel), buffer(channel.stderr)]);
        channel.end(data);
        const [stdout, stderr] = await outputs;
        assert.ok(stdout.equals(data));
        assert.equal(stderr.length, 3_000_000);
        assert.deepEqual(await exit, { code: 255, signal: undefined });
    });

    it("report the signal that ended a command", async () => {
        const endpoint = pool.endpoint(HOST, sshd.connection());
        const { channel, exit } = await endpoint.exec("kill -KILL $$", soon(), () => undefined);
        channel.resume();
        assert.deepEqual(await exit, { code: undefined, signal: "SIGKILL" });
    });

    it("end a command at its deadline", async () => {
        const endpoint = pool.endpoint(HOST, sshd.connection());
        // Connected before, so that the time is the command's; a machine that is slow at opening a channel counts as well.
        await endpoint.hostKeyFingerprint(soon());
        const error = await new Promise<unknown>((resolve) => {
            endpoint.exec("sleep 60", Deadline.after(1000), resolve).catch(resolve);
        });
        assert.ok(error instanceof TimeoutError);
    });

    it("run many commands with eight channels, and with fewer where the server allows fewer", async () => {
        const narrow = await TestSshd.start({ client, config: ["MaxSessions 3"] });
        try {
            for (const server of [sshd, narrow]) {
                const endpoint = pool.endpoint(HOST, server.connection());
                const runs = Array.from({ length: 20 }, async (_, index) => {
                    const { channel, exit } = await endpoint.exec(`exit ${index}`, soon(), () => undefined);
                    channel.resume();
                    return (await exit).code;
                });
                assert.deepEqual(
                    await Promise.all(runs),
                    runs.map((_, index) => index),
                );
            }
        } finally {
            narrow.stop();
        }
    });

    it("run commands in sequence if the server allows one session, and report a server that allows none @long", async () => {
        const single = await TestSshd.start({ client, config: ["MaxSessions 1"] });
        const none = await TestSshd.start({ client, config: ["MaxSessions 0"] });
        try {
            const endpoint = pool.endpoint(HOST, single.connection());
            const run = async (code: number): Promise<number | undefined> => {
                const { channel, exit } = await endpoint.exec(`exit ${code}`, soon(), () => undefined);
                channel.resume();
                return (await exit).code;
            };
            for (let code = 1; code <= 40; code += 1) assert.equal(await run(code), code);
            assert.deepEqual(await Promise.all([1, 2, 3, 4, 5, 6].map(run)), [1, 2, 3, 4, 5, 6]);
            const refused = pool.endpoint(HOST, none.connection()).exec("true", soon(), () => undefined);
            await assert.rejects(refused, (error: Error) => {
                assert.ok(isFailure(error, "no-access"));
                assert.match(error.message, /refused a session although no other session is open[^]*MaxSessions/);
                return true;
            });
        } finally {
            single.stop();
            none.stop();
        }
    });

    it("forward ports, and tell refused from forbidden", async () => {
        const strict = await TestSshd.start({ client, config: ["AllowTcpForwarding no"] });
        try {
            const stream = await pool.endpoint(HOST, sshd.connection()).forward(HOST, sshd.port, soon());
            const banner = await new Promise<Buffer>((resolve) => stream.once("data", resolve));
            assert.match(banner.toString(), /^SSH-2.0/);
            stream.destroy();
            const port = await freePort();
            await assert.rejects(
                pool.endpoint(HOST, sshd.connection()).forward(HOST, port, soon()),
                (error: Error) => isFailure(error, "port-closed") && /refused/i.test(error.message),
            );
            // No TCP connection can be made to it, and nobody refused one.
            await assert.rejects(
                pool.endpoint(HOST, sshd.connection()).forward("255.255.255.255", port, soon()),
                (error: Error) => isFailure(error, "no-response"),
            );
            await assert.rejects(
                pool.endpoint(HOST, strict.connection()).forward(HOST, sshd.port, soon()),
                (error: Error) => isFailure(error, "no-forwarding") && /forbids/.test(error.message),
            );
        } finally {
            strict.stop();
        }
    });
});
