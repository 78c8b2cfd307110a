import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import {
    chmodSync,
    chownSync,
    existsSync,
    mkdirSync,
    mkdtempSync,
    readdirSync,
    rmSync,
    statSync,
    symlinkSync,
    utimesSync,
    writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, afterEach, before, describe, it } from "mocha";
import type { HostAssets } from "../../../provider/adapters/host/host-assets";
import { openHost } from "../../../provider/adapters/ssh/pool";
import { CommandError, InputError } from "../../../provider/basics/errors";
import { skipWithout } from "../../world/support/prerequisites";
import { SSHD_PREREQUISITES, TestSshd } from "../../world/support/sshd";
import { soon } from "./over-sshd";

/** Nobody's. */
const NUMBER = 54321;

describe("files with owners over a real sshd", () => {
    let stop = (): void => undefined;
    let assets: HostAssets;
    let directory: string;

    before(async function () {
        skipWithout(this, ...SSHD_PREREQUISITES);
        const sshd = await TestSshd.start();
        stop = () => sshd.stop();
        ({ assets } = openHost("127.0.0.1", sshd.connection()).bindToMachine({ machineId: "" }));
    });
    before(() => (directory = mkdtempSync(join(tmpdir(), "mke-material-"))));
    afterEach(() => {
        for (const entry of readdirSync(directory)) rmSync(join(directory, entry), { recursive: true });
    });
    after(() => {
        rmSync(directory, { recursive: true, force: true });
        stop();
    });

    it("are described in one answer: kind, mode, owner by name or number, and sum; links are followed", async () => {
        const at = (name: string): string => join(directory, name);
        writeFileSync(at("it's a file"), "content");
        chmodSync(at("it's a file"), 0o640);
        writeFileSync(at("nameless"), "");
        chownSync(at("nameless"), NUMBER, NUMBER);
        mkdirSync(at("dir"), { mode: 0o711 });
        symlinkSync("it's a file", at("link"));
        symlinkSync("nowhere", at("dangling"));
        const paths = ["it's a file", "nameless", "dir", "link", "dangling", "none"].map(at);
        const found = await assets.statFiles([...paths, "/dev/null"], soon());
        const sum = createHash("sha256").update("content").digest("hex");
        assert.deepEqual(
            found.map(({ kind, mode, user, group, sha256 }) => [kind, mode, user, group, sha256?.slice(0, 8)]),
            [
                ["file", 0o640, "root", "root", sum.slice(0, 8)],
                ["file", 0o644, String(NUMBER), String(NUMBER), "e3b0c442"],
                ["directory", 0o711, "root", "root", undefined],
                ["file", 0o640, "root", "root", sum.slice(0, 8)],
                ["absent", 0, "", "", undefined],
                ["absent", 0, "", "", undefined],
                ["other", 0o666, "root", "root", undefined],
            ],
        );
    });

    it("are listed in a directory and in those below it, no deeper", async () => {
        mkdirSync(join(directory, "certs.d/docker.io/deep"), { recursive: true });
        for (const name of ["a.toml", "certs.d/b", "certs.d/docker.io/hosts.toml"]) {
            writeFileSync(join(directory, name), "");
        }
        assert.deepEqual(await assets.listFiles(directory, soon()), [
            join(directory, "a.toml"),
            join(directory, "certs.d/b"),
        ]);
        assert.deepEqual(await assets.listFiles(join(directory, "none"), soon()), []);
        utimesSync(join(directory, "certs.d/b"), 1, 1700);
        const times = await assets.listFileTimes(directory, soon());
        assert.deepEqual([times.size, times.get(join(directory, "certs.d/b"))], [2, 1700]);
    });

    it("are listed at any depth below the matching directories, but not through a symlink", async () => {
        for (const name of ["1-etcd/member/snap", "other"]) mkdirSync(join(directory, name), { recursive: true });
        for (const name of ["1-etcd/member/snap/db", "other/key"]) writeFileSync(join(directory, name), "");
        for (const name of ["1-etcd/pki", "2-etcd"]) symlinkSync(join(directory, "other"), join(directory, name));
        assert.deepEqual(await assets.listTrees(directory, "?-etcd", soon()), [
            join(directory, "1-etcd/member/snap/db"),
        ]);
    });

    it("get directories of their own mode, and leave those that exist as they are", async () => {
        const there = join(directory, "there");
        mkdirSync(there, { mode: 0o755 });
        const inner = join(there, "in ner");
        const wanted = [
            { path: there, mode: 0o700 },
            { path: inner, mode: 0o750 },
        ];
        await assets.makeDirectories(wanted, soon());
        assert.deepEqual([statSync(there).mode & 0o777, statSync(inner).mode & 0o777], [0o755, 0o750]);
        await assert.rejects(
            assets.makeDirectories([{ path: join(directory, "x/y"), mode: 0o755 }], soon()),
            CommandError,
        );
    });

    it("get owner and mode by name or number, but not through a link", async () => {
        const file = join(directory, "a file");
        const link = join(directory, "link");
        writeFileSync(file, "");
        symlinkSync(file, link);
        await assets.setOwnerAndMode([{ path: file, mode: 0o640, user: "nobody", group: String(NUMBER) }], soon());
        const { uid, gid, mode } = statSync(file);
        assert.deepEqual([uid, gid, mode & 0o777], [65534, NUMBER, 0o640]);
        const owner = { mode: 0o600, user: "root", group: "root" };
        await assert.rejects(assets.setOwnerAndMode([{ path: link, ...owner }], soon()), /symbolic link/);
        await assert.rejects(
            assets.setOwnerAndMode([{ path: file, ...owner, user: "no-such-user" }], soon()),
            CommandError,
        );
    });

    it("have owners the host may not know", async () => {
        const names = { users: ["root", "no-such-user", "0"], groups: ["root", "no-such-group", "12"] };
        assert.deepEqual(await assets.findUnknownAccounts(names, soon()), {
            users: ["no-such-user"],
            groups: ["no-such-group"],
        });
    });

    it("are removed with the directories that are empty then, and nothing else", async () => {
        const at = (name: string): string => join(directory, name);
        mkdirSync(at("ours/inner"), { recursive: true });
        mkdirSync(at("shared"));
        for (const name of ["ours/inner/a", "shared/ours", "shared/theirs"]) writeFileSync(at(name), "");
        symlinkSync(at("shared"), at("link"));
        const left = await assets.remove(
            [at("ours/inner/a"), at("shared/ours"), at("gone"), at("shared")],
            [at("ours/inner"), at("ours"), at("shared"), at("link")],
            soon(),
        );
        assert.deepEqual(left, [`${at("shared")} (a directory)`]);
        assert.deepEqual(readdirSync(directory).sort(), ["link", "shared"]);
        assert.ok(existsSync(at("shared/theirs")));
    });

    it("whose paths hold a line break are refused before anything is sent", async () => {
        await assert.rejects(assets.statFiles(["/a\n/etc/passwd"], soon()), InputError);
    });
});
