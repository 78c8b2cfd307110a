import { gunzipSync } from "node:zlib";
import { bufferOf } from "../../../provider/adapters/backup/bytes";
import { type Entry, type Store, unpack } from "../../../provider/adapters/backup/tar";

const IN_MEMORY: Store = {
    allocate(length) {
        const content = Buffer.alloc(length);
        let filled = 0;
        return { content, append: (chunk) => void (filled += chunk.copy(content, filled)) };
    },
};

/** The entries of a small gzipped archive. */
export async function entriesOf(archive: Buffer): Promise<Entry<Buffer>[]> {
    const entries = await unpack([gunzipSync(archive)], IN_MEMORY);
    return entries.map((entry) => ({ ...entry, content: entry.content && bufferOf(entry.content) }));
}
