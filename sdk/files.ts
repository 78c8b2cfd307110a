import type * as pulumi from "@pulumi/pulumi";
import { resolve } from "node:path";
import { sha256OfFile } from "../provider/adapters/local/file-sum";
import { messageOf } from "../provider/basics/errors";
import type { FileArgs } from "./settings-args";
import { lift, whenKnown } from "./lift";
import { ProgramError } from "./program-error";
import { sdk } from "./program-sdk";

type Files = Readonly<Record<string, pulumi.Input<FileArgs>>>;

/**
 * Prepares the `files` input: marks each `content` as secret, and adds the SHA-256 of each `source`. A preview detects
 * changes by that hash, because the provider reads a source only to upload it.
 */
export function filesWithChecksums(files: pulumi.Input<Files>): pulumi.Input<Files> {
    return lift(files, (named) => {
        // An array is invalid. Pass it on, so that the provider's `check` reports it.
        if (Array.isArray(named)) return named;
        return Object.fromEntries(
            Object.entries(named).map(([path, file]) => [path, lift(file, (one) => fileOf(path, one))]),
        );
    });
}

function fileOf(path: string, file: FileArgs): FileArgs {
    const { source, content, sha256 } = file;
    return {
        ...file,
        ...(content !== undefined && { content: sdk.secret(content) }),
        ...(source !== undefined && {
            // Make the path absolute, because the provider may have a different working directory.
            source: whenKnown(source, (known) => (typeof known === "string" ? resolve(known) : known)) as typeof source,
            sha256: sha256 ?? (whenKnown(source, (known) => sourceChecksum(path, known)) as pulumi.Input<string>),
        }),
    };
}

/** Returns undefined if `source` is not a string, which the provider's `check` reports. */
function sourceChecksum(path: string, source: unknown): Promise<string> | undefined {
    if (typeof source !== "string") return undefined;
    const unreadable = (error: unknown): never => {
        throw new ProgramError({ what: `files[${JSON.stringify(path)}].source cannot be read: ${messageOf(error)}` });
    };
    try {
        return sha256OfFile(source).catch(unreadable);
    } catch (error) {
        return unreadable(error);
    }
}
