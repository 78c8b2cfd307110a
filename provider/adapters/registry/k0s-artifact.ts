import { posix } from "node:path";
import { PassThrough, type Readable } from "node:stream";
import type { Deadline } from "../../basics/deadline";
import { messageOf, RefusedError } from "../../basics/errors";
import { asArray, asString, objectOrEmpty, type RawObject } from "../../model/raw-object";
import { extractFile } from "./archive";
import type { Registry } from "./client";
import type { ArtifactReference } from "./reference";
import { detectFormat } from "./blob-format";

/** The artifact's layer that is, or contains, the k0s binary. */
export interface K0sLayer {
    readonly digest: string;
    readonly size: number;
    /**
     * The format to assume if the content's first bytes do not identify it. A plain tar media type does not imply
     * `tar`, because the `oras` CLI gives that type to any file by default.
     */
    readonly fallbackFormat: "file" | "tar";
}

/** The k0s binary as a stream. The consumer must verify `size` and `sha256` if they are set. */
export interface K0sBinaryStream {
    readonly content: Readable;
    readonly size?: number;
    readonly sha256?: string;
}

const TITLE_ANNOTATION = "org.opencontainers.image.title";
const BINARY_NAME = "k0s";
const SHA256 = /^sha256:[0-9a-f]{64}$/;

/** Resolves a reference to its layer, through the platform index if there is one. `arch` is a GOARCH value. */
export async function findK0sLayer(
    registry: Registry,
    { repository, reference }: ArtifactReference,
    arch: string,
    deadline: Deadline,
): Promise<K0sLayer> {
    const readManifest = async (tagOrDigest: string): Promise<RawObject> =>
        objectOrEmpty(await registry.manifest(repository, tagOrDigest, deadline));
    const manifestOrIndex = await readManifest(reference);
    const isIndex = Array.isArray(manifestOrIndex["manifests"]);
    const manifest = isIndex
        ? await readManifest(choosePlatform(listDescriptors(manifestOrIndex, "manifests"), arch))
        : manifestOrIndex;
    return chooseLayer(listDescriptors(manifest, "layers"));
}

/** The manifest's descriptors. A malformed entry becomes an empty object. */
function listDescriptors(manifest: RawObject, name: "manifests" | "layers"): readonly RawObject[] {
    return asArray(manifest[name]).map(objectOrEmpty);
}

/** Digest of the manifest for linux on that architecture. */
function choosePlatform(manifests: readonly RawObject[], arch: string): string {
    const platformOf = ({ platform }: RawObject): string => {
        const { os, architecture } = objectOrEmpty(platform);
        return `${asString(os) ?? "?"}/${asString(architecture) ?? "?"}`;
    };
    const digest = asString(manifests.find((manifest) => platformOf(manifest) === `linux/${arch}`)?.["digest"]);
    if (digest !== undefined && SHA256.test(digest)) return digest;
    const availablePlatforms = manifests.map(platformOf);
    throw unusableArtifactError(
        `it has no manifest for linux/${arch}; available: ${availablePlatforms.join(", ") || "none"}`,
    );
}

/** Selects the layer titled `k0s`. If no layer has that title, the artifact must have exactly one layer. */
function chooseLayer(layers: readonly RawObject[]): K0sLayer {
    const k0sLayers = layers.filter(
        ({ annotations }) =>
            posix.basename(asString(objectOrEmpty(annotations)[TITLE_ANNOTATION]) ?? "") === BINARY_NAME,
    );
    const [layer, ...others] = k0sLayers.length > 0 ? k0sLayers : layers;
    if (layer === undefined || others.length > 0) {
        throw unusableArtifactError(`none of its ${layers.length} layers is titled ${BINARY_NAME}`);
    }
    const { size } = layer;
    const [digest = "", mediaType = ""] = [asString(layer["digest"]), asString(layer["mediaType"])];
    if (!SHA256.test(digest))
        throw unusableArtifactError(`its layer has the digest ${JSON.stringify(digest)}, which is not a sha256 digest`);
    if (!Number.isSafeInteger(size)) throw unusableArtifactError("its layer does not specify its size");
    return { digest, size: size as number, fallbackFormat: /\btar[+.](gzip|zstd)\b/.test(mediaType) ? "tar" : "file" };
}

/** Opens the k0s binary. Content from an archive is unverified until the stream has ended successfully. */
export async function openK0s(
    registry: Registry,
    { repository }: ArtifactReference,
    layer: K0sLayer,
    deadline: Deadline,
): Promise<K0sBinaryStream> {
    const { format = layer.fallbackFormat, content: blob } = await detectFormat(
        await registry.blob(repository, layer.digest, deadline),
    );
    if (format === "tar") return { content: streamBinaryFromArchive(blob, layer.digest) };
    return { content: blob, size: layer.size, sha256: layer.digest.slice("sha256:".length) };
}

/** The stream ends successfully only after the whole archive has matched its digest. */
function streamBinaryFromArchive(blob: Readable, digest: string): Readable {
    const content = new PassThrough();
    extractAndVerify(blob, digest, content).then(
        () => content.end(),
        (error: unknown) => {
            blob.destroy();
            content.destroy(error as Error);
        },
    );
    return content;
}

async function extractAndVerify(blob: Readable, digest: string, content: PassThrough): Promise<void> {
    const archive = await extractFile(blob, BINARY_NAME, content).catch((error: unknown) => {
        throw unusableArtifactError(`its layer cannot be read as a tar archive: ${messageOf(error)}`);
    });
    if (archive.digest !== digest)
        throw unusableArtifactError(`its layer should be ${digest}, but ${archive.digest} arrived`);
    if (!archive.found) throw unusableArtifactError(`its layer contains no file named ${BINARY_NAME}`);
}

const STAGE = "reading the k0s artifact";

function unusableArtifactError(reason: string): RefusedError {
    return new RefusedError({
        stage: STAGE,
        what: reason,
        advice:
            "`k0s.ociArtifact` must contain the k0s binary as a file (layer titled k0s, or the only one) or a tar archive with a file " +
            "named k0s, for linux on the host's architecture.",
    });
}
