import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { after, before, describe, it } from "mocha";
import { sha256OfFile } from "../../../provider/adapters/local/file-checksum";
import { withSharedFile, SharedFile } from "../../../provider/adapters/local/shared-file";

const MIB = 1024 * 1024;

/** A file of so many MiB and a bit, whose chunks each begin with their number, and the places that were read. */
function counted(chunks: number): { readonly file: SharedFile; readonly reads: number[] } {
    const reads: number[] = [];
    const file = new SharedFile(async (position, length) => {
        reads.push(position / MIB);
        return Buffer.alloc(position / MIB < chunks ? length : 7, position / MIB);
    });
    return { file, reads };
}

describe("a shared local file", () => {
    let directory: string;
    before(() => (directory = mkdtempSync(join(tmpdir(), "mke-shared-"))));
    after(() => rmSync(directory, { recursive: true }));

    it("is read from disk once for all concurrent readers", async () => {
        const { file, reads } = counted(3);
        const contents = await Promise.all([1, 2, 3].map(() => buffer(file.read())));
        assert.deepEqual(reads, [0, 1, 2, 3]);
        for (const content of contents) assert.equal(content.length, 3 * MIB + 7);
        assert.ok(contents.every((content) => content.equals(contents[0] ?? Buffer.alloc(0))));
    });

    it("is only partly cached, so a late reader reads from disk again", async () => {
        const { file, reads } = counted(80);
        for await (const _ of file.read());
        reads.length = 0;
        const first = (await file.read().take(1).toArray()) as Buffer[];
        assert.equal(first[0]?.[0], 0);
        assert.equal(reads[0], 0);
    });

    it("is delivered unchanged with its size, even if it is empty", async () => {
        for (const content of [randomBytes(2 * MIB), randomBytes(MIB + 3), Buffer.alloc(0)]) {
            const path = join(directory, "file");
            writeFileSync(path, content);
            await withSharedFile(path, "copying", async ({ size, content: stream }) => {
                assert.equal(size, content.length);
                assert.ok((await buffer(stream)).equals(content));
            });
        }
    });

    it("is named in the error if it is unreadable", async () => {
        const path = join(directory, "none");
        await assert.rejects(
            withSharedFile(path, "copying files", () => assert.fail()),
            { name: "LocalFileError", message: /^copying files: .*none cannot be read: ENOENT/ },
        );
        assert.throws(() => sha256OfFile(path), { code: "ENOENT" });
    });

    it("is hashed once until it changes", async () => {
        const path = join(directory, "hashed");
        writeFileSync(path, "one");
        const sum = sha256OfFile(path);
        assert.equal(await sum, "7692c3ad3540bb803c020b3aee66cd8887123234ea0c6e7143c0add73ff431ed");
        assert.equal(sha256OfFile(path), sum);
        writeFileSync(path, "another");
        assert.notEqual(await sha256OfFile(path), await sum);
    });
});
