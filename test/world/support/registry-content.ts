/** Builds OCI artifacts for the test registries. */
import { createHash } from "node:crypto";
import { gunzipSync, gzipSync } from "node:zlib";
import { Header } from "tar";

/** Content that a registry stores under its digest. */
export interface Blob {
    readonly digest: string;
    readonly content: Buffer;
}

export interface PushedManifest extends Blob {
    readonly mediaType: string;
    /** The blobs and manifests that must be pushed before this manifest. */
    readonly blobs: readonly Blob[];
    readonly manifests: readonly PushedManifest[];
}

const MANIFEST = "application/vnd.oci.image.manifest.v1+json";
const INDEX = "application/vnd.oci.image.index.v1+json";
const EMPTY = jsonBlob({});
const TAR_BLOCK = 512;

export interface Layer {
    readonly content: Buffer;
    readonly mediaType?: string;
    readonly title?: string;
}

/** Builds an artifact like those that `oras push` creates. */
export function artifact(...layers: readonly Layer[]): PushedManifest {
    const content = {
        schemaVersion: 2,
        mediaType: MANIFEST,
        artifactType: "application/vnd.example.k0s",
        config: { mediaType: "application/vnd.oci.empty.v1+json", ...descriptor(EMPTY) },
        layers: layers.map(layerDescriptor),
    };
    const blobs = [EMPTY, ...layers.map((layer) => blob(layer.content))];
    return { ...jsonBlob(content), mediaType: MANIFEST, blobs, manifests: [] };
}

/** Builds a container image for linux/amd64 with one layer. */
export function containerImage(files: Readonly<Record<string, Buffer>>, entrypoint: string): PushedManifest {
    const layer = blob(tarball(files));
    const config = jsonBlob({
        architecture: "amd64",
        os: "linux",
        config: { Entrypoint: [entrypoint] },
        rootfs: { type: "layers", diff_ids: [blob(gunzipSync(layer.content)).digest] },
    });
    const content = {
        schemaVersion: 2,
        mediaType: MANIFEST,
        config: { mediaType: "application/vnd.oci.image.config.v1+json", ...descriptor(config) },
        layers: [{ mediaType: "application/vnd.oci.image.layer.v1.tar+gzip", ...descriptor(layer) }],
    };
    return { ...jsonBlob(content), mediaType: MANIFEST, blobs: [config, layer], manifests: [] };
}

function layerDescriptor({ content, mediaType = "application/octet-stream", title }: Layer): object {
    const annotations = title === undefined ? undefined : { "org.opencontainers.image.title": title };
    return { mediaType, annotations, ...descriptor(blob(content)) };
}

/** Builds an image index with one Linux manifest per architecture. */
export function imageIndex(platforms: Readonly<Record<string, PushedManifest>>): PushedManifest {
    const manifests = Object.entries(platforms).map(([architecture, manifest]) => ({
        mediaType: MANIFEST,
        ...descriptor(manifest),
        platform: { os: "linux", architecture },
    }));
    const content = { schemaVersion: 2, mediaType: INDEX, manifests };
    return { ...jsonBlob(content), mediaType: INDEX, blobs: [], manifests: Object.values(platforms) };
}

/** Builds a gzipped tar archive. Each file is padded to whole blocks, and two empty blocks end the archive. */
export function tarball(files: Readonly<Record<string, Buffer>>): Buffer {
    const parts = Object.entries(files).flatMap(([path, content]) => {
        const header = Buffer.alloc(TAR_BLOCK);
        new Header({ path, size: content.length, mode: 0o755, type: "File", mtime: new Date(0) }).encode(header, 0);
        return [header, content, Buffer.alloc((TAR_BLOCK - (content.length % TAR_BLOCK)) % TAR_BLOCK)];
    });
    return gzipSync(Buffer.concat([...parts, Buffer.alloc(2 * TAR_BLOCK)]));
}

function jsonBlob(value: object): Blob {
    return blob(Buffer.from(JSON.stringify(value)));
}

export function blob(content: Buffer): Blob {
    return { digest: `sha256:${createHash("sha256").update(content).digest("hex")}`, content };
}

function descriptor({ digest, content }: Blob): { readonly digest: string; readonly size: number } {
    return { digest, size: content.length };
}
