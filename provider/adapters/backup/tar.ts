import { gzipSync } from "node:zlib";
import { Header, Parser, Pax } from "tar";
import { type Bytes, type Chunked, chunksOf } from "./bytes";

const BLOCK = 512;

export interface Entry<Content = Bytes> {
    /** Relative, without a trailing slash. */
    readonly path: string;
    readonly mode: number;
    /** The names of the user and the group, or their numeric IDs if the archive records no names. */
    readonly user: string;
    readonly group: string;
    readonly modified: Date;
    /** undefined for a directory. */
    readonly content: Content | undefined;
}

/** Keeps the content of unpacked files. Each file is appended completely before the next is allocated. */
export interface Store {
    allocate(length: number): { readonly content: Bytes; readonly append: (chunk: Buffer) => void };
}

/** The files and directories of an uncompressed archive, in order. `k0s restore` ignores other entries too. */
export async function unpack(chunks: AsyncIterable<Buffer> | Iterable<Buffer>, store: Store): Promise<Entry[]> {
    const entries: Entry[] = [];
    const parser = new Parser({
        strict: true,
        onReadEntry(entry) {
            const { content, append = () => undefined } = entry.type === "File" ? store.allocate(entry.size) : {};
            entry.on("data", append);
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

/**
 * Writes a gzipped tar archive. Each chunk is compressed as a separate gzip member. Readers accept that, because a
 * backup also consists of concatenated gzip members.
 */
export function* pack(entries: readonly Entry<Bytes | Chunked>[]): Generator<Buffer> {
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
        for (const part of [extended, [block], content === undefined ? [] : chunksOf(content), [padding]])
            for (const chunk of part) yield gzipSync(chunk, { level: 1 });
    }
    yield gzipSync(Buffer.alloc(2 * BLOCK));
}
