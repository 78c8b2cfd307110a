import { createReadStream } from "node:fs";
import { access, constants, readFile, stat } from "node:fs/promises";
import type { HostFile } from "../../model/inputs";

export async function requireReadable(path: string): Promise<void> {
    await access(path, constants.R_OK);
    if (!(await stat(path)).isFile()) throw new Error("it is not a file");
}

/**
 * The text of a file to be uploaded to a host: its inline `content`, or the local file `source`. For small files only.
 */
export async function readHostFileText({ content = "", source }: HostFile): Promise<string> {
    return source === undefined ? content : readFile(source, "utf8");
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
