import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { after, afterEach, before, beforeEach, describe, it } from "mocha";
import { SshPool } from "../../../provider/adapters/ssh/endpoint";
import { waitFor } from "../../../provider/basics/deadline";
import type { Connection } from "../../../provider/model/inputs";
import { skipWithout } from "../../world/support/prerequisites";
import { freePort, listenOnLoopback } from "../../world/support/server-process";
import { TestAgent, withEnvironment } from "../../world/support/ssh-agent";
import { TestSshConfig } from "../../world/support/ssh-config";
import { newSshKey } from "../../world/support/ssh-key";
import { SSHD_PREREQUISITES, TestSshd } from "../../world/support/sshd";
import { soon } from "../host/over-sshd";

const ENDPOINT = require.resolve("../../../provider/adapters/ssh/endpoint");
const OTHER_FINGERPRINT = `SHA256:${"A".repeat(43)}`;
const [VALID, EXPIRED] = ["-5m:+1h", "-2h:-1h"];
/** Neither silence (safety.md 25) nor evidence of another machine. */
const RESPONSE = { name: "ConnectionError", kind: "no-access" };
const SILENCE = { name: "ConnectionError", kind: "no-response" };

describe("connection.openSsh.client with a real sshd", () => {
    let sshd: TestSshd;
    let server: TestSshConfig;
    let config: TestSshConfig;
    let stop = (): void => undefined;
    const cleanups: (() => unknown)[] = [];

    const keygen = (...args: string[]): string => execFileSync("ssh-keygen", ["-q", ...args], { encoding: "utf8" });
    const publicKey = (name: string): string => readFileSync(server.path(`${name}.pub`), "utf8");
    const fingerprint = (name: string): string => keygen("-lf", server.path(`${name}.pub`)).split(" ")[1] ?? "";
    /** sshd reads its certificate again for each connection. */
    const certifyHost = (validity = VALID, name = "127.0.0.1"): string =>
        keygen("-s", server.path("ca"), "-h", "-I", "host", "-n", name, "-V", validity, server.path("ecdsa.pub"));
    const certifyUser = (validity = VALID): string =>
        keygen("-s", server.path("ca"), "-I", "user", "-n", "root", "-V", validity, config.path("key.pub"));
    const trustAuthority = (): string => config.file("known hosts", `@cert-authority 127.0.0.1 ${publicKey("ca")}`);

    // The host accepts no plain key, and has a certificate only for its second-best host key.
    before(async function () {
        skipWithout(this, ...SSHD_PREREQUISITES, "ssh-agent");
        server = new TestSshConfig();
        for (const name of ["ca", "ed25519", "ecdsa"])
            keygen("-t", name === "ca" ? "ed25519" : name, "-N", "", "-f", server.path(name));
        certifyHost();
        sshd = await TestSshd.start({
            config: [
                `HostKey ${server.path("ed25519")}`,
                `HostKey ${server.path("ecdsa")}`,
                `HostCertificate ${server.path("ecdsa-cert.pub")}`,
                `TrustedUserCAKeys ${server.path("ca.pub")}`,
                "AuthorizedKeysFile none",
            ],
        });
        stop = () => {
            sshd.stop();
            server.remove();
        };
    });
    after(() => stop());
    beforeEach(() => {
        config = new TestSshConfig();
        keygen("-t", "ed25519", "-N", "", "-f", config.path("key"));
        certifyUser();
        certifyHost();
    });
    afterEach(() => {
        for (const cleanup of cleanups.splice(0)) cleanup();
        config.remove();
    });

    function connectionWith(lines: readonly string[], changes: Partial<Connection> = {}): Connection {
        const configFile = config.write(...lines, "Host *", `Port ${sshd.port}`, "User root");
        return { openSsh: { client: true, configFile }, dialErrorLimit: 0, perDialTimeout: 30, ...changes };
    }

    /** Runs a command on the alias "node", and returns the fingerprint of its host key. */
    async function logIn(lines: readonly string[], changes?: Partial<Connection>, pinned?: string): Promise<string> {
        const pool = new SshPool();
        try {
            const endpoint = pool.endpoint("node", connectionWith(lines, changes), pinned);
            const { channel, exit } = await endpoint.exec("test ! -t 0 && exit 7", soon(), () => undefined);
            channel.resume();
            assert.equal((await exit).code, 7);
            return await endpoint.hostKeyFingerprint(soon());
        } finally {
            pool.closeAll();
        }
    }

    /** Takes the private key off the disk, and leaves its certificate. */
    function takeKey(): string {
        const key = readFileSync(config.path("key"), "utf8");
        for (const name of ["key", "key.pub"]) rmSync(config.path(name));
        return key;
    }

    /** The processes that have this test's configuration in their arguments. */
    function ourProcesses(): string[] {
        const lines = execFileSync("ps", ["-eww", "-o", "pid=,args="], { encoding: "utf8" }).split("\n");
        return lines.filter((line) => /^\s*\d+ ssh /.test(line) && line.includes(config.path("config")));
    }

    const until = (stage: string, isDone: () => boolean): Promise<unknown> =>
        waitFor({
            stage,
            deadline: soon(),
            poll: () => Promise.resolve(isDone() ? { done: true } : { pendingReason: "not yet" }),
        });

    describe("a user certificate", () => {
        it("is refused as a response once it has expired, and works again when it is renewed", async () => {
            certifyUser(EXPIRED);
            await assert.rejects(logIn([]), {
                ...RESPONSE,
                message: /authentication failed[^]*certificate is still valid/,
            });
            certifyUser();
            assert.equal(await logIn([]), fingerprint("ed25519"));
        });

        it("works for connection.privateKey, also with IdentitiesOnly", async () => {
            const privateKey = takeKey();
            const certificate = `CertificateFile ${config.path("key-cert.pub")}`;
            await assert.rejects(logIn([certificate]), /authentication failed/);
            for (const only of ["no", "yes"]) await logIn([certificate, `IdentitiesOnly ${only}`], { privateKey });
        });

        it("works from the user's agent, also after a rejected connection.privateKey", async () => {
            const agent = await TestAgent.start();
            cleanups.push(() => agent.stop());
            execFileSync("ssh-add", ["-q", config.path("key")], {
                env: { ...process.env, SSH_AUTH_SOCK: agent.socket },
            });
            takeKey();
            rmSync(config.path("key-cert.pub"));
            await logIn([`IdentityAgent ${agent.socket}`]);
            await logIn([], { agentSocketPath: agent.socket, privateKey: newSshKey() });
        });

        it("is not needed for connection.privateKey, which precedes the configured keys in the agent", async () => {
            const strict = await TestSshd.start({ config: ["MaxAuthTries 1"] });
            const agent = await TestAgent.start();
            cleanups.push(
                () => strict.stop(),
                () => agent.stop(),
            );
            execFileSync("ssh-add", ["-q", config.file("other", newSshKey())], {
                env: { ...process.env, SSH_AUTH_SOCK: agent.socket },
            });
            for (const name of ["key", "key-cert.pub"]) rmSync(config.path(name));
            const lines = [`IdentityAgent ${agent.socket}`, `IdentityFile ${config.path("other")}`];
            await assert.rejects(logIn(lines, { port: strict.port }), {
                ...RESPONSE,
                message: /Too many authentication failures[^]*IdentitiesOnly/,
            });
            await logIn(lines, { port: strict.port, privateKey: strict.key() });
        });

        it("works for an encrypted IdentityFile only with the passphrase from the environment", async () => {
            keygen("-p", "-a", "1", "-P", "", "-N", "open sesame", "-f", config.path("key"));
            const askPass = config.file("ask", `#!/bin/sh\ntouch ${config.path("asked")}\n`);
            execFileSync("chmod", ["+x", askPass]);
            const prompting = { SSH_ASKPASS: askPass, SSH_ASKPASS_REQUIRE: "force" };
            await assert.rejects(
                withEnvironment(prompting, () => logIn(["BatchMode no"])),
                RESPONSE,
            );
            await assert.rejects(
                withEnvironment(prompting, () => logIn(["Host node", "ProxyJump first,second"])),
                RESPONSE,
            );
            assert.equal(existsSync(config.path("asked")), false);
            await withEnvironment({ PULUMI_MKE_PRIVATE_KEY_PASSWORD: "open sesame" }, () => logIn([]));
        });
    });

    describe("a host certificate", () => {
        const STRICT = ["StrictHostKeyChecking yes"];
        beforeEach(trustAuthority);

        it("pins the key inside it, so that a renewal is no change", async () => {
            const pinned = await logIn(STRICT);
            assert.equal(pinned, fingerprint("ecdsa"));
            certifyHost("-1m:+2h");
            assert.equal(await logIn(STRICT, {}, pinned), pinned);
        });

        it("keeps the pin of another key valid, as the built-in client has stored it", async () => {
            assert.equal(await logIn(STRICT, {}, fingerprint("ed25519")), fingerprint("ed25519"));
        });

        it("confirms a key that differs from the pin, unless it has expired: then no key type gets a login", async () => {
            assert.equal(await logIn([], {}, OTHER_FINGERPRINT), fingerprint("ecdsa"));
            certifyHost(EXPIRED);
            const { logins } = sshd;
            const message = /the pinned key is SHA256:A+,\s+the host presented ecdsa\S+ \S+, ssh-ed25519 \S+, ssh-rsa /;
            await assert.rejects(logIn(STRICT, {}, OTHER_FINGERPRINT), { kind: "host-key", message });
            assert.equal(sshd.logins, logins);
        });

        it("is refused, but not as another machine, if it has expired or names another host", async () => {
            certifyHost(EXPIRED);
            for (const pinned of [undefined, fingerprint("ecdsa")])
                await assert.rejects(logIn(STRICT, {}, pinned), {
                    ...RESPONSE,
                    message: /Certificate invalid: expired/,
                });
            assert.equal(await logIn(STRICT, { hostKey: fingerprint("ecdsa") }), fingerprint("ecdsa"));
            certifyHost(VALID, "other");
            await assert.rejects(logIn([]), { ...RESPONSE, message: /not a listed principal/ });
        });
    });

    describe("the known hosts", () => {
        const entry = (name: string): string => `[127.0.0.1]:${sshd.port} ${publicKey(name)}`;
        const MISMATCH = { kind: "host-key" };

        it("confirm a key that differs from the pin, which gets no login otherwise", async () => {
            const logInPinned = () => logIn(["StrictHostKeyChecking no"], {}, OTHER_FINGERPRINT);
            const { logins } = sshd;
            await assert.rejects(logInPinned(), { ...MISMATCH, message: /the pinned key is/ });
            assert.equal(sshd.logins, logins);
            config.file("known hosts", entry("ed25519"));
            assert.equal(await logInPinned(), fingerprint("ed25519"));
        });

        it("need no entry unless checking is strict, and get none", async () => {
            await logIn(["StrictHostKeyChecking accept-new"]);
            assert.equal(existsSync(config.path("known hosts")), false);
            await assert.rejects(logIn(["StrictHostKeyChecking yes"]), {
                ...RESPONSE,
                message: /known_hosts has neither/,
            });
        });

        it("select the key, and leave a pinned key of another type valid", async () => {
            config.file("known hosts", entry("ecdsa"));
            assert.equal(await logIn(["StrictHostKeyChecking yes"]), fingerprint("ecdsa"));
            assert.equal(await logIn([], {}, fingerprint("ed25519")), fingerprint("ed25519"));
        });

        it("reject a different or revoked key, unless connection.hostKey specifies it", async () => {
            const lax = ["StrictHostKeyChecking no", "NoHostAuthenticationForLocalhost yes"];
            for (const line of [entry("ca"), `@revoked ${entry("ed25519")}`]) {
                config.file("known hosts", line);
                await assert.rejects(logIn(lax), MISMATCH);
                await assert.rejects(logIn(lax, {}, fingerprint("ed25519")), MISMATCH);
                await logIn(lax, { hostKey: fingerprint("ed25519") });
            }
        });

        it("include the user's KnownHostsCommand and RevokedHostKeys", async () => {
            const command = `KnownHostsCommand /bin/cat "${config.path("listed %h")}"`;
            config.file("listed 127.0.0.1", entry("ecdsa"));
            assert.equal(await logIn([command, "StrictHostKeyChecking yes"]), fingerprint("ecdsa"));
            config.file("listed 127.0.0.1", entry("ca"));
            await assert.rejects(logIn([command, "StrictHostKeyChecking accept-new"]), MISMATCH);
            await assert.rejects(logIn([`RevokedHostKeys ${server.path("ed25519.pub")}`]), MISMATCH);
        });

        it("do not hide a pinned key whose type HostKeyAlgorithms excludes", async () => {
            const lines = ["HostKeyAlgorithms ecdsa-sha2-nistp256"];
            assert.equal(await logIn(lines), fingerprint("ecdsa"));
            assert.equal(await logIn(lines, {}, fingerprint("ed25519")), fingerprint("ed25519"));
        });
    });

    it("overrides the user's terminal, command, forwarding and control settings", async () => {
        const lines = [
            "RequestTTY force",
            `RemoteCommand touch ${config.path("ran")}`,
            "PermitLocalCommand yes",
            `LocalCommand touch ${config.path("ran")}`,
            `LocalForward 127.0.0.1:${sshd.port} 127.0.0.1:${sshd.port}`,
            "ExitOnForwardFailure yes",
            "ControlMaster auto",
            `ControlPath ${config.path("ran")}`,
            "ControlPersist 60",
            "ForkAfterAuthentication yes",
            "FingerprintHash md5",
            "LogLevel QUIET",
        ];
        assert.equal(await logIn(lines, {}, fingerprint("ed25519")), fingerprint("ed25519"));
        assert.equal(existsSync(config.path("ran")), false);
        await until("waiting for ssh to exit", () => ourProcesses().length === 0);
    });

    it("counts a failure before the banner as silence, also through a proxy", async () => {
        const port = await freePort();
        trustAuthority();
        for (const [lines, message] of [
            [[], /connection refused on port/],
            [["Host node", "ProxyJump jump"], /ProxyJump jump exited.*Connection refused/],
            [["ProxyCommand sh -c 'echo TargetNotConnected >&2; exit 3' s3cret"], /^(?!.*s3cret).*TargetNotConnected/s],
        ] as const)
            await assert.rejects(logIn(lines, { port }), { ...SILENCE, message });
        await logIn(["Host node", "ProxyJump jump"]);
        await logIn([`ProxyCommand ${config.relay} %h %p`]);
    });

    it("counts a refused jump host and a lack of common algorithms as a response", async () => {
        await assert.rejects(logIn(["Host node", "ProxyJump jump"]), { ...RESPONSE, message: /ProxyJump/ });
        const message = /no matching cipher: the host offers chacha20/;
        await assert.rejects(logIn(["Ciphers 3des-cbc"]), { ...RESPONSE, message });
    });

    it("counts a host key that is too short, and a jump host at MaxAuthTries, as a response", async () => {
        await assert.rejects(logIn(["RequiredRSASize 4096", "HostKeyAlgorithms rsa-sha2-512"]), {
            ...RESPONSE,
            message: /Bad server host key/,
        });
        const jump = await TestSshd.start({ config: ["MaxAuthTries 1"] });
        cleanups.push(() => jump.stop());
        await assert.rejects(logIn(["StrictHostKeyChecking no", "Host node", `ProxyJump jump:${jump.port}`]), {
            ...RESPONSE,
            message: /ProxyJump.*\s+.*Too many authentication failures/,
        });
    });

    it("says that a jump host needs port forwarding", async () => {
        const jump = await TestSshd.start({ config: ["DisableForwarding yes"] });
        cleanups.push(() => jump.stop());
        const lines = ["StrictHostKeyChecking no", `IdentityFile ${config.file("jump", jump.key())}`];
        await assert.rejects(logIn([...lines, "Host node", `ProxyJump jump:${jump.port}`], { tunnel: "command" }), {
            message: /needs port forwarding, even with `connection.tunnel`.*\n.*DisableForwarding no/,
        });
    });

    it("binds to a local name, and ignores the binding if a proxy connects", async () => {
        await logIn(["BindAddress localhost", "AddressFamily inet"]);
        await logIn(["BindInterface absent0", `ProxyCommand ${config.relay} %h %p`]);
    });

    it("reports a local fault as an input error, even if the host is silent too", async () => {
        for (const [line, message] of [
            [`ProxyCommand ${config.path("absent")}`, /exited \(127\)/],
            ["BindAddress 192.0.2.1", /EADDRNOTAVAIL[^]*BindAddress/],
            ["Prot 22", /Bad configuration option: prot/],
            ["KnownHostsCommand /bin/false", /KnownHostsCommand failed/],
            [`RevokedHostKeys ${config.path("absent")}`, /revoked keys file/],
        ] as const)
            await assert.rejects(logIn([line]), { name: "InputError", message });
        const realSsh = execFileSync("sh", ["-c", "command -v ssh"], { encoding: "utf8" }).trim();
        const complaint = "echo 'command-line: line 0: Bad configuration option: knownhostscommand' >&2; exit 255";
        const oldSsh = config.file("ssh", `#!/bin/sh\n[ "$1" = -G ] && exec ${realSsh} "$@"\n${complaint}\n`);
        execFileSync("chmod", ["+x", oldSsh]);
        const port = await freePort();
        const withOldSsh = withEnvironment({ PATH: `${config.path("")}:${process.env["PATH"]}` }, () =>
            logIn([], { port }),
        );
        await assert.rejects(withOldSsh, { name: "InputError", message: /OpenSSH 8\.5 or later/ });
    });

    it("lets no name, value or pin become an option or shell text", async () => {
        const text = `$(>${config.path("ran")})`;
        const refusal = { name: "InputError", message: /cannot be passed to a shell/ };
        for (const name of [text, "-oProxyCommand=false"]) {
            await assert.rejects(logIn([], { user: name }), refusal);
            await assert.rejects(new SshPool().endpoint(name, connectionWith([])).user(soon()), refusal);
        }
        const identityFile = `${text}" -oPort=1`;
        const openSsh = {
            client: true,
            configFile: config.path("config"),
            identityFile,
            options: { HostKeyAlias: text },
        };
        await logIn([], { openSsh, agentSocketPath: `${text} %z` });
        await assert.rejects(logIn([], {}, `any none ${text}`), { kind: "host-key" });
        mkdirSync(config.path("a %b"));
        await withEnvironment({ TMPDIR: config.path("a %b") }, () => logIn([]));
        assert.equal(existsSync(config.path("ran")), false);
    });

    it("puts no key on the disk, in arguments or in the environment, and removes its private directory", async () => {
        const privateKey = takeKey();
        const secret = privateKey.split("\n")[3] ?? "";
        const parent = config.path("t");
        mkdirSync(parent);
        const pool = new SshPool();
        cleanups.push(() => pool.closeAll());
        // Holds the login until the test has inspected it.
        const gate = `ProxyCommand sh -c 'until [ -e ${config.path("go")} ]; do sleep 0.05; done; exec ${config.relay} %h %p'`;
        const lines = [gate, "IdentitiesOnly yes", `CertificateFile ${config.path("key-cert.pub")}`];
        await withEnvironment({ TMPDIR: parent, PULUMI_MKE_PRIVATE_KEY: privateKey }, async () => {
            const login = pool.endpoint("node", connectionWith(lines, { privateKey })).user(soon());
            await until("waiting for ssh", () => ourProcesses().some((line) => line.includes(" -N ")));
            const directory = join(parent, readdirSync(parent)[0] ?? "");
            assert.equal(statSync(directory).mode & 0o777, 0o700);
            const pid = parseInt(ourProcesses()[0] ?? "");
            const files = readdirSync(directory).map((name) => join(directory, name));
            for (const file of [...files, `/proc/${pid}/cmdline`, `/proc/${pid}/environ`].filter((path) =>
                statSync(path).isFile(),
            ))
                assert.ok(!readFileSync(file, "utf8").includes(secret), file);
            config.file("go", "");
            await login;
        });
        assert.deepEqual(readdirSync(parent), []);
    });

    it("logs in again after its master was killed, and reports the running command as dropped", async () => {
        const pool = new SshPool();
        cleanups.push(() => pool.closeAll());
        const endpoint = pool.endpoint("node", connectionWith([]));
        const aborted = new Promise<never>((_, reject) => {
            void endpoint
                .exec("cat", soon(), reject)
                .then(() => process.kill(parseInt(ourProcesses()[0] ?? ""), "SIGKILL"));
        });
        await assert.rejects(aborted, { name: "ConnectionError", kind: "dropped" });
        assert.equal(await endpoint.user(soon()), "root");
    });

    it("leaves no process or directory if the provider is killed during a command, a login or a jump", async () => {
        const silent = createServer((socket) => cleanups.push(() => socket.destroy()));
        cleanups.push(() => silent.close());
        const port = await listenOnLoopback(silent);
        const connection = connectionWith(["Host far", `ProxyJump jump:${port}`]);
        const provider = runProvider(`const connection = ${JSON.stringify(connection)};
            const exec = (host, more) => pool.endpoint(host, { ...connection, ...more }).exec("cat", deadline, () => {});
            exec("node", { port: ${port} }); exec("far"); exec("node").then(() => console.log("running"));`);
        await once(provider.stdout, "data");
        const isWaiting = (line: string): boolean => / -[NW] /.test(line);
        await until("waiting for three masters and the jump", () => ourProcesses().filter(isWaiting).length === 4);
        const directories = (): string[] =>
            readdirSync(config.path("")).filter((name) => name.startsWith("pulumi-mke-"));
        assert.equal(directories().length, 2);
        provider.kill("SIGKILL");
        await until("waiting for the clean-up", () => ourProcesses().length + directories().length === 0);
    });

    it("is not loaded for a connection without the input", async () => {
        const connection = { ...connectionWith([]), openSsh: { configFile: config.path("config") } };
        const provider =
            runProvider(`pool.endpoint("node", ${JSON.stringify(connection)}).user(deadline).catch(({ message }) =>
            console.log(JSON.stringify([message, Object.keys(require.cache).filter((path) => path.includes("openssh/client/"))])));`);
        const [output] = (await once(provider.stdout, "data")) as [Buffer];
        const [message, loaded] = JSON.parse(output.toString()) as [string, string[]];
        assert.match(message, /authentication failed/);
        assert.deepEqual(loaded, []);
    });

    function runProvider(code: string) {
        const script = `const pool = new (require(${JSON.stringify(ENDPOINT)}).SshPool)();
            const deadline = require(${JSON.stringify(join(ENDPOINT, "../../../basics/deadline"))}).Deadline.afterSeconds(600);
            ${code}`;
        const env = { ...process.env, TMPDIR: config.path("") };
        const child = spawn(process.execPath, [config.file("provider.cjs", script)], {
            env,
            stdio: ["ignore", "pipe", "inherit"],
        });
        cleanups.push(() => child.kill("SIGKILL"));
        return child;
    }
});
