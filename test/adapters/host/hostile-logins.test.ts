import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { after, before, it } from "mocha";
import { openHost } from "../../../provider/adapters/ssh/pool";
import { Deadline } from "../../../provider/basics/deadline";
import { CommandError, ConnectionError, TimeoutError } from "../../../provider/basics/errors";
import type { Connection } from "../../../provider/model/inputs";
import { runExclusively } from "../../../provider/stages/hooks";
import { skipWithout } from "../../world/support/prerequisites";
import { TestUser, type TestUserOptions, USER_PREREQUISITES } from "../../world/support/sshd";
import { ANY_MACHINE, describeOverSshd, HOST, soon } from "./over-sshd";

const BASH = { shell: "/bin/bash", sudo: "nopasswd" } as const;
const GERMAN = "export LC_ALL=C.UTF-8 LANGUAGE=de\n";
const FLOOD = "head -c 5000000 /dev/urandom; head -c 5000000 /dev/urandom >&2\n";

describeOverSshd("a login over a real sshd", (scene) => {
    let users: TestUser[] = [];

    before(function () {
        skipWithout(this, ...USER_PREREQUISITES);
    });
    after(() => users.forEach((user) => user.remove()));

    function user(options: TestUserOptions): TestUser {
        const created = new TestUser(`mke-h${process.pid}-${users.length}`, options);
        users = [...users, created];
        return created;
    }

    /** Writes a file as root. */
    function write(as: Partial<Connection>, deadline = soon()): Promise<void> {
        const host = openHost(HOST, scene.sshd.connection(as)).bindToMachine(ANY_MACHINE);
        return host.writeFile(join(scene.directory, "written"), "x", 0o600, deadline);
    }

    const isWritten = (): boolean => existsSync(join(scene.directory, "written"));

    /** One error in our form, without the password, and nothing was done. */
    async function refused(as: Partial<Connection>, what: RegExp): Promise<void> {
        await assert.rejects(write(as), (error: Error) => {
            assert.ok(error instanceof CommandError, String(error));
            assert.match(error.message, /^writing \S+ on 127\.0\.0\.1: /);
            assert.match(error.message, what);
            assert.ok(as.sudoPassword === undefined || !error.message.includes(as.sudoPassword));
            return true;
        });
        assert.equal(isWritten(), false);
    }

    const working: readonly [string, TestUserOptions][] = [
        ["a profile that prints 5 MB of anything", { ...BASH, sudo: "password", profile: { ".bashrc": FLOOD } }],
        [
            "a sudo that lectures, in German, on a terminal of its own",
            { ...BASH, sudo: "password", profile: { ".bashrc": GERMAN }, defaults: "lecture=always, use_pty" },
        ],
        ["an sshrc that prints and reads", { ...BASH, profile: { ".ssh/rc": "cat; echo hello; echo hello >&2\n" } }],
    ];
    for (const [what, options] of working) {
        it(`works with ${what}`, async () => {
            const { name, password } = user(options);
            await write({ user: name, ...(options.sudo === "password" && { sudoPassword: password }) });
            assert.equal(isWritten(), true);
        });
    }

    const reading = /a login script of \S+ consumed its standard input[^]*\.bashrc/;
    const failing: readonly [string, TestUserOptions, RegExp][] = [
        ["a profile that reads a line", { ...BASH, profile: { ".bashrc": "read line\n" } }, reading],
        // The rest of the program would be run as root, from the middle of a line.
        ["a profile that reads a part", { ...BASH, profile: { ".bashrc": "head -c 3000 >/dev/null\n" } }, reading],
        ["a profile that reads all", { ...BASH, profile: { ".bashrc": "cat >/dev/null\n" } }, reading],
        ["no shell", { ...BASH, shell: "/usr/sbin/nologin" }, /cannot run a shell[^]*not available[^]*login shell/],
        ["no sudo", { ...BASH, profile: { ".bashrc": "PATH=/nowhere\n" } }, /cannot find sudo[^]*Install sudo/],
        ["requiretty", { ...BASH, defaults: "requiretty" }, /sudo requires a terminal[^]*Defaults:\S+ !requiretty/],
        [
            "a secure_path without sh",
            { ...BASH, defaults: "secure_path=/nowhere" },
            /sudo cannot find sh[^]*secure_path/,
        ],
        [
            "a sudo that wants a password, in German",
            { ...BASH, sudo: "password", profile: { ".bashrc": GERMAN } },
            /sudo asks \S+ for a password[^]*connection\.sudoPassword/,
        ],
    ];
    for (const [what, options, says] of failing) {
        it(`is one clear error with ${what}, and nothing is done`, async () => {
            await refused({ user: user(options).name }, says);
        });
    }

    it("fails clearly with a forced command or an expired password", async () => {
        await refused(
            { privateKey: scene.sshd.key("forced") },
            /root cannot run a shell[^]*for backups[^]*ForceCommand/,
        );
        const { name, password } = user(BASH);
        execFileSync("chage", ["-d", "0", name]);
        const { privateKey: _, ...login } = scene.sshd.connection({ user: name, password });
        const look = openHost(HOST, login).exists("/", soon());
        await assert.rejects(look, /the password of \S+ has expired[^]*chage -M -1/);
    });

    it("times out with an explanation if it waits for input before sudo's prompt", async () => {
        const { name, password } = user({ ...BASH, sudo: "password", profile: { ".bashrc": "cat >/dev/null\n" } });
        const as = { user: name, sudoPassword: password };
        await openHost(HOST, scene.sshd.connection(as)).hostKeyFingerprint(soon());
        // A machine may be too slow to open a channel in the time that it has.
        for (let limit = 1000, said = ""; !/never started the command/.test(said); limit *= 2) {
            const error = await write(as, Deadline.after(limit)).catch((reason: unknown) => reason);
            assert.ok(error instanceof TimeoutError);
            said = error.message;
        }
        assert.equal(isWritten(), false);
    });

    it("reports the signal that killed its command", async () => {
        const host = openHost(HOST, scene.sshd.connection()).bindToMachine(ANY_MACHINE);
        await assert.rejects(host.runCommand("kill -KILL $$", soon()), (error: Error) => {
            assert.ok(error instanceof ConnectionError);
            assert.match(error.message, /the command was terminated on the host before it completed \(SIGKILL\)/);
            return true;
        });
    });

    it("reports only the end of 5 MB of arbitrary output, without control sequences", async () => {
        const host = openHost(HOST, scene.sshd.connection()).bindToMachine(ANY_MACHINE);
        const { exitCode, output } = await runExclusively(
            host,
            "head -c 5000000 /dev/urandom; printf '\\nend\\n'; exit 3",
            {
                stage: "running a hook",
                deadline: soon(),
            },
        );
        assert.equal(exitCode, 3);
        assert.ok(output.length < 50_000 && output.endsWith("end\n"));
        const error = new CommandError({
            stage: "running a hook",
            host: HOST,
            what: "failed",
            exitCode,
            evidence: output,
        });
        assert.doesNotMatch(error.message, /(?!\n|\t)\p{Cc}/u);
    });
});
