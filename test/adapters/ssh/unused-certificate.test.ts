import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { renameSync } from "node:fs";
import { after, afterEach, before, describe, it } from "mocha";
import { SshPool } from "../../../provider/adapters/ssh/endpoint";
import { findHardenedHostError } from "../../../provider/basics/errors";
import { pulumiMke } from "../../cli/command";
import { skipWithout } from "../../world/support/prerequisites";
import { TestAgent } from "../../world/support/ssh-agent";
import { TestSshConfig } from "../../world/support/ssh-config";
import { SSHD_PREREQUISITES, TestSshd } from "../../world/support/sshd";
import { soon } from "../host/over-sshd";

describe("a host that accepts only user certificates", () => {
    const pool = new SshPool();
    let config: TestSshConfig;
    let sshd: TestSshd;

    before(async function () {
        skipWithout(this, ...SSHD_PREREQUISITES, "ssh-agent");
        config = new TestSshConfig();
        for (const name of ["ca", "named", "apart", "plain"])
            keygen("-t", "ed25519", "-N", "", "-f", config.path(name));
        for (const name of ["named", "apart"])
            keygen("-s", config.path("ca"), "-I", name, "-n", "root", config.path(`${name}.pub`));
        renameSync(config.path("apart-cert.pub"), config.path("certificate"));
        sshd = await TestSshd.start({ config: [`TrustedUserCAKeys ${config.path("ca.pub")}`] });
    });
    afterEach(() => pool.closeAll());
    after(() => {
        sshd.stop();
        config.remove();
    });

    function logIn(lines: readonly string[], client: boolean): Promise<string> {
        const openSsh = { configFile: config.write(...lines), client };
        const connection = { openSsh, user: "root", port: sshd.port, dialErrorLimit: 0, perDialTimeout: 30 };
        return pool.endpoint("node", connection).user(soon());
    }

    async function followAdvice(...lines: string[]): Promise<void> {
        await assert.rejects(logIn(lines, false), (error: Error) => {
            assert.match(error.message, /certificate in .* was not used\n.*\n {4}openSsh: \{ client: true \}\n/);
            return findHardenedHostError(error) !== undefined;
        });
        assert.equal(await logIn(lines, true), "root");
    }

    it("leads to openSsh.client if the certificate is beside its key", () =>
        followAdvice(`IdentityFile ${config.path("named")}`));

    it("leads to openSsh.client if the certificate is a CertificateFile", () =>
        followAdvice(`IdentityFile ${config.path("apart")}`, `CertificateFile ${config.path("certificate")}`));

    it("gets that advice once from inspect, for all hosts", async () => {
        const configFile = config.write(`IdentityFile ${config.path("named")}`);
        const connection = { openSsh: { configFile }, user: "root", port: sshd.port };
        const file = config.file(
            "hosts.yaml",
            JSON.stringify({ connection, controllers: ["c1", "c2"], workers: ["w1"] }),
        );
        const { stdout } = await pulumiMke(["inspect", file]);
        assert.equal(stdout.split("--ssh-client").length - 1, 1);
    });

    it("names what else changes for a connection without openSsh", async () => {
        const agent = await TestAgent.start();
        try {
            execFileSync("ssh-add", ["-q", config.path("named")], {
                env: { ...process.env, SSH_AUTH_SOCK: agent.socket },
            });
            const proxy = { ...sshd.connection(), host: "127.0.0.1" };
            const connection = {
                port: sshd.port,
                agentSocketPath: agent.socket,
                dialErrorLimit: 0,
                perDialTimeout: 30,
                proxy,
            };
            await assert.rejects(
                pool.endpoint("127.0.0.1", connection).user(soon()),
                /`ProxyJump` in place of `connection.proxy`/,
            );
        } finally {
            agent.stop();
        }
    });

    it("does not fail for a CertificateFile that the built-in client cannot expand", () =>
        assert.doesNotReject(
            logIn([`IdentityFile ${config.file("authorized", sshd.key())}`, "CertificateFile /100%.pub"], false),
        ));

    it("does not mention certificates if there is none", async () => {
        await assert.rejects(logIn([`IdentityFile ${config.path("plain")}`], false), (error: Error) => {
            assert.match(error.message, /authentication failed/);
            return !error.message.includes("certificate");
        });
    });
});

function keygen(...args: readonly string[]): void {
    execFileSync("ssh-keygen", ["-q", ...args]);
}
