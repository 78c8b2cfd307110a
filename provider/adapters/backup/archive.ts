/** A backup archive on this machine: what `k0s backup` wrote, and the directory `pulumi-mke/` (backups.md, "Contents"). */
import { open } from "node:fs/promises";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { createGunzip } from "node:zlib";
import { InputError, reasonOf } from "../../basics/errors";
import { bagOf } from "../../model/bag";
import type { BackupFacts, BackupManifest } from "../../model/restore";
import { caFingerprint } from "../host/probe";
import { argumentsIn } from "../k0s/unit-file";
import { parseK0sYaml } from "../k0s/yaml";
import { AGE_HEADER, decryptWithPassphrase } from "../local/age";
import { readSnapshot, withRevisionBump } from "./snapshot";
import { type Entry, pack, unpack } from "./tar";

const SNAPSHOT = "etcd-snapshot.db";
const CONFIG = "k0s.yaml";
const FILES = "pulumi-mke/files/";
const REQUIRED = [SNAPSHOT, CONFIG, "pki/ca.crt", "pki/ca.key", "pki/sa.key", "pki/etcd/ca.crt", "pki/etcd/ca.key"];

export interface Archive {
    readonly facts: BackupFacts;
    /** The backed-up controller's k0s.yaml, parsed. */
    readonly config: unknown;
    /** The ClusterConfig object, which overrides the cluster-wide part of k0s.yaml under `--enable-dynamic-config`. */
    readonly dynamicConfig: unknown;
    /** The flags of its service; none in an archive that `k0s backup` wrote by itself. */
    readonly flags: readonly string[];
    /** The files that k0s.yaml refers to and their directories, by absolute path, outer ones first. */
    readonly files: readonly Entry[];
    /** The image bundles, by their path below the data directory. */
    readonly bundles: readonly Entry[];
    /** The input for `k0s restore`, which takes the member's peer address from the k0s.yaml in it. */
    repack(config: string): Readable;
}

/** Reads and verifies the whole archive. */
export async function readArchive(path: string, passphrase: string | undefined): Promise<Archive> {
    try {
        return archiveOf(await entriesIn(path, passphrase));
    } catch (cause) {
        const what = `${path} cannot be restored: ${reasonOf(cause)}`;
        throw new InputError({ stage: "reading the backup", what, advice: "No host was contacted.", cause });
    }
}

async function entriesIn(path: string, passphrase: string | undefined): Promise<Entry[]> {
    const file = await open(path);
    try {
        const { buffer } = await file.read(Buffer.alloc(AGE_HEADER.length), 0, AGE_HEADER.length, 0);
        const content = (): Readable => file.createReadStream({ start: 0, autoClose: false });
        if (buffer.toString() !== AGE_HEADER) return await extract(content());
        if (passphrase === undefined) throw new Error("it is encrypted, and PULUMI_MKE_BACKUP_PASSPHRASE is not set");
        return await extract(await decryptWithPassphrase(content(), passphrase));
    } finally {
        await file.close();
    }
}

async function extract(compressed: Readable): Promise<Entry[]> {
    try {
        return await pipeline(compressed, createGunzip(), unpack);
    } catch (cause) {
        throw new Error(`it is damaged, or not a backup (${reasonOf(cause)})`, { cause });
    }
}

function archiveOf(entries: readonly Entry[]): Archive {
    const byPath = new Map(entries.map((entry) => [entry.path, entry]));
    const contentOf = (path: string): Buffer => byPath.get(path)?.content ?? Buffer.alloc(0);
    const missing = REQUIRED.filter((path) => byPath.get(path)?.content === undefined);
    if (missing.length > 0) throw new Error(`it lacks ${missing.join(", ")}`);
    if (entries.some(({ path }) => /^\/|(^|\/)\.\.(\/|$)/.test(path)))
        throw new Error("it has a path outside its root");

    const textOf = (path: string): string => contentOf(path).toString();
    const { k0sVersions, dynamicConfig, ...snapshot } = readSnapshot(contentOf(SNAPSHOT));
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
    return {
        facts: {
            ...snapshot,
            clusterId,
            caFingerprint: fingerprint,
            takenAt: byPath.get(SNAPSHOT)?.modified.getTime() ?? 0,
            k0sVersion: manifest?.k0sVersion ?? (k0sVersions.length === 1 ? k0sVersions[0] : undefined),
            omittedBundles: textOf("pulumi-mke/image-bundles").match(/(?<=^\S+ \S+ \S+ ).+$/gm) ?? [],
        },
        config: parsed(CONFIG, () => parseK0sYaml(textOf(CONFIG))),
        dynamicConfig,
        flags: args?.slice(1) ?? [],
        files: below(FILES).map((entry) => ({ ...entry, path: `/${entry.path.slice(FILES.length)}` })),
        bundles: below("images/").filter(({ content }) => content !== undefined),
        repack(config) {
            const replaced = new Map([
                [CONFIG, Buffer.from(config)],
                [SNAPSHOT, withRevisionBump(contentOf(SNAPSHOT))],
            ]);
            const kept = entries.filter(({ path }) => !/^(pulumi-mke|images)(\/|$)/.test(path));
            return Readable.from(
                pack(kept.map((entry) => ({ ...entry, content: replaced.get(entry.path) ?? entry.content }))),
            );
        },
    };
}

function manifestIn(text: string): BackupManifest | undefined {
    if (text === "") return undefined;
    const { version, clusterId, caFingerprint, k0sVersion } = bagOf(parsed("manifest", () => JSON.parse(text)));
    if (version !== 1) throw new Error("it was written by a newer release of pulumi-mke");
    if (typeof clusterId !== "string" || typeof caFingerprint !== "string" || typeof k0sVersion !== "string")
        throw new Error("its manifest is incomplete");
    return { version, clusterId, caFingerprint, k0sVersion };
}

/** A parser's own message may quote the text. */
function parsed(name: string, parse: () => unknown): unknown {
    try {
        return parse();
    } catch {
        throw new Error(`its ${name} cannot be parsed`);
    }
}
