import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync, rmSync } from "node:fs";
import { after, afterEach, before, beforeEach, describe, it } from "mocha";
import { SshPool } from "../../../provider/adapters/ssh/endpoint";
import { queryArguments } from "../../../provider/adapters/ssh/openssh/config";
import { createHostPool } from "../../../provider/adapters/ssh/pool";
import { waitFor } from "../../../provider/basics/deadline";
import type { Connection } from "../../../provider/model/inputs";
import { skipWithout } from "../../world/support/prerequisites";
import { TestAgent, withEnvironment } from "../../world/support/ssh-agent";
import { TestSshConfig } from "../../world/support/ssh-config";
import { newSshKey } from "../../world/support/ssh-key";
import { FaultyProxy, SSHD_PREREQUISITES, TestSshd, TestUser, USER_PREREQUISITES } from "../../world/support/sshd";
import { soon } from "../host/over-sshd";

describe("connection.openSsh with a real sshd", () => {
    let sshd: TestSshd;
    let config: TestSshConfig;
    let stop = (): void => undefined;

    before(async function () {
        skipWithout(this, ...SSHD_PREREQUISITES);
        sshd = await TestSshd.start();
        stop = () => sshd.stop();
    });
    after(() => stop());
    beforeEach(() => {
        config = new TestSshConfig();
        config.file("key", sshd.key());
    });
    afterEach(() => config.remove());

    function connectionWith(lines: readonly string[]): Connection {
        const configFile = config.write(...lines, "Host *", `Port ${sshd.port}`, "User root");
        return { openSsh: { configFile }, dialErrorLimit: 0, perDialTimeout: 30 };
    }

    /** Logs in to the alias "node" and returns the fingerprint of its host key. */
    async function logIn(
        lines: readonly string[],
        changes: Partial<Connection> = {},
        pinned?: string,
    ): Promise<string> {
        const pool = new SshPool();
        try {
            return await pool
                .endpoint("node", { ...connectionWith(lines), ...changes }, pinned)
                .hostKeyFingerprint(soon());
        } finally {
            pool.closeAll();
        }
    }

    const usualKey = (): string => sshd.hostKeyFingerprint("ed25519");
    const record = (key: string, marker = ""): string =>
        config.file("known hosts", `${marker}[127.0.0.1]:${sshd.port} ${key}\n`);
    const otherKey = (): string =>
        execFileSync("ssh-keygen", ["-y", "-f", config.file("other", newSshKey())], { encoding: "utf8" }).trim();

    it("leaves the choice of configuration file, user and port to ssh by default", () => {
        assert.deepEqual(queryArguments("node", {}, {}), ["-G", "-T", "--", "node"]);
    });

    it("logs in as the configured User and becomes root through sudo", async function () {
        skipWithout(this, ...USER_PREREQUISITES);
        const user = new TestUser(`mke-cfg-${process.pid}`, { sudo: "nopasswd" });
        const hosts = createHostPool();
        try {
            const host = hosts.openHost("node", connectionWith([`User ${user.name}`])).bindToMachine({ machineId: "" });
            await host.runCommand(`echo "$SUDO_USER $(id -u)" >${config.path("who")}`, soon());
            assert.equal(readFileSync(config.path("who"), "utf8"), `${user.name} 0\n`);
        } finally {
            hosts.closeAll();
            user.remove();
        }
    });

    it("prefers the inputs to the configuration", async () => {
        rmSync(config.path("key"));
        const openSsh = {
            configFile: config.path("config"),
            identityFile: config.file('my "key"', sshd.key()),
            options: { ProxyCommand: "none" },
        };
        const lines = ["User nobody", "Port 1", "ProxyCommand false"];
        assert.equal(await logIn(lines, { user: "root", port: sshd.port, openSsh }), usualKey());
    });

    it("reads IdentityFile for every new connection, with its tokens expanded", async () => {
        config.file("key", newSshKey());
        const pool = new SshPool();
        const endpoint = pool.endpoint("node", connectionWith([`IdentityFile ${config.path("%r-%h")}`]));
        try {
            await assert.rejects(endpoint.hostKeyFingerprint(soon()), /root-127\.0\.0\.1 does not exist/);
            config.file("root-127.0.0.1", sshd.key());
            assert.equal(await endpoint.hostKeyFingerprint(soon()), usualKey());
        } finally {
            pool.closeAll();
        }
    });

    it("opens an encrypted IdentityFile with the passphrase from the environment", async () => {
        config.file("key", sshd.key("locked"));
        await assert.rejects(logIn([]), { name: "InputError", message: /key is encrypted/ });
        const environment = { PULUMI_MKE_PRIVATE_KEY_PASSWORD: "open sesame" };
        assert.equal(await withEnvironment(environment, () => logIn([])), usualKey());
    });

    it("offers only the selected key of IdentityAgent with IdentitiesOnly", async function () {
        skipWithout(this, "ssh-agent");
        const agent = await TestAgent.start(...Array.from({ length: 6 }, () => newSshKey()), sshd.key());
        try {
            config.file("key", execFileSync("ssh-keygen", ["-y", "-f", config.path("key")], { encoding: "utf8" }));
            await assert.rejects(logIn([`IdentityAgent ${agent.socket}`]), /tried: SSH agent/);
            assert.equal(await logIn([`IdentityAgent ${agent.socket}`, "IdentitiesOnly yes"]), usualKey());
        } finally {
            agent.stop();
        }
    });

    it("connects through a ProxyCommand and ends its process afterwards", async () => {
        assert.equal(await logIn([`ProxyCommand sh -c "exec ${config.relay} %h '%p'"`]), usualKey());
        const entry = `/proc/${readFileSync(config.path("relay.cjs.pid"), "utf8")}`;
        const poll = () => Promise.resolve(existsSync(entry) ? { pendingReason: "still running" } : { done: true });
        await waitFor({ stage: "waiting for the proxy to exit", deadline: soon(), poll });
    });

    it("reports the output of a failed ProxyCommand, but not its command line", async () => {
        await assert.rejects(logIn(["ProxyCommand sh -c 'echo TargetNotConnected >&2; exit 3' s3cret"]), {
            name: "ConnectionError",
            message: /^(?!.*s3cret).*ProxyCommand exited \(3\): TargetNotConnected/s,
        });
    });

    it("does not count the host as unreachable after a local fault", async () => {
        for (const [line, message] of [
            [`ProxyCommand ${config.path("absent")}`, /exited \(127\)/],
            ["Prot 22", /line 1: Bad configuration option: prot/],
            ["ProxyCommand echo %z", /unknown token %z/],
            ["RevokedHostKeys /dev/null", /RevokedHostKeys is not supported/],
        ] as const) {
            await assert.rejects(logIn([line]), { name: "InputError", message });
        }
        const withoutSsh = withEnvironment({ PATH: config.path("") }, () => logIn([]));
        await assert.rejects(withoutSsh, { name: "InputError", message: /cannot run `ssh`/ });
    });

    it("passes no name with shell syntax to a shell", async () => {
        const name = `$(>${config.path("ran")})`;
        const refusal = { name: "InputError", message: /cannot be passed to a shell|invalid characters/ };
        await assert.rejects(logIn(['Match exec "true %r"'], { user: name }), refusal);
        await assert.rejects(logIn([`User ${name}`, "ProxyCommand echo %r"]), refusal);
        await assert.rejects(logIn([`HostName ${name}`, "ProxyCommand echo %h"]), refusal);
        assert.throws(() => queryArguments("-V", {}, {}), refusal);
        assert.equal(existsSync(config.path("ran")), false);
    });

    it("follows a ProxyJump chain and verifies the jump hosts", async () => {
        const [first, second] = [await FaultyProxy.to(sshd.port), await FaultyProxy.to(sshd.port)];
        const lines = [
            "Host node",
            `ProxyJump first,root@127.0.0.1:${second.port}`,
            "Host first",
            `Port ${first.port}`,
        ];
        try {
            config.file("known hosts", `* ${sshd.hostKey("ed25519")}\n`);
            assert.equal(await logIn(lines), usualKey());
            assert.deepEqual([first.totalConnections, second.totalConnections], [1, 1]);
            config.file("known hosts", `[127.0.0.1]:${first.port} ${otherKey()}\n`);
            const rejected = {
                name: "ConnectionError",
                kind: "no-access",
                message: /ProxyJump[^]*Host key verification failed/,
            };
            await assert.rejects(logIn(lines), rejected);
        } finally {
            first.close();
            second.close();
        }
    });

    describe("known_hosts", () => {
        const mismatch = { kind: "host-key", message: /does not match the entry for .* in .*known hosts/ };

        it("selects the key of a hashed entry", async () => {
            execFileSync("ssh-keygen", ["-H", "-f", record(sshd.hostKey("rsa"))], { stdio: "ignore" });
            assert.equal(await logIn(["StrictHostKeyChecking yes"]), sshd.hostKeyFingerprint("rsa"));
            assert.equal(await logIn([], {}, usualKey()), usualKey(), "a pinned key of another type stays valid");
        });

        it("rejects a different key, unless connection.hostKey specifies it", async () => {
            record(otherKey());
            await assert.rejects(logIn([]), mismatch);
            await assert.rejects(logIn(["StrictHostKeyChecking no"], {}, usualKey()), mismatch);
            assert.equal(await logIn([], { hostKey: usualKey() }), usualKey());
        });

        it("is searched by HostKeyAlias", async () => {
            config.file("known hosts", `stable ${otherKey()}\n`);
            await assert.rejects(logIn(["HostKeyAlias stable"]), mismatch);
        });

        it("confirms a key that differs from the one pinned in state, which gets no login otherwise", async () => {
            const logInPinned = () => logIn(["StrictHostKeyChecking no"], {}, `SHA256:${"a".repeat(43)}`);
            const refusal = { kind: "host-key", message: /the pinned key is/ };
            const { logins } = sshd;
            await assert.rejects(logInPinned(), refusal);
            record(otherKey());
            await assert.rejects(logInPinned(), refusal);
            assert.equal(sshd.logins, logins);
            record(sshd.hostKey("ed25519"));
            assert.equal(await logInPinned(), usualKey());
        });

        it("rejects a revoked key", async () => {
            record(sshd.hostKey("ed25519"), "@revoked ");
            await assert.rejects(logIn([]), { kind: "host-key", message: /is revoked/ });
        });

        it("must have the key if checking is strict or a certificate is expected", async () => {
            await assert.rejects(logIn(["StrictHostKeyChecking yes"]), {
                name: "ConnectionError",
                message: /has no key for/,
            });
            record(otherKey(), "@cert-authority ");
            await assert.rejects(logIn([]), /host certificates.*\n.*\n {4}openSsh: \{ client: true \}\n/);
            assert.equal(await logIn(["StrictHostKeyChecking accept-new"]), usualKey());
        });
    });
});
