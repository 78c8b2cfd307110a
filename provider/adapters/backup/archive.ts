/**
 * Reads a local backup archive. It holds the output of `k0s backup`, plus the files that pulumi-mke adds in the
 * directory `pulumi-mke/` (backups.md, "Contents").
 */
import { createHash } from "node:crypto";
import type { ReadStream } from "node:fs";
import { open } from "node:fs/promises";
import { Readable } from "node:stream";
import { ConnectionError, InputError, LocalFileError, reasonOf } from "../../basics/errors";
import { objectOrEmpty } from "../../model/raw-object";
import type { StoredFile } from "../../model/recovery/backups";
import type { BackupFacts, BackupManifest } from "../../model/recovery/restore";
import { caFingerprint } from "../host/probe";
import { parseServiceArgs } from "../k0s/unit-file";
import { parseK0sYaml } from "../k0s/yaml";
import { PassphraseError } from "../local/age";
import { toBuffer, type RandomAccessBytes, type ChunkedBytes } from "./bytes";
import { type CertificateHosts, findStaleCertificates } from "./certificates";
import { unwrapTar, UnreadableArchiveError } from "./unwrap-tar";
import { normalizeEntries, SNAPSHOT_PATH, withComponentOwner } from "./layout";
import { ScratchFile } from "./scratch-file";
import { readSnapshot, withRevisionBump } from "./snapshot";
import { type TarEntry, packTarGz, unpackTar } from "./tar";

const CONFIG_PATH = "k0s.yaml";
const FILES_PREFIX = "pulumi-mke/files/";
/**
 * A restore repacks the archive at a lower compression level before uploading it, so the upload may be larger than the
 * backup file by this factor.
 */
const UPLOAD_GROWTH_FACTOR = 1.5;
const REQUIRED_PATHS = [
    SNAPSHOT_PATH,
    CONFIG_PATH,
    "pki/ca.crt",
    "pki/ca.key",
    "pki/sa.key",
    "pki/etcd/ca.crt",
    "pki/etcd/ca.key",
];

export interface Archive {
    readonly facts: BackupFacts;
    /** The backed-up controller's k0s.yaml, parsed. */
    readonly config: unknown;
    /** The ClusterConfig object, which overrides the cluster-wide part of k0s.yaml under `--enable-dynamic-config`. */
    readonly dynamicConfig: unknown;
    /** The backed-up controller's service flags. Empty for a plain `k0s backup` archive. */
    readonly flags: readonly string[];
    /** The files that k0s.yaml refers to, and their directories, by absolute path, parents first. */
    readonly files: readonly TarEntry[];
    /** The image bundles (container image archives that k0s imports), by their path below the data directory. */
    readonly bundles: readonly TarEntry[];
    /** A file that `k0s restore` writes, by its path below the data directory. */
    dataFile(path: string): RandomAccessBytes | undefined;
    /**
     * Builds the archive to upload for `k0s restore`. `config` replaces k0s.yaml, because k0s reads the etcd peer
     * address from that file. `names` are the addresses that the restored controller's certificates must cover.
     */
    repack(config: string, names: CertificateHosts): Readable;
    /** Keeps the content of an omitted bundle until `close`. Fails if its checksum differs. */
    storeBundle(bundle: StoredFile, chunks: AsyncIterable<Buffer>): Promise<TarEntry>;
    close(): void;
}

/** Reads and verifies the whole archive, and keeps its content in a temporary file until `close`. */
export async function readArchive(path: string, passphrase: string | undefined): Promise<Archive> {
    const scratch = new ScratchFile();
    let file: ReadStream | undefined;
    try {
        file = (await open(path)).createReadStream({ highWaterMark: 1 << 18 });
        const entries = normalizeEntries(await extractEntries(file, passphrase, scratch));
        return {
            ...parseArchive(entries, file.bytesRead),
            storeBundle: (bundle, chunks) => storeBundle(scratch, bundle, chunks),
            close: () => scratch.close(),
        };
    } catch (cause) {
        scratch.close();
        if (cause instanceof LocalFileError) throw cause;
        const what = `${path} cannot be restored: ${reasonOf(cause)}`;
        throw new InputError({
            stage: "reading the backup",
            what,
            advice: [adviceFor(cause), "No host was contacted."],
            cause,
        });
    } finally {
        file?.destroy();
    }
}

async function storeBundle(scratch: ScratchFile, bundle: StoredFile, chunks: AsyncIterable<Buffer>): Promise<TarEntry> {
    const { path, size, sha256 } = bundle;
    const { content, append } = scratch.allocate(size);
    const hash = createHash("sha256");
    for await (const chunk of chunks) {
        hash.update(chunk);
        append(chunk);
    }
    if (hash.digest("hex") !== sha256)
        throw new ConnectionError({
            stage: "reading the backup",
            what: `the copy of ${path} was damaged in transfer`,
            advice: "No host was changed. Run the command again.",
        });
    return toBundleEntry(bundle, content);
}

/** The entry that an omitted bundle would have had. Without `content`, it serves only to compare checksums. */
export function toBundleEntry({ path, sha256 }: StoredFile, content: RandomAccessBytes = Buffer.alloc(0)): TarEntry {
    const relativePath = path.slice(path.lastIndexOf("/images/") + 1);
    return { path: relativePath, mode: 0o600, user: "root", group: "root", modified: new Date(), content, sha256 };
}

function adviceFor(cause: unknown): string | undefined {
    if (cause instanceof PassphraseError) return cause.advice;
    // Its message names the fix.
    if (cause instanceof UnreadableArchiveError) return undefined;
    return "Check the path in --from, or use another copy or another backup.";
}

async function extractEntries(
    file: ReadStream,
    passphrase: string | undefined,
    scratch: ScratchFile,
): Promise<TarEntry[]> {
    try {
        return await unpackTar(await unwrapTar(file, passphrase), scratch);
    } catch (cause) {
        const isKnownError = [UnreadableArchiveError, PassphraseError, LocalFileError].some(
            (type) => cause instanceof type,
        );
        const isSystemError = cause instanceof Error && "syscall" in cause;
        if (isKnownError || isSystemError) throw cause;
        throw new Error(`it is damaged, or not a backup (${reasonOf(cause)})`, { cause });
    }
}

function parseArchive(entries: readonly TarEntry[], fileSize: number): Omit<Archive, "storeBundle" | "close"> {
    const byPath = new Map(entries.map((entry) => [entry.path, entry]));
    const contentOf = (path: string): Buffer => toBuffer(byPath.get(path)?.content);
    const missing = REQUIRED_PATHS.filter((path) => byPath.get(path)?.content === undefined);
    if (missing.length > 0) throw new Error(`it lacks ${missing.join(", ")}`);

    const textOf = (path: string): string => contentOf(path).toString();
    const database = byPath.get(SNAPSHOT_PATH)?.content ?? Buffer.alloc(0);
    const { k0sVersions, dynamicConfig, ...snapshot } = readSnapshot(database);
    const manifest = parseManifest(textOf("pulumi-mke/manifest.json"));
    const clusterId = snapshot.clusterId ?? manifest?.clusterId;
    if (clusterId === undefined) throw new Error("it has no manifest, and its kube-system namespace cannot be read");
    const fingerprint = caFingerprint(contentOf("pki/ca.crt"));
    if (manifest !== undefined && (manifest.clusterId !== clusterId || manifest.caFingerprint !== fingerprint))
        throw new Error("its manifest describes another cluster than its contents");

    const serviceArgs =
        parseServiceArgs(textOf("pulumi-mke/k0scontroller.service"), "systemd") ??
        parseServiceArgs(textOf("pulumi-mke/k0scontroller"), "openrc");
    const entriesUnder = (prefix: string): TarEntry[] => entries.filter(({ path }) => path.startsWith(prefix));
    const config = parseWithRedactedError(CONFIG_PATH, () => parseK0sYaml(textOf(CONFIG_PATH)));
    // The entries to upload for `k0s restore`: everything except pulumi-mke's additions and the image bundles.
    const k0sEntries = entries.filter(({ path }) => !/^(pulumi-mke|images)(\/|$)/.test(path));
    const bundles = entriesUnder("images/").filter(({ content }) => content !== undefined);
    const uploadSize = Math.min(totalSize(k0sEntries), UPLOAD_GROWTH_FACTOR * fileSize);
    return {
        facts: {
            ...snapshot,
            clusterId,
            caFingerprint: fingerprint,
            sizes: { database: database.length, bundles: totalSize(bundles), upload: uploadSize },
            takenAt: byPath.get(SNAPSHOT_PATH)?.modified.getTime() ?? 0,
            k0sVersion: manifest?.k0sVersion ?? (k0sVersions.length === 1 ? k0sVersions[0] : undefined),
            omittedBundles: parseBundleList(textOf("pulumi-mke/image-bundles")),
        },
        config,
        dynamicConfig,
        // The first argument is the subcommand, `controller`.
        flags: serviceArgs?.slice(1) ?? [],
        files: entriesUnder(FILES_PREFIX).map((entry) =>
            // A private file must belong to the user of the process that reads it, such as `kube-apiserver`.
            withComponentOwner({ ...entry, path: `/${entry.path.slice(FILES_PREFIX.length)}` }, config),
        ),
        bundles,
        dataFile: (path) => k0sEntries.find((entry) => entry.path === path)?.content,
        repack(restoredConfig, names) {
            const replacements = new Map<string, RandomAccessBytes | ChunkedBytes>([
                [CONFIG_PATH, Buffer.from(restoredConfig)],
                // Raise the etcd revision, so that watch clients list again instead of keeping their stale caches.
                [SNAPSHOT_PATH, withRevisionBump(database, snapshot)],
            ]);
            // Omit the cluster-issued serving certificates that do not cover `names`, so that k0s reissues them.
            const stalePaths = findStaleCertificates(contentOf, names);
            const repackedEntries = k0sEntries
                .filter(({ path }) => !stalePaths.includes(path))
                .map((entry) => ({ ...entry, content: replacements.get(entry.path) ?? entry.content }));
            return Readable.from(packTarGz(repackedEntries));
        },
    };
}

/** A backup may omit image bundles for speed. It then lists each as `<sha256> <size> <mtime> <path>`. */
function parseBundleList(text: string): StoredFile[] {
    const lines = [...text.matchAll(/^(\S+) (\S+) \S+ (.+)$/gm)];
    return lines.map(([, sha256 = "", size, path = ""]) => ({ sha256, size: Number(size), path }));
}

function totalSize(entries: readonly TarEntry[]): number {
    return entries.reduce((sum, { content }) => sum + (content?.length ?? 0), 0);
}

function parseManifest(text: string): BackupManifest | undefined {
    if (text === "") return undefined;
    const { version, clusterId, caFingerprint, k0sVersion } = objectOrEmpty(
        parseWithRedactedError("manifest", () => JSON.parse(text)),
    );
    if (version !== 1)
        throw new UnreadableArchiveError("it was written by a newer release of pulumi-mke; install that release");
    if (typeof clusterId !== "string" || typeof caFingerprint !== "string" || typeof k0sVersion !== "string")
        throw new Error("its manifest is incomplete");
    return { version, clusterId, caFingerprint, k0sVersion };
}

/** Replaces the parser's error, which may quote secrets from the file. */
function parseWithRedactedError(name: string, parse: () => unknown): unknown {
    try {
        return parse();
    } catch {
        throw new Error(`its ${name} cannot be parsed`);
    }
}
