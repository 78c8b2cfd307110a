import { posix } from "node:path";
import { PassThrough, type Readable } from "node:stream";
import type { Deadline } from "../../basics/deadline";
import { messageOf, RefusedError } from "../../basics/errors";
import { type Tree, treeOf } from "../tree";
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
    readonly form: "file" | "tar";
}

/** The k0s binary as a stream. The consumer must verify `size` and `sha256` if they are set. */
export interface K0sBinaryStream {
    readonly content: Readable;
    readonly size?: number;
    readonly sha256?: string;
}

const TITLE = "org.opencontainers.image.title";
const PROGRAM = "k0s";
const SHA256 = /^sha256:[0-9a-f]{64}$/;

/** Resolves a reference to its layer, through the platform index if there is one. `arch` is a GOARCH value. */
export async function findK0sLayer(
    registry: Registry,
    { repository, reference }: ArtifactReference,
    arch: string,
    deadline: Deadline,
): Promise<K0sLayer> {
    const read = async (tagOrDigest: string): Promise<Tree> =>
        treeOf((await registry.manifest(repository, tagOrDigest, deadline)).content);
    const found = await read(reference);
    const isIndex = Array.isArray(found["manifests"]);
    const manifest = isIndex ? await read(choosePlatform(descriptorsIn(found, "manifests"), arch)) : found;
    return chooseLayer(descriptorsIn(manifest, "layers"));
}

/** The manifest's descriptors. A malformed entry becomes an empty object. */
function descriptorsIn(manifest: Tree, name: "manifests" | "layers"): readonly Tree[] {
    const list = manifest[name];
    return Array.isArray(list) ? list.map(treeOf) : [];
}

function text(value: unknown): string | undefined {
    return typeof value === "string" ? value : undefined;
}

/** Digest of the manifest for linux on that architecture. */
function choosePlatform(manifests: readonly Tree[], arch: string): string {
    const platformOf = ({ platform }: Tree): string => {
        const { os, architecture } = treeOf(platform);
        return `${text(os) ?? "?"}/${text(architecture) ?? "?"}`;
    };
    const digest = text(manifests.find((one) => platformOf(one) === `linux/${arch}`)?.["digest"]);
    if (digest !== undefined && SHA256.test(digest)) return digest;
    const offered = manifests.map(platformOf);
    throw unusable(`it has no manifest for linux/${arch}; available: ${offered.join(", ") || "none"}`);
}

/** Selects the layer titled `k0s`. If no layer has that title, the artifact must have exactly one layer. */
function chooseLayer(layers: readonly Tree[]): K0sLayer {
    const titled = layers.filter(
        ({ annotations }) => posix.basename(text(treeOf(annotations)[TITLE]) ?? "") === PROGRAM,
    );
    const [layer, ...others] = titled.length > 0 ? titled : layers;
    if (layer === undefined || others.length > 0) {
        throw unusable(`none of its ${layers.length} layers is titled ${PROGRAM}`);
    }
    const { size } = layer;
    const [digest = "", mediaType = ""] = [text(layer["digest"]), text(layer["mediaType"])];
    if (!SHA256.test(digest))
        throw unusable(`its layer has the digest ${JSON.stringify(digest)}, which is not a sha256 digest`);
    if (mediaType.includes("zstd"))
        throw unusable(`its layer is a ${mediaType}; only gzip and plain files are supported`);
    if (!Number.isSafeInteger(size)) throw unusable("its layer does not specify its size");
    return { digest, size: size as number, form: /\btar[+.]gzip\b/.test(mediaType) ? "tar" : "file" };
}

/** Opens the k0s binary. Content from an archive is unverified until the stream has ended successfully. */
export async function openK0s(
    registry: Registry,
    { repository }: ArtifactReference,
    layer: K0sLayer,
    deadline: Deadline,
): Promise<K0sBinaryStream> {
    const { format = layer.form, content: blob } = await detectFormat(
        await registry.blob(repository, layer.digest, deadline),
    );
    if (format === "zstd") {
        blob.destroy();
        throw unusable("its layer is compressed with zstd; only gzip and plain files are supported");
    }
    if (format === "tar") return { content: binaryInArchive(blob, layer.digest) };
    return { content: blob, size: layer.size, sha256: layer.digest.slice("sha256:".length) };
}

/** The stream ends successfully only after the whole archive has matched its digest. */
function binaryInArchive(blob: Readable, digest: string): Readable {
    const content = new PassThrough();
    unpack(blob, digest, content).then(
        () => content.end(),
        (error: unknown) => {
            blob.destroy();
            content.destroy(error as Error);
        },
    );
    return content;
}

async function unpack(blob: Readable, digest: string, content: PassThrough): Promise<void> {
    const archive = await extractFile(blob, PROGRAM, content).catch((error: unknown) => {
        throw unusable(`its layer cannot be read as a tar archive: ${messageOf(error)}`);
    });
    if (archive.digest !== digest) throw unusable(`its layer should be ${digest}, but ${archive.digest} arrived`);
    if (!archive.found) throw unusable(`its layer contains no file named ${PROGRAM}`);
}

const STAGE = "reading the k0s artifact";

function unusable(why: string): RefusedError {
    return new RefusedError({
        stage: STAGE,
        what: why,
        advice:
            "`k0s.ociArtifact` must contain the k0s binary as a file (layer titled k0s, or the only one) or a tar archive with a file " +
            "named k0s, for linux on the host's architecture.",
    });
}
