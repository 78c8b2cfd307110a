import assert from "node:assert/strict";
import { before, it } from "mocha";
import { skipWithout } from "../../world/support/prerequisites";
import { describeOverSshd } from "./over-sshd";
import { MIB, onceAfter, volumePair } from "./volume-pair";

const TREE = String.raw`mkdir -p a/b $'odd .%\t\\\n\xff '; echo 1 >a/b/file; echo 2 >top; mkfifo pipe; ln -s /x a/link`;
const TAG_DIRECTORIES = "find . -type d -exec setfattr -n user.tag -v 1 {} + -exec setfacl -m u:7:rx,d:u:7:rx {} +";
const UNTAG_DIRECTORIES = "find . -type d -exec setfattr -x user.tag {} + -exec setfacl -b {} +";

describeOverSshd("the metadata of a volume's copy", (scene) => {
    const { run, digest, copy, apply } = volumePair(scene);

    before(function () {
        skipWithout(this, "setfacl", "setfattr");
    });

    async function finish(): Promise<number> {
        const bytes = await copy("final");
        assert.equal(digest("to"), digest("from"));
        return bytes;
    }

    it("inherits no ACL, group or setgid bit from the target's parent", async () => {
        run("from", TREE);
        run("to", 'cd ..; rmdir "$0"; chgrp 9 .; chmod 2775 .; setfacl -m d:u:1234:rwx .');
        await apply("reserve");
        await copy("live");
        await finish();
    });

    it("drops the ACLs that a copy by 0.10.0 has inherited", async () => {
        run("from", TREE);
        await apply("reserve");
        await copy("live");
        run(
            "to",
            "setfacl -R -n -m u:1234:r,d:u:1234:r .; touch -d 2001-01-01 a; rm -f ../.pulumi-mke-move-u/acls-cleared",
        );
        await finish();
    });

    for (const pass of ["live", "final"] as const)
        it(`drops what is removed from directories after a ${pass} pass`, async () => {
            run("from", `${TREE}; ${TAG_DIRECTORIES}; chmod g+s . a`);
            await apply("reserve");
            await copy(pass);
            run("from", `${UNTAG_DIRECTORIES}; chmod g-s . a; echo 3 >a/new`);
            await finish();
        });

    it("repeats a final pass without copying again, or passing on a default ACL", async () => {
        run("from", `${TREE}; head -c 1M /dev/urandom >a/data; ${TAG_DIRECTORIES}`);
        await apply("reserve");
        await copy("final");
        run("from", "echo 3 >>top");
        assert.ok((await finish()) < MIB);
    });

    it("follows the attributes and keeps the capabilities of large files", async () => {
        const grant = "setfattr -n security.capability -v 0x0100000200200000000000000000000000000000 capable";
        run(
            "from",
            `truncate -s 9M changed removed capable; head -c 9M /dev/urandom >kept
            setfattr -n user.tag -v 1 changed removed kept; ${grant}`,
        );
        await apply("reserve");
        await copy("live");
        run("from", `echo 1 | tee -a *; setfattr -n user.tag -v 2 changed; setfattr -x user.tag removed; ${grant}`);
        assert.ok((await finish()) < MIB);
    });

    it("tolerates paths that change their type after the listing", async () => {
        run("from", "mkdir -p a/sub b/sub c/sub d/sub e/sub; touch {a..e}/sub/file f g; ln g h");
        await apply("reserve");
        const change = "rm -r a b c d f g; echo 1 >a; ln -s e b; ln -s ../nowhere c; mkdir f; setfacl -m d:u:7:r f";
        await copy(
            "live",
            onceAfter(0, () => run("from", change)),
        );
        await finish();
    });
});
