/** Replaces a controller while all controllers have one backup directory. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "mocha";
import { sha256Hex } from "../../../provider/basics/hash";
import { BACKUP_DIRECTORY } from "../../../provider/stages/membership/backup-archive";
import { assertCluster } from "./checks";
import { describeOnOwnLab } from "./lab";
import { c1, c2, c3, LAB_DIR, runOn } from "./machines";

const PRESERVED = "/var/lib/pulumi-mke/preserved/20200101T000000Z-etcd-aB3dE5";

describeOnOwnLab("controllers that share their backup directory", { controllers: [c1, c2, c3] }, (lab) => {
    const storage = join(LAB_DIR, "shared");
    const listBackups = (): string[] =>
        readdirSync(storage)
            .filter((name) => name.endsWith(".tar.gz"))
            .map((name) => `${name} ${sha256Hex(readFileSync(join(storage, name)))}`);

    it("keep every backup when one is replaced, and move the files that only it has", async () => {
        // The mount has the type of a local disk, so only its behaviour shows that it is shared.
        for (const machine of [c1, c2, c3])
            await runOn(machine, `mkdir -p ${BACKUP_DIRECTORY} && mount --bind /mnt/shared ${BACKUP_DIRECTORY}`);
        await lab().up({ controllers: [c2] });
        await runOn(c2, `mkdir -p ${PRESERVED} && echo key >${PRESERVED}/ca.key`);
        const earlier = listBackups();
        assert.equal(earlier.length, 2);

        const output = await lab().outputDuring(() => lab().up({ controllers: [c3] }));

        await assertCluster({ controllers: [c1, c3], workers: [], blank: [c2] });
        // Retention keeps five, and may have pruned the oldest.
        assert.ok(listBackups().length >= 5);
        assert.ok(listBackups().includes(earlier[1] ?? ""));
        assert.match(output, /left \d backup files on storage/);
        assert.deepEqual(
            readdirSync(storage).filter((name) => name.startsWith(".pulumi-mke-")),
            [],
        );
        const keys = await Promise.all([c1, c3, c2].map((machine) => runOn(machine, `cat ${PRESERVED}/ca.key; true`)));
        assert.deepEqual([keys.join(""), keys[2]], ["key\n", ""]);
    });
});
