import { createCipheriv, createDecipheriv, randomBytes, scrypt } from "node:crypto";
import { Readable } from "node:stream";
import { ReadableStream } from "node:stream/web";
import { promisify } from "node:util";

/** The scrypt cost that `age` uses by default: each passphrase guess costs about one second and 256 MiB. */
const WORK_FACTOR = 18;
const SCRYPT_SALT_LABEL = "age-encryption.org/v1/scrypt";
const SCRYPT_BLOCK_SIZE = 8;
/** `age` accepts up to 22, which takes 4 GiB. */
const MAX_WORK_FACTOR = 22;

export const AGE_HEADER = "age-encryption.org/v1\n";
export const ARMOR_HEADER = "-----BEGIN AGE ENCRYPTED FILE-----";

/** The file cannot be decrypted with this passphrase. This does not imply that the file is damaged. */
export class PassphraseError extends Error {
    constructor(
        message: string,
        readonly advice: string,
    ) {
        super(message);
    }
}

const scryptAsync = promisify<string, Buffer, number, object, Buffer>(scrypt);

/**
 * Encrypts a stream with a passphrase in the `age` format (age-encryption.org/v1). Errors of `content` are passed on
 * unchanged.
 */
export async function encryptWithPassphrase(content: Readable, passphrase: string): Promise<Readable> {
    const { Encrypter, Stanza } = await import("age-encryption");
    const encrypter = new Encrypter();
    // The library's own key derivation is pure JavaScript, and would block the event loop for seconds.
    const salt = randomBytes(16);
    const key = await deriveWrappingKey(passphrase, salt, WORK_FACTOR);
    encrypter.addRecipient({
        wrapFileKey: (fileKey) => [
            new Stanza(
                ["scrypt", toUnpaddedBase64(salt), String(WORK_FACTOR)],
                new Uint8Array(encryptFileKey(key, fileKey)),
            ),
        ],
    });
    // A stream that has already failed would be read as empty.
    if (content.destroyed) throw content.errored ?? new Error("the content ended early");
    const encrypted = await encrypter.encrypt(ReadableStream.from(content));
    return Readable.fromWeb(encrypted as ReadableStream);
}

/** Throws if the passphrase is wrong. The returned stream fails if the content is damaged or incomplete. */
export async function decryptWithPassphrase(content: AsyncIterable<Buffer>, passphrase: string): Promise<Readable> {
    const { Decrypter } = await import("age-encryption");
    const decrypter = new Decrypter();
    decrypter.addIdentity({
        async unwrapFileKey([stanza]: readonly { readonly args: readonly string[]; readonly body: Uint8Array }[]) {
            const [type, salt = "", factor = ""] = stanza?.args ?? [];
            if (stanza === undefined || type !== "scrypt" || !(Number(factor) <= MAX_WORK_FACTOR))
                throw new PassphraseError("it is not encrypted with a passphrase", "Decrypt it with `age -d` first.");
            return decryptFileKey(
                await deriveWrappingKey(passphrase, Buffer.from(salt, "base64"), Number(factor)),
                stanza.body,
            );
        },
    });
    const decrypted = await decrypter.decrypt(ReadableStream.from(content));
    return Readable.fromWeb(decrypted as ReadableStream);
}

/** Decodes the output of `age --armor`. The library's decoder needs the whole file as one string. */
export async function* decodeArmor(content: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    let partialLine = "";
    const decode = (lines: string): Buffer => Buffer.from(lines.replace(/-----.*|\s/g, ""), "base64");
    for await (const chunk of content) {
        const text = partialLine + chunk.toString("latin1");
        const end = text.lastIndexOf("\n") + 1;
        partialLine = text.slice(end);
        yield decode(text.slice(0, end));
    }
    yield decode(partialLine);
}

/** Derives the key that encrypts the file key, as specified in C2SP age.md, "scrypt recipient stanza". */
function deriveWrappingKey(passphrase: string, salt: Buffer, workFactor: number): Promise<Buffer> {
    const N = 2 ** workFactor;
    const options = { N, r: SCRYPT_BLOCK_SIZE, p: 1, maxmem: 2 * 128 * N * SCRYPT_BLOCK_SIZE };
    return scryptAsync(passphrase, Buffer.concat([Buffer.from(SCRYPT_SALT_LABEL), salt]), 32, options);
}

/** A zero nonce is safe, because the key encrypts only this one file key. */
function encryptFileKey(key: Buffer, fileKey: Uint8Array): Buffer {
    const cipher = createCipheriv("chacha20-poly1305", key, Buffer.alloc(12), { authTagLength: 16 });
    return Buffer.concat([cipher.update(fileKey), cipher.final(), cipher.getAuthTag()]);
}

function decryptFileKey(key: Buffer, sealed: Uint8Array): Uint8Array {
    try {
        const cipher = createDecipheriv("chacha20-poly1305", key, Buffer.alloc(12), { authTagLength: 16 });
        cipher.setAuthTag(sealed.subarray(-16));
        return new Uint8Array(Buffer.concat([cipher.update(sealed.subarray(0, -16)), cipher.final()]));
    } catch {
        throw new PassphraseError(
            "the passphrase is wrong",
            "Set PULUMI_MKE_BACKUP_PASSPHRASE to the passphrase that was in use when the backup was taken, normally `backup.passphrase`.",
        );
    }
}

function toUnpaddedBase64(bytes: Buffer): string {
    return bytes.toString("base64").replace(/=+$/, "");
}
