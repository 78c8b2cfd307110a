import { Readable } from "node:stream";
import { peek } from "../local/peek";

const SIGNATURES = [
    { format: "file", offset: 0, magic: "\x7fELF" },
    { format: "tar", offset: 0, magic: "\x1f\x8b" },
    { format: "tar", offset: 0, magic: "\x28\xb5\x2f\xfd" },
    { format: "tar", offset: 257, magic: "ustar" },
] as const;
const HEAD_BYTES = Math.max(...SIGNATURES.map(({ offset, magic }) => offset + magic.length));

interface DetectedBlob {
    /** `file` is a bare ELF executable. `tar` is an archive: plain, gzip or zstd. Undefined if no signature matches. */
    readonly format: (typeof SIGNATURES)[number]["format"] | undefined;
    /** The whole blob. Destroying this stream destroys the source. */
    readonly content: Readable;
}

/** Detects a blob's format from its first bytes: `oras push` labels every file as a tar archive by default. */
export async function detectFormat(blob: Readable): Promise<DetectedBlob> {
    const { head, stream } = await peek(blob, HEAD_BYTES);
    const content = Readable.from(stream, { objectMode: false });
    // Destroy the source directly, because the generator cannot be interrupted while it waits for a stalled source.
    const destroy = content._destroy.bind(content);
    content._destroy = (error, done) => {
        blob.destroy();
        destroy(error, done);
    };
    const text = head.toString("latin1");
    return { format: SIGNATURES.find(({ offset, magic }) => text.startsWith(magic, offset))?.format, content };
}
