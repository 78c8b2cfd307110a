import type * as pulumi from "@pulumi/pulumi";
import { resolve } from "node:path";
import { sumOfFile } from "../provider/adapters/local/file-sum";
import { messageOf } from "../provider/basics/errors";
import type { FileArgs } from "./settings-args";
import { lift, whenKnown } from "./lift";
import { ProgramError } from "./program-error";
import { sdk } from "./program-sdk";

type Files = Readonly<Record<string, pulumi.Input<FileArgs>>>;

/**
 * Each with its content as a secret, or with the hash of its source, by which a preview tells what will change: the provider reads a
 * source only to copy it.
 */
export function filesWithSums(files: pulumi.Input<Files>): pulumi.Input<Files> {
    return lift(files, (named) => {
        // Left for `check`, as all that is no record.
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
            // The provider may run in another folder than the program.
            source: whenKnown(source, (known) => (typeof known === "string" ? resolve(known) : known)) as typeof source,
            sha256: sha256 ?? (whenKnown(source, (known) => sumOf(path, known)) as pulumi.Input<string>),
        }),
    };
}

/** What is no text is left for `check`. */
function sumOf(path: string, source: unknown): Promise<string> | undefined {
    if (typeof source !== "string") return undefined;
    const unreadable = (error: unknown): never => {
        throw new ProgramError({ what: `files[${JSON.stringify(path)}].source cannot be read: ${messageOf(error)}` });
    };
    try {
        return sumOfFile(source).catch(unreadable);
    } catch (error) {
        return unreadable(error);
    }
}
