/** Removes the encryption and compression around a backup's tar stream. */
import { pipeline, Readable } from "node:stream";
import { constants, createGunzip, createZstdDecompress } from "node:zlib";
import { AGE_HEADER, ARMOR_HEADER, decryptWithPassphrase, decodeArmor } from "../local/age";
import { peek } from "../local/peek";

/** The archive may be intact, but its format is unsupported or its passphrase is missing. */
export class UnreadableArchiveError extends Error {}

const PEEK_BYTES = 512;
const chunkSize = 1 << 18;
/** The largest window of `zstd --long`. */
const ZSTD_PARAMETERS = { [constants.ZSTD_d_windowLogMax]: 31 };
const DECOMPRESSORS = [
    { magic: /^1f8b/, create: () => createGunzip({ chunkSize }) },
    // pzstd begins with a skippable frame.
    { magic: /^(28b52ffd|5.2a4d18)/, create: () => createZstdDecompress({ chunkSize, params: ZSTD_PARAMETERS }) },
];
const UNSUPPORTED_FORMAT_MAGIC = { zip: "504b0304", xz: "fd377a585a00", bzip2: "425a68" };

/**
 * Returns the tar stream inside `input`. Each layer is recognised by its first bytes, so the layers may be nested in
 * any order. The input is read only once, so it may be a pipe.
 */
export async function unwrapTar(
    input: AsyncIterable<Buffer>,
    passphrase: string | undefined,
): Promise<AsyncIterable<Buffer>> {
    const { head, stream } = await peek(input, PEEK_BYTES);
    const hex = head.toString("hex");
    const decompressor = DECOMPRESSORS.find(({ magic }) => magic.test(hex));
    if (decompressor !== undefined) {
        const compressed = Readable.from(stream, { objectMode: false });
        // The callback can ignore errors, because `pipeline` also passes them to the reader of `unzipped`.
        const unzipped = pipeline(compressed, decompressor.create(), () => undefined);
        return unwrapTar(unzipped, passphrase);
    }
    if (head.toString().trimStart().startsWith(ARMOR_HEADER)) return unwrapTar(decodeArmor(stream), passphrase);
    if (head.toString().startsWith(AGE_HEADER)) {
        if (passphrase === undefined)
            throw new UnreadableArchiveError("it is encrypted, and PULUMI_MKE_BACKUP_PASSPHRASE is not set");
        return unwrapTar(await decryptWithPassphrase(stream, passphrase), passphrase);
    }
    const [format] = Object.entries(UNSUPPORTED_FORMAT_MAGIC).find(([, magic]) => hex.startsWith(magic)) ?? [];
    if (format !== undefined)
        throw new UnreadableArchiveError(`its format is ${format}; convert it to .tar or .tar.gz`);
    return stream;
}
