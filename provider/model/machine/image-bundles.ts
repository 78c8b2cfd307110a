/**
 * An image bundle is an archive of container images. k0s imports every entry of `<dataDir>/images`, hidden ones
 * included, at each start and 10 s after the directory last changed. It pins the images against garbage collection for
 * as long as their file exists unchanged (k0s 1.36.3, pkg/component/worker/ocibundle.go). It knows a bundle by its path
 * and modification time, so it imports a renamed one again. It imports nothing from a subdirectory.
 */
import { posix } from "node:path";
import { desiredSha256 } from "../options/files";
import type { NodeInputs } from "../inputs";

const RETIRED_DIRECTORY = ".pulumi-mke-retired";

export function imagesDirectory({ dataDir }: Pick<NodeInputs, "dataDir">): string {
    return posix.join(dataDir, "images");
}

export function isImageBundle(path: string, inputs: Pick<NodeInputs, "dataDir">): boolean {
    return posix.dirname(activeBundlePath(path)) === imagesDirectory(inputs);
}

/** The entries of `files` that k0s imports. A controller without a kubelet imports nothing. */
export function imageBundlesOf(inputs: Pick<NodeInputs, "dataDir" | "files" | "role">): NodeInputs["files"] {
    if (inputs.role === "controller") return {};
    return Object.fromEntries(Object.entries(inputs.files).filter(([path]) => isImageBundle(path, inputs)));
}

/**
 * The checksums of the bundles for the new k0s version. The backup before an upgrade omits them, because it restores
 * the old version.
 *
 * An added bundle counts as new only if it replaces a removed one. Otherwise it might belong to the running version:
 * for example, a user may add the old bundle back to `files` while the upgrade is still pending. So the result is empty
 * if more bundles are added than removed, or if a previous checksum is unknown.
 */
export function newBundleChecksums(inputs: NodeInputs, previous: NodeInputs): string[] {
    const previousChecksums = Object.values(imageBundlesOf(previous)).map(desiredSha256);
    if (previousChecksums.includes(undefined)) return [];
    const checksums = Object.values(imageBundlesOf(inputs)).flatMap((file) => desiredSha256(file) ?? []);
    const added = checksums.filter((checksum) => !previousChecksums.includes(checksum));
    const removed = previousChecksums.filter((checksum = "") => !checksums.includes(checksum));
    return added.length <= removed.length ? added : [];
}

/**
 * If this directory exists, upload-begin.sh puts unfinished uploads in it. k0s imports nothing from inside it, and it
 * is on the same file system as the bundles.
 */
export function partialUploadDirectory(inputs: Pick<NodeInputs, "dataDir">): string {
    return posix.join(imagesDirectory(inputs), ".pulumi-mke-partial");
}

/** The temporary path of a bundle that is uploaded before the node joins. */
export function prefetchedBundlePath(path: string, inputs: Pick<NodeInputs, "dataDir">): string {
    return posix.join(partialUploadDirectory(inputs), posix.basename(path));
}

/** Where a new bundle waits for the node's upgrade, if the old bundle has the same path. */
export function nextBundlePath(path: string): string {
    return `${path}.pulumi-mke-next`;
}

/** Where an old bundle waits for a rollback while the new k0s starts, so that this start does not import it. */
export function retiredBundlePath(path: string): string {
    return posix.join(posix.dirname(path), RETIRED_DIRECTORY, posix.basename(path));
}

/** The inverse of `retiredBundlePath`. Returns any other path unchanged. */
export function activeBundlePath(path: string): string {
    return path.replace(`/${RETIRED_DIRECTORY}/`, "/");
}

/** Where a replaced bundle stays until the node is upgraded. */
export function previousBundlePath(path: string): string {
    return `${path}.pulumi-mke-previous`;
}

/** True for a result of `nextBundlePath`. */
export function isNextBundle(path: string): boolean {
    return path.endsWith(nextBundlePath(""));
}

/** True for a bundle under one of pulumi-mke's temporary names. */
export function hasTemporaryName(path: string): boolean {
    return isNextBundle(path) || path.endsWith(previousBundlePath(""));
}
