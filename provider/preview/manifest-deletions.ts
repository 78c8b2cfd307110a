/** Warns of the objects that a dropped `files` entry may delete, from the inputs alone. */
import { parseManifestObjects } from "../adapters/k0s/manifest-objects";
import { describeDeletion } from "../decide/manifests/messages";
import { except } from "../decide/manifests/stack-facts";
import type { ObjectId } from "../model/machine/manifest-files";
import { asKnownString, objectOrEmpty } from "../model/raw-object";
import { DELETION_EXCEPTION, type ManifestEdit } from "./manifest-effects";

/** Undefined if the remaining manifests have all of its objects. The state lacks the content of a `source` file. */
export function warnOfDeletion(name: string, { before, after }: ManifestEdit): string | undefined {
    const objects = objectsOf(before[name]);
    const remaining = Object.values(after).flatMap((file) => objectsOf(file) ?? []);
    const lost = objects && except(objects, remaining);
    if (lost?.length === 0) return undefined;
    return describeDeletion(`k0s DELETES the objects of ${name}, ${DELETION_EXCEPTION}`, lost ?? []);
}

function objectsOf(file: unknown): ObjectId[] | undefined {
    const content = asKnownString(objectOrEmpty(file)["content"]);
    return content === undefined ? undefined : parseManifestObjects(Buffer.from(content));
}
