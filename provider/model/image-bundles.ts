/**
 * k0s imports every entry of `<dataDir>/images`, hidden ones included, at each start and 10 s after the directory last
 * changed. It pins the images against garbage collection for as long as their file exists unchanged (k0s 1.36.3,
 * pkg/component/worker/ocibundle.go).
 */
import { posix } from "node:path";
import { desiredSha256 } from "./files";
import type { NodeInputs } from "./inputs";

export function imagesDirectory({ dataDir }: Pick<NodeInputs, "dataDir">): string {
    return posix.join(dataDir, "images");
}

export function isBundle(path: string, inputs: Pick<NodeInputs, "dataDir">): boolean {
    return posix.dirname(path) === imagesDirectory(inputs);
}

/** The entries of `files` that k0s imports. A controller without a kubelet imports nothing. */
export function bundlesOf(inputs: Pick<NodeInputs, "dataDir" | "files" | "role">): NodeInputs["files"] {
    if (inputs.role === "controller") return {};
    return Object.fromEntries(Object.entries(inputs.files).filter(([path]) => isBundle(path, inputs)));
}

/**
 * The checksums of the bundles that replace previous ones, which the backup before an upgrade can omit. Empty if a
 * previous checksum is unknown, or if more bundles are added than removed, because a restore may then need an added
 * bundle. For example, if `files` changes from `{new}` to `{old, new}` while the upgrade is deferred to a later run,
 * the added bundle belongs to the running version.
 */
export function newBundleChecksums(inputs: NodeInputs, previous: NodeInputs): string[] {
    const known = Object.values(bundlesOf(previous)).map(desiredSha256);
    if (known.includes(undefined)) return [];
    const sums = Object.values(bundlesOf(inputs)).flatMap((file) => desiredSha256(file) ?? []);
    const added = sums.filter((sum) => !known.includes(sum));
    const removed = known.filter((sum = "") => !sums.includes(sum));
    return added.length <= removed.length ? added : [];
}

/**
 * If this directory exists, upload-begin.sh puts unfinished uploads in it. k0s imports nothing from inside it, and it
 * is on the same file system as the bundles.
 */
export function partialDirectory(inputs: Pick<NodeInputs, "dataDir">): string {
    return posix.join(imagesDirectory(inputs), ".pulumi-mke-partial");
}

/** The temporary path of a bundle that is uploaded before the node joins. */
export function prefetchedBundle(path: string, inputs: Pick<NodeInputs, "dataDir">): string {
    return posix.join(partialDirectory(inputs), posix.basename(path));
}

/** Where a replaced bundle stays until the node is upgraded. */
export function previousBundle(path: string): string {
    return `${path}.pulumi-mke-previous`;
}
