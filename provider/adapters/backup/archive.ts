/**
 * Reads a local backup archive. It holds the output of `k0s backup`, plus the files that pulumi-mke adds in the
 * directory `pulumi-mke/` (backups.md, "Contents").
 */
import type { ReadStream } from "node:fs";
import { open } from "node:fs/promises";
import { Readable } from "node:stream";
import { InputError, LocalFileError, reasonOf } from "../../basics/errors";
import { bagOf } from "../../model/bag";
import type { BackupFacts, BackupManifest } from "../../model/restore";
import { caFingerprint } from "../host/probe";
import { argumentsIn } from "../k0s/unit-file";
import { parseK0sYaml } from "../k0s/yaml";
import { KeyError } from "../local/age";
import { bufferOf, type Bytes, type Chunked } from "./bytes";
import { type ServedNames, staleCertificates } from "./certificates";
import { tarIn, UnreadableArchive } from "./layers";
import { normalized, SNAPSHOT, ownedByComponent } from "./layout";
import { Scratch } from "./scratch";
import { readSnapshot, withRevisionBump } from "./snapshot";
import { type Entry, pack, unpack } from "./tar";

const CONFIG = "k0s.yaml";
const FILES = "pulumi-mke/files/";
/**
 * A restore repacks the archive at a lower compression level before uploading it, so the upload may be larger than the
 * backup file by this factor.
 */
const UPLOAD_GROWTH = 1.5;
const REQUIRED = [SNAPSHOT, CONFIG, "pki/ca.crt", "pki/ca.key", "pki/sa.key", "pki/etcd/ca.crt", "pki/etcd/ca.key"];

export interface Archive {
    readonly facts: BackupFacts;
    /** The backed-up controller's k0s.yaml, parsed. */
    readonly config: unknown;
    /** The ClusterConfig object, which overrides the cluster-wide part of k0s.yaml under `--enable-dynamic-config`. */
    readonly dynamicConfig: unknown;
    /** The backed-up controller's service flags. Empty for a plain `k0s backup` archive. */
    readonly flags: readonly string[];
    /** The files that k0s.yaml refers to, and their directories, by absolute path, parents first. */
    readonly files: readonly Entry[];
    /** The image bundles, by their path below the data directory. */
    readonly bundles: readonly Entry[];
    /** A file that `k0s restore` writes, by its path below the data directory. */
    dataFile(path: string): Bytes | undefined;
    /**
     * Builds the archive for `k0s restore` with `config` as its k0s.yaml, from which k0s reads the etcd peer address.
     */
    repack(config: string, names: ServedNames): Readable;
    close(): void;
}

/** Reads and verifies the whole archive, and keeps its content in a temporary file until `close`. */
export async function readArchive(path: string, passphrase: string | undefined): Promise<Archive> {
    const scratch = new Scratch();
    let file: ReadStream | undefined;
    try {
        file = (await open(path)).createReadStream({ highWaterMark: 1 << 18 });
        const entries = normalized(await extract(file, passphrase, scratch));
        return { ...archiveOf(entries, file.bytesRead), close: () => scratch.close() };
    } catch (cause) {
        scratch.close();
        if (cause instanceof LocalFileError) throw cause;
        const what = `${path} cannot be restored: ${reasonOf(cause)}`;
        throw new InputError({ stage: "reading the backup", what, advice: "No host was contacted.", cause });
    } finally {
        file?.destroy();
    }
}

async function extract(file: ReadStream, passphrase: string | undefined, scratch: Scratch): Promise<Entry[]> {
    try {
        return await unpack(await tarIn(file, passphrase), scratch);
    } catch (cause) {
        const hasOtherCause = [UnreadableArchive, KeyError, LocalFileError].some((type) => cause instanceof type);
        if (hasOtherCause || (cause instanceof Error && "syscall" in cause)) throw cause;
        throw new Error(`it is damaged, or not a backup (${reasonOf(cause)})`, { cause });
    }
}

function archiveOf(entries: readonly Entry[], fileSize: number): Omit<Archive, "close"> {
    const byPath = new Map(entries.map((entry) => [entry.path, entry]));
    const contentOf = (path: string): Buffer => bufferOf(byPath.get(path)?.content);
    const missing = REQUIRED.filter((path) => byPath.get(path)?.content === undefined);
    if (missing.length > 0) throw new Error(`it lacks ${missing.join(", ")}`);

    const textOf = (path: string): string => contentOf(path).toString();
    const database = byPath.get(SNAPSHOT)?.content ?? Buffer.alloc(0);
    const { k0sVersions, dynamicConfig, revision, ...snapshot } = readSnapshot(database);
    const manifest = manifestIn(textOf("pulumi-mke/manifest.json"));
    const clusterId = snapshot.clusterId ?? manifest?.clusterId;
    if (clusterId === undefined) throw new Error("it has no manifest, and its kube-system namespace cannot be read");
    const fingerprint = caFingerprint(contentOf("pki/ca.crt"));
    if (manifest !== undefined && (manifest.clusterId !== clusterId || manifest.caFingerprint !== fingerprint))
        throw new Error("its manifest describes another cluster than its contents");

    const args =
        argumentsIn(textOf("pulumi-mke/k0scontroller.service"), "systemd") ??
        argumentsIn(textOf("pulumi-mke/k0scontroller"), "openrc");
    const below = (prefix: string): Entry[] => entries.filter(({ path }) => path.startsWith(prefix));
    const config = parsed(CONFIG, () => parseK0sYaml(textOf(CONFIG)));
    const restored = entries.filter(({ path }) => !/^(pulumi-mke|images)(\/|$)/.test(path));
    const bundles = below("images/").filter(({ content }) => content !== undefined);
    const upload = Math.min(sizeOf(restored), UPLOAD_GROWTH * fileSize);
    return {
        facts: {
            ...snapshot,
            clusterId,
            caFingerprint: fingerprint,
            sizes: { database: database.length, bundles: sizeOf(bundles), upload },
            takenAt: byPath.get(SNAPSHOT)?.modified.getTime() ?? 0,
            k0sVersion: manifest?.k0sVersion ?? (k0sVersions.length === 1 ? k0sVersions[0] : undefined),
            omittedBundles: textOf("pulumi-mke/image-bundles").match(/(?<=^\S+ \S+ \S+ ).+$/gm) ?? [],
        },
        config,
        dynamicConfig,
        flags: args?.slice(1) ?? [],
        files: below(FILES).map((entry) =>
            ownedByComponent({ ...entry, path: `/${entry.path.slice(FILES.length)}` }, config),
        ),
        bundles,
        dataFile: (path) => restored.find((entry) => entry.path === path)?.content,
        repack(restoredConfig, names) {
            const replaced = new Map<string, Bytes | Chunked>([
                [CONFIG, Buffer.from(restoredConfig)],
                [SNAPSHOT, withRevisionBump(database, { revision })],
            ]);
            const stale = staleCertificates(contentOf, names);
            const kept = restored.filter(({ path }) => !stale.includes(path));
            return Readable.from(
                pack(kept.map((entry) => ({ ...entry, content: replaced.get(entry.path) ?? entry.content }))),
            );
        },
    };
}

function sizeOf(entries: readonly Entry[]): number {
    return entries.reduce((sum, { content }) => sum + (content?.length ?? 0), 0);
}

function manifestIn(text: string): BackupManifest | undefined {
    if (text === "") return undefined;
    const { version, clusterId, caFingerprint, k0sVersion } = bagOf(parsed("manifest", () => JSON.parse(text)));
    if (version !== 1) throw new Error("it was written by a newer release of pulumi-mke");
    if (typeof clusterId !== "string" || typeof caFingerprint !== "string" || typeof k0sVersion !== "string")
        throw new Error("its manifest is incomplete");
    return { version, clusterId, caFingerprint, k0sVersion };
}

/** Replaces the parser's error, which may quote secrets from the file. */
function parsed(name: string, parse: () => unknown): unknown {
    try {
        return parse();
    } catch {
        throw new Error(`its ${name} cannot be parsed`);
    }
}
