import { shortList } from "../basics/text";
import { manifestsAmong } from "../model/machine/manifest-files";
import { asKnownString, containsUnknown, isObject, objectOrEmpty, type RawObject } from "../model/raw-object";
import type { NodeOutputs } from "../state/outputs";

/** Names the Kubernetes objects that k0s deletes because of an edit of a controller's `files`. */
export function describeManifestEffects(old: NodeOutputs, news: RawObject): string[] {
    if (old.role === "worker") return [];
    const { dataDir } = old.directories ?? old;
    const newDataDir = news["dataDir"] === old.dataDir ? dataDir : (asKnownString(news["dataDir"]) ?? dataDir);
    const isKnown = isObject(news["files"]) || !containsUnknown(news["files"]);
    const before = manifestsAmong(objectOrEmpty(old.files), dataDir);
    const after = manifestsAmong(objectOrEmpty(news["files"]), newDataDir);
    const contentOf = (file: unknown): unknown => objectOrEmpty(file)["content"] ?? objectOrEmpty(file)["sha256"];
    const changed = Object.keys(before).filter((name) => contentOf(before[name]) !== contentOf(after[name]));
    const dropped = changed.filter((name) => isKnown && !(name in after));
    const edited = changed.filter((name) => !dropped.includes(name));
    return [
        dropped.length > 0 &&
            `k0s DELETES the objects of ${dropped.join(", ")}, unless another controller or manifest keeps them`,
        edited.length > 0 && `k0s deletes any object that the edit removes from ${shortList(edited)}`,
    ].filter((text) => text !== false);
}
