import assert from "node:assert/strict";
import { it } from "mocha";
import { closeAll } from "../../../provider/adapters/ssh/pool";
import { ConnectionError } from "../../../provider/basics/errors";
import { describeOverSshd, soon } from "./over-sshd";
import { MIB, onceAfter, volumePair } from "./volume-pair";

const create = (file: string, size = "9000001"): string => `head -c ${size} /dev/urandom >${file}`;
const write = (file: string, page: number | string): string =>
    `dd if=/dev/urandom of=${file} bs=8K seek=${page} count=1 conv=notrunc status=none`;

describeOverSshd("copying the blocks of large files", (scene) => {
    const { directory, run, digest, copy, apply } = volumePair(scene);
    const isUnchanged = (): Promise<boolean> => scene.host.volumes.isUnchanged(directory("to"), soon());

    async function copyFirst(script: string): Promise<void> {
        run("from", script);
        await apply("reserve");
        await copy("live");
        await apply("checksum");
    }

    for (const pass of ["live", "final"] as const)
        it(`sends only the changed blocks in a ${pass} pass, whatever else changes`, async () => {
            const awkward = String.raw`$'%B1 $(id)\t\\\xff\n'`;
            await copyFirst(
                [create(awkward, "40M"), ...["grows", "shrinks", "holes"].map((name) => create(name))].join(";"),
            );
            run(
                "from",
                `for page in 0 32 3000 5119; do ${write(awkward, "$page")}; done
                echo more >>grows; chown 12:34 grows; chmod 6750 grows; truncate -s 8500000 shrinks
                fallocate -p -o 1M -l 7M holes; truncate -s 30M holes`,
            );
            assert.ok((await copy(pass)) < 2 * MIB);
            assert.equal(digest("to"), digest("from"));
            assert.ok(Number(run("to", "stat -c %b holes")) * 512 < 3 * MIB);
        });

    it("repairs a block that differs without a new time, and notices later writes", async () => {
        await copyFirst(`${create("db")}; touch -d 2001-01-01 db`);
        const damage = `${write("db", 500)}; touch -d 2001-01-01 db`;
        run("to", damage);
        assert.ok((await copy("final")) < MIB);
        assert.equal(digest("to"), digest("from"));
        await copy("confirm");
        assert.equal(await isUnchanged(), true);
        for (const side of ["from", "to"]) run(side, damage);
        await assert.rejects(copy("confirm"), /was written to/);
        assert.equal(await isUnchanged(), false);
    });

    it("fails if a block that arrives is not the one that was checksummed", async () => {
        await copyFirst(create("db"));
        run("from", write("db", 500));
        await assert.rejects(
            copy(
                "final",
                onceAfter(0, () => run("from", write("db", 500))),
            ),
            /the copy differs from the volume: \.\/db/,
        );
    });

    it("follows hard links that are added and broken", async () => {
        await copyFirst(`${create("a")}; ln a b; ${create("c")}`);
        run("from", `rm b; cp -p a b; ln c d; ${write("a", 1)}; ${write("c", 1)}`);
        await copy("final");
        assert.equal(digest("to"), digest("from"));
    });

    it("continues within a file after each dropped connection", async () => {
        run("from", create("db", "64M"));
        await apply("reserve");
        for (const pass of ["live", "final"] as const)
            await assert.rejects(copy(pass, onceAfter(24 * MIB, closeAll)), ConnectionError);
        assert.ok((await copy("final")) < 36 * MIB);
        assert.equal(digest("to"), digest("from"));
    });

    it("tolerates files that shrink, vanish or change their type while their blocks are sent", async () => {
        const fill = `${create("a", "32M")}; for name in b c d; do ${create("$name")}; done`;
        await copyFirst(fill);
        run("from", fill);
        await copy(
            "live",
            onceAfter(MIB, () => run("from", "truncate -s 5 a; rm b c d; mkfifo c; mkdir d")),
        );
        await copy("final");
        assert.equal(digest("to"), digest("from"));
    });

    it("reads the listing of 0.10.0, which has one checksum for each file", async () => {
        await copyFirst(create("db"));
        run(
            "to",
            String.raw`sed -i "/%B/d; /^\.\/db/s/-$/$(sha256sum <db | cut -b 1-64)/" ../.pulumi-mke-move-u/index`,
        );
        assert.equal(await isUnchanged(), true);
        run("from", write("db", 1));
        assert.ok((await copy("final")) < MIB);
        assert.equal(digest("to"), digest("from"));
    });
});
