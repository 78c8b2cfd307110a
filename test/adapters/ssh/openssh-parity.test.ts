import assert from "node:assert/strict";
import { execFile, execFileSync, spawnSync } from "node:child_process";
import { existsSync, rmSync } from "node:fs";
import { promisify } from "node:util";
import { after, afterEach, before, beforeEach, describe, it } from "mocha";
import { type SshEndpoint, SshPool } from "../../../provider/adapters/ssh/endpoint";
import { waitFor } from "../../../provider/basics/deadline";
import { skipWithout } from "../../world/support/prerequisites";
import { TestAgent } from "../../world/support/ssh-agent";
import { TestSshConfig } from "../../world/support/ssh-config";
import { newSshKey } from "../../world/support/ssh-key";
import { FaultyProxy, SSHD_PREREQUISITES, TestSshd } from "../../world/support/sshd";
import { HOST, soon } from "../host/over-sshd";

describe("connection.openSsh compared with ssh", () => {
    let sshd: TestSshd;
    let config: TestSshConfig;
    let stop = (): void => undefined;
    const cleanUps: (() => void)[] = [];

    before(async function () {
        skipWithout(this, ...SSHD_PREREQUISITES);
        sshd = await TestSshd.start();
        stop = () => sshd.stop();
    });
    after(() => stop());
    beforeEach(() => {
        config = new TestSshConfig();
        config.file("key", sshd.key());
        config.file("known hosts", `* ${sshd.hostKey("ed25519")}\n`);
    });
    afterEach(() => {
        for (const cleanUp of cleanUps.splice(0)) cleanUp();
        config.remove();
    });

    const configure = (...lines: readonly string[]): void =>
        void config.write(...lines, "Host *", `Port ${sshd.port}`, "User root", "BatchMode yes");
    const ssh = (): Promise<unknown> => promisify(execFile)("ssh", ["-F", config.path("config"), "node", "true"]);
    const publicKeyOf = (key: string): string =>
        execFileSync("ssh-keygen", ["-y", "-f", config.file("other", key)], { encoding: "utf8" });

    function endpoint(): SshEndpoint {
        const pool = new SshPool();
        cleanUps.push(() => pool.closeAll());
        const openSsh = { configFile: config.path("config") };
        return pool.endpoint("node", { openSsh, dialErrorLimit: 0, perDialTimeout: 60 });
    }

    async function assertBothConnect(): Promise<void> {
        await ssh();
        assert.equal(await endpoint().user(soon()), "root");
    }

    it("connects through a jump host with an IPv6 address", async function () {
        skipWithout(this, "IPv6");
        const jump = await TestSshd.start({ config: ["ListenAddress ::1"] });
        cleanUps.push(() => jump.stop());
        config.file("known hosts", `* ${sshd.hostKey("ed25519")}\n* ${jump.hostKey("ed25519")}\n`);
        const identity = `IdentityFile ${config.file("jump", jump.key())}`;
        configure("Host node", `ProxyJump root@[::1]:${jump.port}`, "Host ::1", "HostName ::1", identity);
        await assertBothConnect();
    });

    it("selects the agent's key by the .pub file of a missing IdentityFile", async function () {
        skipWithout(this, "ssh-agent");
        const agent = await TestAgent.start(...Array.from({ length: 6 }, () => newSshKey()), sshd.key());
        cleanUps.push(() => agent.stop());
        config.file("key.pub", publicKeyOf(sshd.key()));
        rmSync(config.path("key"));
        configure(`IdentityAgent ${agent.socket}`, "IdentitiesOnly yes");
        await assertBothConnect();
    });

    describe("with a known_hosts entry that lacks the port", () => {
        async function assertBothRefuse(message: RegExp): Promise<void> {
            await assert.rejects(ssh(), /Host key verification failed/);
            await assert.rejects(endpoint().user(soon()), { kind: /^(no-access|host-key)$/, message });
        }

        it("accepts its key", async () => {
            config.file("known hosts", `${HOST} ${sshd.hostKey("ed25519")}\n`);
            configure("StrictHostKeyChecking yes");
            await assertBothConnect();
        });

        it("treats the host as unknown if the key differs, because port 22 may be another server", async () => {
            config.file("known hosts", `${HOST} ${publicKeyOf(newSshKey())}`);
            configure("StrictHostKeyChecking yes");
            await assertBothRefuse(/has no key for/);
            configure("StrictHostKeyChecking accept-new");
            assert.equal(await endpoint().user(soon()), "root");
        });

        it("does not accept a revoked key", async () => {
            const entry = `${HOST} ${sshd.hostKey("ed25519")}\n`;
            config.file("known hosts", `${entry}@revoked ${entry}`);
            configure("StrictHostKeyChecking yes");
            await assertBothRefuse(/has no key for/);
        });

        it("prefers an entry with the port", async () => {
            const withPort = `[${HOST}]:${sshd.port} ${publicKeyOf(newSshKey())}`;
            config.file("known hosts", `${HOST} ${sshd.hostKey("ed25519")}\n${withPort}`);
            configure("StrictHostKeyChecking yes");
            await assertBothRefuse(/does not match the entry/);
        });
    });

    describe("with ControlMaster auto on a jump host", () => {
        async function sharedJumpHost(...lines: readonly string[]): Promise<FaultyProxy> {
            const link = await FaultyProxy.to(sshd.port);
            cleanUps.push(() => link.close());
            const shared = [`Port ${link.port}`, "ControlMaster auto", `ControlPath ${config.path("master")}`];
            configure(...lines, "Host shared", ...shared);
            return link;
        }

        const ROUTES: Readonly<Record<string, readonly string[]>> = {
            "the only hop": ["Host node", "ProxyJump shared"],
            "the first of three hops": ["Host node", "ProxyJump shared,second,third"],
            "the jump host of a jump host": ["Host node", "ProxyJump second", "Host second", "ProxyJump shared"],
        };
        for (const [position, lines] of Object.entries(ROUTES)) {
            it(`keeps other connections open when one closes, if it is ${position}`, async () => {
                const link = await sharedJumpHost(...lines);
                const [first, second] = [endpoint(), endpoint()];
                await first.user(soon());
                await second.user(soon());
                first.close();
                const poll = () =>
                    Promise.resolve(
                        link.openConnections < link.totalConnections ? { done: true } : { pendingReason: "still open" },
                    );
                await waitFor({ stage: "waiting for the first connection to close", deadline: soon(), poll });
                assert.equal(link.openConnections, 1);
                (await second.forward(HOST, sshd.port, soon())).destroy();
                assert.equal(link.totalConnections, 2, "the second connection was not dialled again");
            });
        }

        it("shares one login with ControlPersist", async () => {
            const link = await sharedJumpHost("Host node", "ProxyJump shared", "Host shared", "ControlPersist 60");
            cleanUps.unshift(() => spawnSync("ssh", ["-F", config.path("config"), "-O", "exit", "shared"]));
            await endpoint().user(soon());
            await endpoint().user(soon());
            assert.deepEqual([link.totalConnections, existsSync(config.path("master"))], [1, true]);
        });
    });
});
