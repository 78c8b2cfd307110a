/** Removes the encryption and compression around a backup's tar stream. */
import { pipeline, Readable } from "node:stream";
import { createGunzip } from "node:zlib";
import { AGE_HEADER, ARMOR_HEADER, decryptWithPassphrase, withoutArmor } from "../local/age";

/** The archive may be intact, but its format is unsupported or its passphrase is missing. */
export class UnreadableArchive extends Error {}

const HEAD = 512;
const GZIP = "1f8b";
const OTHER_FORMATS = { zip: "504b0304", xz: "fd377a585a00", zstd: "28b52ffd", bzip2: "425a68" };

/**
 * Returns the tar stream inside `input`. Each layer is recognised by its first bytes, so the layers may be nested in
 * any order. The input is read only once, so it may be a pipe.
 */
export async function tarIn(
    input: AsyncIterable<Buffer>,
    passphrase: string | undefined,
): Promise<AsyncIterable<Buffer>> {
    const { head, all } = await peek(input);
    const hex = head.toString("hex");
    if (hex.startsWith(GZIP)) {
        // The callback can ignore errors, because `pipeline` also passes them to the reader of `unzipped`.
        const unzipped = pipeline(
            Readable.from(all, { objectMode: false }),
            createGunzip({ chunkSize: 1 << 18 }),
            () => undefined,
        );
        return tarIn(unzipped, passphrase);
    }
    if (head.toString().trimStart().startsWith(ARMOR_HEADER)) return tarIn(withoutArmor(all), passphrase);
    if (head.toString().startsWith(AGE_HEADER)) {
        if (passphrase === undefined)
            throw new UnreadableArchive("it is encrypted, and PULUMI_MKE_BACKUP_PASSPHRASE is not set");
        return tarIn(await decryptWithPassphrase(all, passphrase), passphrase);
    }
    const [format] = Object.entries(OTHER_FORMATS).find(([, magic]) => hex.startsWith(magic)) ?? [];
    if (format !== undefined) throw new UnreadableArchive(`it is a ${format} file; convert it to .tar or .tar.gz`);
    return all;
}

async function peek(input: AsyncIterable<Buffer>): Promise<{ head: Buffer; all: AsyncIterable<Buffer> }> {
    const iterator = input[Symbol.asyncIterator]();
    let start = Buffer.alloc(0);
    while (start.length < HEAD) {
        const next = await iterator.next();
        if (next.done === true) break;
        start = Buffer.concat([start, next.value]);
    }
    async function* all(): AsyncGenerator<Buffer> {
        yield start;
        yield* { [Symbol.asyncIterator]: () => iterator };
    }
    return { head: start.subarray(0, HEAD), all: all() };
}
