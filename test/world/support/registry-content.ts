/** Builds OCI artifacts for the test registries. */
import { createHash } from "node:crypto";
import { gzipSync } from "node:zlib";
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
const EMPTY = blob(Buffer.from("{}"));

export interface Layer {
    readonly content: Buffer;
    readonly mediaType?: string;
    readonly title?: string;
}

/** Builds an artifact like those that `oras push` creates. */
export function artifact(...layers: readonly Layer[]): PushedManifest {
    const entries = layers.map(({ content, mediaType = "application/octet-stream", title }) => ({
        blob: blob(content),
        mediaType,
        ...(title !== undefined && { annotations: { "org.opencontainers.image.title": title } }),
    }));
    const content = {
        schemaVersion: 2,
        mediaType: MANIFEST,
        artifactType: "application/vnd.example.k0s",
        config: { mediaType: "application/vnd.oci.empty.v1+json", ...descriptor(EMPTY) },
        layers: entries.map(({ blob: stored, ...rest }) => ({ ...rest, ...descriptor(stored) })),
    };
    return buildManifest(MANIFEST, content, [EMPTY, ...entries.map((layer) => layer.blob)], []);
}

/** Builds an image index with one Linux manifest per architecture. */
export function index(platforms: Readonly<Record<string, PushedManifest>>): PushedManifest {
    const manifests = Object.entries(platforms).map(([architecture, manifest]) => ({
        mediaType: MANIFEST,
        ...descriptor(manifest),
        platform: { os: "linux", architecture },
    }));
    return buildManifest(INDEX, { schemaVersion: 2, mediaType: INDEX, manifests }, [], Object.values(platforms));
}

/** Builds a gzipped tar archive of the files. */
export function tarball(files: Readonly<Record<string, Buffer>>): Buffer {
    const parts = Object.entries(files).flatMap(([path, content]) => {
        const header = Buffer.alloc(512);
        new Header({ path, size: content.length, mode: 0o755, type: "File", mtime: new Date(0) }).encode(header, 0);
        return [header, content, Buffer.alloc((512 - (content.length % 512)) % 512)];
    });
    return gzipSync(Buffer.concat([...parts, Buffer.alloc(1024)]));
}

function buildManifest(
    mediaType: string,
    content: object,
    blobs: readonly Blob[],
    manifests: readonly PushedManifest[],
): PushedManifest {
    return { ...blob(Buffer.from(JSON.stringify(content))), mediaType, blobs, manifests };
}

export function blob(content: Buffer): Blob {
    return { digest: `sha256:${createHash("sha256").update(content).digest("hex")}`, content };
}

function descriptor({ digest, content }: Blob): { readonly digest: string; readonly size: number } {
    return { digest, size: content.length };
}
