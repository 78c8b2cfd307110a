import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { it } from "mocha";
import { loadScript } from "../../../provider/adapters/host/scripts";
import { installAlpineMoveTools } from "../../world/support/alpine-tools";
import { skipWithout } from "../../world/support/prerequisites";
import { describeOverSshd, type OverSshd, soon } from "./over-sshd";
import { MIB, onceAfter, volumePair } from "./volume-pair";

const write = (file: string, mebibyte: number, source = "urandom"): string =>
    `dd if=/dev/${source} of=${file} bs=1M seek=${mebibyte} count=1 conv=notrunc status=none`;

function sparseFileTests(scene: OverSshd): void {
    const { directory, run, digest, copy, apply } = volumePair(scene);
    const isUnchanged = (): Promise<boolean> => scene.host.volumes.isUnchanged(directory("to"), soon());

    async function copyFirst(script: string): Promise<void> {
        run("from", script);
        await apply("reserve");
        await copy("live");
        await apply("checksum");
    }

    for (const pass of ["live", "final"] as const)
        it(`follows data, zeros and holes that replace each other in a ${pass} pass`, async () => {
            const forged = String.raw`$'x\n26 GNU.sparse.numblocks=1\n23 GNU.sparse.offset=0\n25 GNU.sparse.numbytes=1\n'`;
            await copyFirst(
                `truncate -s 24M disk ${forged}; ${[2, 4, 6, 23].map((at) => write("disk", at)).join(";")}; ${write("disk", 8, "zero")}`,
            );
            run(
                "from",
                `fallocate -p -o 2M -l 1M disk; ${write("disk", 4, "zero")}; fallocate -p -o 8M -l 1M disk
                ${write("disk", 10, "zero")}; ${write("disk", 12)}; truncate -s 20M disk; ${write(forged, 3)}`,
            );
            assert.ok((await copy(pass)) < 3 * MIB);
            assert.equal(digest("to"), digest("from"));
        });

    it("neither reads nor lists holes, and notices a write into one", async () => {
        await copyFirst(`truncate -s 4G disk empty; ${write("disk", 3000)}`);
        assert.ok((await copy("final")) < MIB);
        assert.equal(run("to", "grep -c %B ../.pulumi-mke-move-u/index"), "6\n");
        assert.equal(await isUnchanged(), true);
        run("to", write("empty", 2000));
        assert.equal(await isUnchanged(), false);
    });

    it("tolerates a sparse file that shrinks while it is sent", async () => {
        run("from", "head -c 32M /dev/urandom >index; truncate -s 40M index; echo 1 >later");
        await apply("reserve");
        await copy(
            "live",
            onceAfter(MIB, () => run("from", "truncate -s 30000008 index")),
        );
        assert.equal(run("to", "cat later"), "1\n");
        await copy("final");
        assert.equal(digest("to"), digest("from"));
    });
}

describeOverSshd("copying sparse files", (scene) => {
    sparseFileTests(scene);

    it("skips the surplus block of a file that shrank and grew again, but only in a live pass", () => {
        volumePair(scene).run("from", "echo 1 >a; echo 2 >b");
        const unpackIn = (pass: string) =>
            spawnSync(
                "sh",
                [
                    "-euc",
                    `${loadScript("prelude")}${loadScript("lib-archive")}
                    { tar -C from/* -c a | head -c 1024; yes | head -c 512; tar -C from/* -c b; } | unpack; cat a b`,
                ],
                {
                    cwd: scene.directory,
                    env: { PATH: process.env["PATH"], PASS: pass, DIRECTORY: "to", work: scene.directory },
                    encoding: "utf8",
                },
            );
        assert.equal(unpackIn("live").stdout, "1\n2\n");
        assert.match(unpackIn("final").stderr, /cannot unpack/);
    });
});

describeOverSshd(
    "copying sparse files on Alpine @long",
    (scene) => {
        sparseFileTests(scene);

        it("tells binary attributes apart that differ only in their order", async function () {
            skipWithout(this, "setfattr");
            const { run, digest, copy, apply } = volumePair(scene);
            run("from", "truncate -s 9M disk; setfattr -n user.a -v 0x0001000200 disk");
            await apply("reserve");
            await copy("live");
            run("from", "setfattr -n user.a -v 0x0002000100 disk");
            await copy("final");
            assert.equal(digest("to"), digest("from"));
        });
    },
    installAlpineMoveTools,
);
