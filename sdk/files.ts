import type * as pulumi from "@pulumi/pulumi";
import { resolve } from "node:path";
import { sha256OfFile } from "../provider/adapters/local/file-checksum";
import { messageOf } from "../provider/basics/errors";
import { isObject, type RawObject } from "../provider/model/raw-object";
import type { FileArgs } from "./settings-args";
import { mapObjectInput, mapInput } from "./map-input";
import { ProgramError } from "./program-error";
import { sdk } from "./program-sdk";

type Files = Readonly<Record<string, pulumi.Input<FileArgs>>>;
type Text = pulumi.Input<string>;

/**
 * Prepares the `files` input: marks each `content` as secret, and adds the SHA-256 of each `source`. A preview detects
 * changes by that hash, because the provider reads a source only to upload it.
 */
export function filesWithChecksums(files: pulumi.Input<Files>): pulumi.Input<Files> {
    return mapObjectInput(files, (filesByPath) => {
        // An array is invalid. Pass it on, so that the provider's `check` reports it.
        if (Array.isArray(filesByPath)) return filesByPath;
        return Object.fromEntries(
            Object.entries(filesByPath).map(([path, file]) => [
                path,
                mapObjectInput(file, (resolvedFile) => prepareFile(path, resolvedFile)),
            ]),
        );
    });
}

/** Like `filesWithChecksums` for files that contain no Output. Returns plain values, and marks nothing as secret. */
export async function resolveChecksums(files: RawObject): Promise<RawObject> {
    const entries = Object.entries(files).map(async ([path, file]): Promise<[string, unknown]> => {
        if (!isObject(file) || typeof file["source"] !== "string") return [path, file];
        const { source, sha256 } = prepareSource(path, file["source"], file["sha256"] as FileArgs["sha256"]);
        return [path, { ...file, source, sha256: await sha256 }];
    });
    return Object.fromEntries(await Promise.all(entries));
}

function prepareFile(path: string, file: FileArgs): FileArgs {
    const { source, content, sha256 } = file;
    return {
        ...file,
        ...(content !== undefined && { content: sdk.secret(content) }),
        ...(source !== undefined && prepareSource(path, source, sha256)),
    };
}

/** Adds the checksum, and makes `source` absolute, because the provider may have a different working directory. */
function prepareSource(path: string, source: Text, sha256: Text | undefined): { source: Text; sha256: Text } {
    return {
        source: mapInput(source, (value) => (typeof value === "string" ? resolve(value) : value)) as Text,
        sha256: sha256 ?? (mapInput(source, (value) => sourceChecksum(path, value)) as Text),
    };
}

/** Returns undefined if `source` is not a string, which the provider's `check` reports. */
function sourceChecksum(path: string, source: unknown): Promise<string> | undefined {
    if (typeof source !== "string") return undefined;
    const throwUnreadable = (error: unknown): never => {
        throw new ProgramError({
            what: `files[${JSON.stringify(path)}].source cannot be read: ${messageOf(error)}`,
            advice: `Correct the path or the file's permissions. A relative path starts at ${process.cwd()}.`,
        });
    };
    try {
        return sha256OfFile(source).catch(throwUnreadable);
    } catch (error) {
        return throwUnreadable(error);
    }
}
