import { formatList, shortList } from "../basics/text";
import { manifestsAmong } from "../model/machine/manifest-files";
import { asKnownString, containsUnknown, isObject, objectOrEmpty, type RawObject } from "../model/raw-object";
import type { NodeOutputs } from "../state/outputs";

/** Only the cluster knows whether that is so. */
export const DELETION_EXCEPTION = "unless the file or one of them is older than its entry, or is still declared";

/** The manifests in a controller's `files` input, by name. */
export interface ManifestEdit extends Readonly<Record<"before" | "after", RawObject>> {
    readonly dropped: readonly string[];
    readonly edited: readonly string[];
}

export function manifestEditOf(old: NodeOutputs, news: RawObject): ManifestEdit {
    const { dataDir } = old.directories ?? old;
    const newDataDir = news["dataDir"] === old.dataDir ? dataDir : (asKnownString(news["dataDir"]) ?? dataDir);
    const isKnown = isObject(news["files"]) || !containsUnknown(news["files"]);
    const before = old.role === "worker" ? {} : manifestsAmong(objectOrEmpty(old.files), dataDir);
    const after = manifestsAmong(objectOrEmpty(news["files"]), newDataDir);
    const contentOf = (file: unknown): unknown => objectOrEmpty(file)["content"] ?? objectOrEmpty(file)["sha256"];
    const changed = Object.keys(before).filter((name) => contentOf(before[name]) !== contentOf(after[name]));
    const dropped = changed.filter((name) => isKnown && !(name in after));
    return { before, after, dropped, edited: changed.filter((name) => !dropped.includes(name)) };
}

/** Names the Kubernetes objects that k0s deletes because of an edit of a controller's `files`. */
export function describeManifestEffects(old: NodeOutputs, news: RawObject): string[] {
    const { dropped, edited } = manifestEditOf(old, news);
    return [
        dropped.length > 0 && `k0s DELETES the objects of ${formatList(dropped)}, ${DELETION_EXCEPTION}`,
        edited.length > 0 && `k0s deletes any object that the edit removes from ${shortList(edited)}`,
    ].filter((text) => text !== false);
}
