import { createReadStream } from "node:fs";
import { Readable } from "node:stream";
import { Parser } from "tar";
import type { HostFile } from "../../model/inputs";

/** The file that lists the images: index.json in an OCI archive, manifest.json in one from `docker save`. */
const INDEX_FILE_PATTERN = /^(\.\/)?(index|manifest)\.json$/;
const IMAGE_NAME_PATTERN = /"([^"\s]+\/[^"\s]+:[^"\s]+)"/g;

/** The image names in a bundle's index; undefined if the file is not an image archive that can be read. */
export async function listBundleImages({ source, content = "" }: HostFile): Promise<string[] | undefined> {
    const chunks: Buffer[] = [];
    const parser = new Parser({
        strict: true,
        filter: (path) => INDEX_FILE_PATTERN.test(path),
        onReadEntry: (entry) => void entry.on("data", (chunk: Buffer) => void chunks.push(chunk)),
    });
    const input = source === undefined ? Readable.from([Buffer.from(content)]) : createReadStream(source);
    const isParsed = await new Promise<boolean>((resolve) => {
        parser.on("end", () => resolve(true)).on("error", () => resolve(false));
        input.on("error", () => resolve(false)).pipe(parser);
    });
    input.destroy();
    if (!isParsed || chunks.length === 0) return undefined;
    return [...Buffer.concat(chunks).toString().matchAll(IMAGE_NAME_PATTERN)].map(([, name = ""]) => name);
}
