/** Tar archives in memory, so that the keys in a backup never reach the local disk unencrypted. */
import { gzipSync } from "node:zlib";
import { Header, Parser, Pax } from "tar";

const BLOCK = 512;
const CHUNK = 1 << 20;

export interface Entry {
    /** Relative, without a trailing slash. */
    readonly path: string;
    readonly mode: number;
    /** Names, or numbers if the archive has no names. */
    readonly user: string;
    readonly group: string;
    readonly modified: Date;
    /** undefined for a directory. */
    readonly content: Buffer | undefined;
}

/** The files and directories of an uncompressed archive, in order. `k0s restore` ignores other entries too. */
export async function unpack(chunks: AsyncIterable<Buffer> | Iterable<Buffer>): Promise<Entry[]> {
    const entries: Entry[] = [];
    const parser = new Parser({
        strict: true,
        onReadEntry(entry) {
            const content = entry.type === "File" ? Buffer.alloc(entry.size) : undefined;
            let filled = 0;
            entry.on(
                "data",
                (chunk: Buffer) => void (filled += content === undefined ? 0 : chunk.copy(content, filled)),
            );
            if (content === undefined && entry.type !== "Directory") return;
            entries.push({
                path: entry.path.replace(/\/$/, ""),
                mode: (entry.mode ?? 0) & 0o7777,
                user: entry.uname || String(entry.uid ?? 0),
                group: entry.gname || String(entry.gid ?? 0),
                modified: entry.mtime ?? new Date(0),
                content,
            });
        },
    });
    const parsed = new Promise((resolve, reject) => parser.on("end", resolve).on("error", reject));
    const feed = async (): Promise<void> => {
        for await (const chunk of chunks) parser.write(chunk);
        parser.end();
    };
    await Promise.all([feed(), parsed]);
    return entries;
}

/** A gzipped archive. Each chunk is a gzip member, as the two parts of a backup are. */
export function* pack(entries: readonly Entry[]): Generator<Buffer> {
    for (const { path, mode, user, group, modified, content } of entries) {
        const size = content?.length ?? 0;
        const type = content === undefined ? "Directory" : "File";
        const header = new Header({
            path,
            mode,
            size,
            type,
            uid: 0,
            gid: 0,
            uname: user,
            gname: group,
            mtime: modified,
        });
        const block = Buffer.alloc(BLOCK);
        const extended = header.encode(block) ? [new Pax({ path, size }).encode()] : [];
        const padding = Buffer.alloc((BLOCK - (size % BLOCK)) % BLOCK);
        for (const chunk of [...extended, block, ...chunksOf(content ?? Buffer.alloc(0)), padding])
            yield gzipSync(chunk, { level: 1 });
    }
    yield gzipSync(Buffer.alloc(2 * BLOCK));
}

export function* chunksOf(content: Buffer): Generator<Buffer> {
    for (let at = 0; at < content.length; at += CHUNK) yield content.subarray(at, at + CHUNK);
}
