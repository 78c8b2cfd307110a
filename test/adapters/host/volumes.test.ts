import assert from "node:assert/strict";
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { it } from "mocha";
import { closeAll } from "../../../provider/adapters/ssh/pool";
import { CommandError, ConnectionError } from "../../../provider/basics/errors";
import { describeOverSshd, soon } from "./over-sshd";
import { MIB, volumePair } from "./volume-pair";

const setAttribute = (value: string): string => `python3 -c 'import os; os.setxattr("owned", "user.tag", b"${value}")'`;
const AWKWARD_FILES = String.raw`
    mkdir -p a/b a.b; echo 1 >a/b/file; ln a/b/file link; ln -s /nowhere dangling; ln -s a inside; mkfifo pipe
    for name in -rf ' space ' 'back\nslash' '%0A' '$(id)' '*' $'new\nline\n' $'tab\t' $'\x01\r' $'\xff'; do echo "$name" >"./$name"; done
    echo 2 >owned; chown 1234:5678 owned .; chmod 4750 owned; chmod 2770 .; touch -d '2001-01-01 00:00:00.5' owned a
    truncate -s 16M sparse; echo 3 >>sparse; head -c 1M /dev/urandom >large; ${setAttribute("old")}`;

describeOverSshd("copying a volume's directory", (scene) => {
    const { directory, run, digest, copy, apply } = volumePair(scene);
    const contentOfTarget = async () => (await scene.host.volumes.describe(directory("to"), soon())).content;

    it("keeps all metadata, and sends only the changes in the final pass", async () => {
        run("from", AWKWARD_FILES);
        await apply("reserve");
        await copy("live");
        await apply("checksum");
        assert.equal(digest("to"), digest("from"));
        assert.ok(Number(run("to", "stat -c %b sparse")) < 1000);
        run(
            "from",
            `mv a c; rm -r ./-rf inside a.b; mkdir inside; echo 4 >inside/x; ln -s c a.b; ${setAttribute("new")}`,
        );
        assert.ok((await copy("final")) < MIB);
        assert.equal(digest("to"), digest("from"));
    });

    it("finds a difference that sizes and times do not show, and any write after the final pass", async () => {
        run("from", "echo right >file; touch -d 2001-01-01 file");
        await apply("reserve");
        await copy("live");
        await apply("checksum");
        run("to", "echo wrong >file; touch -d 2001-01-01 file");
        await copy("final");
        assert.equal(run("to", "cat file"), "right\n");
        await copy("confirm");
        assert.equal(await scene.host.volumes.isUnchanged(directory("to"), soon()), true);
        for (const side of ["from", "to"]) run(side, "echo later >file; touch -d 2001-01-01 file");
        await assert.rejects(copy("confirm"), /was written to/);
        assert.equal(await scene.host.volumes.isUnchanged(directory("to"), soon()), false);
    });

    it("grants no access that the source does not, and takes a changed link for a write", async () => {
        // A default ACL that gives user 1234 all rights.
        const acl = "02000000 01000700ffffffff 02000700d2040000 04000500ffffffff 10000700ffffffff 20000000ffffffff";
        run(
            "from",
            `echo 1 >file; ln -s v1 current; python3 -c 'import os; os.setxattr(".", "system.posix_acl_default", bytes.fromhex("${acl}"))'`,
        );
        await apply("reserve");
        await copy("live");
        run("from", "echo 2 >>file");
        await copy("final");
        assert.deepEqual([digest("to"), run("to", "stat -c %a ..")], [digest("from"), "700\n"]);
        run("to", "chgrp 9 file");
        assert.equal(await scene.host.volumes.isUnchanged(directory("to"), soon()), true);
        run("to", "ln -sfn v2 current");
        assert.equal(await scene.host.volumes.isUnchanged(directory("to"), soon()), false);
    });

    it("continues after a dropped connection, without the files that had arrived", async () => {
        run("from", "for n in $(seq 32); do head -c 1M /dev/urandom >$n; done");
        await apply("reserve");
        await assert.rejects(
            copy("live", (bytes) => bytes > 16 * MIB && closeAll()),
            ConnectionError,
        );
        assert.ok((await copy("final")) < 28 * MIB);
        assert.equal(digest("to"), digest("from"));
    });

    it("neither overwrites nor deletes content that is not a copy of the volume", async () => {
        run("from", "touch ours");
        run("to", "touch theirs");
        await assert.rejects(apply("reserve"), /is not empty/);
        await assert.rejects(copy("live"), /is not reserved/);
        await apply("discard");
        assert.deepEqual([await contentOfTarget(), readdirSync(directory("to").path)], ["data", ["theirs"]]);
        await apply("retire");
        assert.equal(await contentOfTarget(), "copy");
        run("to", "touch newer");
        assert.equal(await contentOfTarget(), "data");
    });

    it("fails for a missing source, and leaves nothing after a discard", async () => {
        await apply("reserve");
        await assert.rejects(copy("final"), CommandError);
        await apply("discard");
        assert.deepEqual([existsSync(directory("from").path), readdirSync(join(scene.directory, "to"))], [false, []]);
    });
});
