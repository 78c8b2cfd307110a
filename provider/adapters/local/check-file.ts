import { createReadStream } from "node:fs";
import { access, constants, readFile, stat } from "node:fs/promises";
import { buffer } from "node:stream/consumers";
import { LocalFileError, messageOf } from "../../basics/errors";
import type { HostFile } from "../../model/inputs";

export async function requireReadable(path: string): Promise<void> {
    await access(path, constants.R_OK);
    if (!(await stat(path)).isFile()) throw new Error("it is not a file");
}

/**
 * The text of a file to be uploaded to a host: its inline `content`, or the local file `source`. For small files only.
 */
export async function readHostFileText({ content = "", source }: HostFile): Promise<string> {
    if (source === undefined) return content;
    return readFile(source, "utf8").catch((cause: unknown) => {
        throw new LocalFileError({ stage: `reading ${source}`, what: messageOf(cause), cause });
    });
}

/** GOARCH by the `e_machine` field of an ELF header. */
const ELF_MACHINES: Readonly<Record<number, string>> = { 0x28: "arm", 0x3e: "amd64", 0xb7: "arm64", 0xf3: "riscv64" };

/** The architecture of a Linux binary. Undefined for any other file, or if it cannot be read, which its upload reports. */
export function readArchitecture(path: string): Promise<string | undefined> {
    return buffer(createReadStream(path, { end: 19 })).then(
        (head) =>
            head.length === 20 && head.toString("latin1", 0, 4) === "\x7fELF"
                ? ELF_MACHINES[head.readUInt16LE(18)]
                : undefined,
        () => undefined,
    );
}

export async function fileContains(path: string, text: string): Promise<boolean> {
    let tail = Buffer.alloc(0);
    for await (const chunk of createReadStream(path, { highWaterMark: 1 << 20 })) {
        const window = Buffer.concat([tail, chunk as Buffer]);
        if (window.includes(text)) return true;
        tail = window.subarray(-Buffer.byteLength(text));
    }
    return false;
}
