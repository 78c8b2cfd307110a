import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { existsSync, statSync } from "node:fs";
import { hostname } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { after, before, it } from "mocha";
import { closeAll, openHost } from "../../../provider/adapters/ssh/pool";
import { omitUndefined } from "../../../provider/basics/omit-undefined";
import type { Connection } from "../../../provider/model/inputs";
import { blocksOf } from "../../docs/blocks";
import { type Prerequisite, skipWithout } from "../../world/support/prerequisites";
import { TestSshd, TestUser, USER_PREREQUISITES } from "../../world/support/sshd";
import { ANY_MACHINE, chunks, describeOverSshd, HOST, PATHS, soon } from "./over-sshd";

describeOverSshd("a host over a real sshd, for a user who is not root", (scene) => {
    const users: TestUser[] = [];
    // The first line is SELinux's own.
    const noise =
        "echo 'Unable to get valid context for deploy'; echo 'Welcome to Example Corp'; echo 'last login: never' >&2\n";

    before(function () {
        skipWithout(this, ...USER_PREREQUISITES);
    });
    after(() => users.forEach((user) => user.remove()));

    function user(options: ConstructorParameters<typeof TestUser>[1]): TestUser {
        const created = new TestUser(`mke-t${process.pid}-${users.length}`, options);
        users.push(created);
        return created;
    }

    async function works(as: TestUser, sudoPassword?: string, login: Partial<Connection> = {}): Promise<void> {
        const changes = { user: as.name, ...login, ...omitUndefined({ sudoPassword }) };
        const theirs = openHost(HOST, scene.sshd.connection(changes)).bindToMachine(ANY_MACHINE);
        const file = join(scene.directory, "owned-by-root");
        await theirs.writeFile(file, "x", 0o600, soon());
        assert.equal(statSync(file).uid, 0);
        assert.equal((await theirs.probe(PATHS, soon())).hostName, hostname());
        const executable = join(scene.directory, "big");
        const content = randomBytes(300_000);
        await theirs.putExecutable(executable, Readable.from(chunks(content)), {}, soon());
        assert.ok((await buffer((await theirs.openFile(executable, soon())).content)).equals(content));
    }

    const shells: readonly [string, Readonly<Record<string, string>>, ...Prerequisite[]][] = [
        ["/bin/sh", { ".profile": noise }],
        ["/bin/bash", { ".bashrc": noise, ".bash_logout": "echo bye\n" }],
        ["/usr/bin/fish", { ".config/fish/config.fish": noise }, "fish"],
        ["/bin/tcsh", { ".cshrc": "echo 'Welcome to Example Corp'\n" }, "tcsh"],
    ];
    for (const [shell, profile, ...parts] of shells) {
        it(`works with ${shell} and a noisy profile, without and with a sudo password`, async function () {
            skipWithout(this, ...parts);
            await works(user({ shell, profile, sudo: "nopasswd" }));
            const withPassword = user({ shell, profile, sudo: "password" });
            await works(withPassword, withPassword.password);
        });
    }

    it("never lets a password line become a command, where sudo does not ask for it", async () => {
        const trap = join(scene.directory, "executed");
        const lenient = user({ sudo: "nopasswd", shell: "/bin/bash" });
        await works(lenient, `touch ${trap}`);
        // With a cached ticket sudo asks no more either.
        const cached = user({ sudo: "password", shell: "/bin/bash" });
        await works(cached, cached.password);
        await works(cached, `touch ${trap}`);
        assert.equal(existsSync(trap), false);
    });

    it("needs no more rights than the guide on least privilege gives, there and on a bastion host", async () => {
        const guide = "docs/security.md#ssh-access";
        const [rules = ""] = blocksOf(guide, /^sudoers$/);
        const [authorized = ""] = blocksOf(guide, /^text$/);
        const name = `mke-t${process.pid}-${users.length}`;
        const limited = user({ sudo: "none", sudoers: rules.replace(/^(Defaults:)?pulumi /gm, `$1${name} `) });
        assert.notEqual(spawnSync("runuser", ["-u", name, "--", "sudo", "-n", "id"]).status, 0);
        const keyOptions = /^\S+(?= ssh-)/m.exec(authorized)?.[0].replace("10.0.0.5", HOST);
        assert.match(keyOptions ?? "", /^restrict,.*127\.0\.0\.1/);
        const strict = await TestSshd.start(omitUndefined({ keyOptions }));
        try {
            const { port, privateKey } = strict.connection();
            const jump = {
                ...strict.connection({ user: user({ sudo: "none", shell: "/usr/sbin/nologin" }).name }),
                host: HOST,
            };
            await works(limited, undefined, omitUndefined({ port, privateKey, proxy: jump }));
            const host = openHost(HOST, strict.connection({ user: name }));
            assert.equal(await host.probePort(HOST, strict.port, soon()), "open");
        } finally {
            strict.stop();
        }
    });

    it("diagnoses sudo failures", async () => {
        const asks = user({ sudo: "password" });
        const failure = (changes: object): Promise<unknown> =>
            openHost(HOST, scene.sshd.connection({ user: asks.name, ...changes })).exists("/", soon());
        await assert.rejects(failure({}), /sudo asks .* for a password.*\n.*\n?.*connection\.sudoPassword/);
        await assert.rejects(failure({ sudoPassword: "not-the-word" }), (error: Error) => {
            assert.match(error.message, /does not accept the password/);
            assert.ok(!error.message.includes("not-the-word"));
            return true;
        });
        const none = user({ sudo: "none" });
        await assert.rejects(failure({ user: none.name, sudoPassword: none.password }), /cannot run a shell as root/);
    });

    it("sends a wrong sudo password only once, however many commands are waiting", async () => {
        const someone = user({ sudo: "password", shell: "/bin/bash", profile: { ".bashrc": "echo >>tries\n" } });
        const host = openHost(HOST, scene.sshd.connection({ user: someone.name, sudoPassword: "not-the-word" }));
        const ask = (path: string): Promise<void> =>
            assert.rejects(host.exists(path, soon()), /does not accept the password/);
        await Promise.all(["/a", "/b", "/c"].map(ask));
        assert.equal(execFileSync("runuser", ["-l", someone.name, "-c", "cat tries"], { encoding: "utf8" }), "\n");
    });

    it("logs in by password, also where the server asks by keyboard-interactive", async () => {
        const someone = user({ sudo: "nopasswd" });
        const { privateKey: _, ...login } = scene.sshd.connection({ user: someone.name, password: someone.password });
        assert.equal(await openHost(HOST, login).exists("/", soon()), true);
        const asking = await TestSshd.start({
            config: ["UsePAM yes", "KbdInteractiveAuthentication yes", "PasswordAuthentication no"],
        });
        try {
            const asked = (): Promise<boolean> => openHost(HOST, { ...login, port: asking.port }).exists("/", soon());
            assert.equal(await asked(), true);
            // From now on it also asks for a new password, which is not ours to set.
            execFileSync("chage", ["-d", "0", someone.name]);
            closeAll();
            await assert.rejects(
                asked(),
                /authentication failed for user \S+ .*\n {2}the server also prompted "[^"]+", which cannot be answered automatically/,
            );
        } finally {
            asking.stop();
        }
    });

    it("logs in where the server wants a key and then a password", async () => {
        const someone = user({ sudo: "nopasswd" });
        const strict = await TestSshd.start({ config: ["AuthenticationMethods publickey,password"] });
        try {
            const login = strict.connection({ user: someone.name });
            assert.equal(await openHost(HOST, { ...login, password: someone.password }).exists("/", soon()), true);
            await assert.rejects(openHost(HOST, login).exists("/", soon()), /authentication failed for user \S+/);
        } finally {
            strict.stop();
        }
    });
});
