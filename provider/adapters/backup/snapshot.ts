/** An etcd snapshot: a bbolt database, followed by its SHA-256. */
import { createHash } from "node:crypto";
import { normalAddress } from "../../model/addresses";
import { bagOf, textOf } from "../../model/bag";
import type { BackedUpMember, SecretSample } from "../../model/restore";
import { keyOfStored } from "../k0s/encryption";
import { Bolt, type Pair } from "./bolt";
import { type Bytes, type Chunked, chunksBefore } from "./bytes";

const CHECKSUM_BYTES = 32;
/** The length of a bbolt key: main revision, `_`, sub-revision. The key of a deletion has one more byte. */
const REVISION_BYTES = 17;
/** How far a restore advances the revision. etcd recommends this value: eleven days at 1,000 writes a second. */
const REVISION_BUMP = 1_000_000_000n;
const COMPACTION_KEYS = ["finishedCompactRev", "scheduledCompactRev"];

const KUBE_SYSTEM = "/registry/namespaces/kube-system";
const CONTROL_NODES = "/registry/autopilot.k0sproject.io/controlnodes/";
const SECRETS = "/registry/secrets/";
/** How many leading bytes of an encrypted value are kept, to read the name of its encryption key. */
const ENCRYPTION_PREFIX = 300;
const NODES = "/registry/minions/";
const DYNAMIC_CONFIG = "/registry/k0s.k0sproject.io/clusterconfigs/kube-system/k0s";
const MKE_CRD = "/registry/apiextensions.k8s.io/customresourcedefinitions/mkeconfigs.mke.mirantis.com";

export interface SnapshotFacts {
    /** Hexadecimal SHA-256. */
    readonly id: string;
    /** The revision of the last write or compaction. */
    readonly revision: bigint;
    /** undefined if namespaces are encrypted at rest. */
    readonly clusterId: string | undefined;
    /** The distinct versions that the controllers had reported. */
    readonly k0sVersions: readonly string[];
    readonly members: readonly BackedUpMember[];
    readonly nodeNames: readonly string[];
    readonly secrets: readonly SecretSample[];
    /** k0s's ClusterConfig object; undefined if it is absent or encrypted. */
    readonly dynamicConfig: unknown;
    readonly mke: boolean;
}

/** Throws if the snapshot is damaged. */
export function readSnapshot(snapshot: Bytes): SnapshotFacts {
    const size = Math.max(0, snapshot.length - CHECKSUM_BYTES);
    const checksum = snapshot.subarray(size, snapshot.length);
    const hash = createHash("sha256");
    for (const chunk of chunksBefore(snapshot, size)) hash.update(chunk);
    if (!hash.digest().equals(checksum)) throw new Error("the etcd snapshot fails its checksum");
    const bolt = new Bolt(snapshot);
    const { objects, revision } = scan(bolt);
    const below = (prefix: string): [string, Buffer][] =>
        [...objects].filter(([key]) => key.startsWith(prefix)).map(([key, value]) => [key.slice(prefix.length), value]);
    return {
        id: checksum.toString("hex"),
        revision,
        clusterId: uidOf(objects.get(KUBE_SYSTEM)),
        k0sVersions: [...new Set(below(CONTROL_NODES).flatMap(([, value]) => versionIn(value)))],
        members: [...bolt.pairs("members")].map(memberOf),
        nodeNames: below(NODES).map(([name]) => name),
        secrets: samplesOf(below(SECRETS)),
        dynamicConfig: customObjectIn(objects.get(DYNAMIC_CONFIG)),
        mke: objects.has(MKE_CRD),
    };
}

/**
 * Has the effect of `etcdutl snapshot restore --bump-revision --mark-compacted`, which `k0s restore` lacks. It records
 * a compaction far ahead of all keys, and etcd starts at that revision. A client that watches from a revision of the
 * old cluster then gets a "compacted" error and lists again. Without the bump, the client would keep its stale cache
 * and miss every change until etcd caught up with the client's revision (etcd-io/etcd#16028).
 */
export function withRevisionBump(snapshot: Bytes, { revision }: Pick<SnapshotFacts, "revision">): Chunked {
    const bolt = new Bolt(snapshot);
    const bumped = Buffer.alloc(REVISION_BYTES);
    bumped.writeBigUInt64BE(revision + REVISION_BUMP);
    bumped.write("_", 8);
    const database = bolt.withBucket("meta", [
        ...[...bolt.pairs("meta")].filter((pair) => !isCompaction(pair)),
        ...COMPACTION_KEYS.map((key): Pair => [Buffer.from(key), bumped]),
    ]);
    return {
        length: database.length + CHECKSUM_BYTES,
        *chunks() {
            const hash = createHash("sha256");
            for (const chunk of database.chunks()) {
                hash.update(chunk);
                yield chunk;
            }
            yield hash.digest();
        },
    };
}

function isCompaction([key]: Pair): boolean {
    return COMPACTION_KEYS.includes(key.toString());
}

/**
 * Returns the current values of the keys that `bytesToKeep` selects, and the newest revision. etcd's "key" bucket maps
 * each revision to an `mvccpb.KeyValue`, in which protobuf field 1 is the key and field 5 is the value.
 */
function scan(bolt: Bolt): { objects: Map<string, Buffer>; revision: bigint } {
    const objects = new Map<string, Buffer>();
    let revision = 0n;
    const trackRevision = (found: Buffer): void => {
        if (found.readBigUInt64BE(0) > revision) revision = found.readBigUInt64BE(0);
    };
    for (const [revisionKey, entry] of bolt.pairs("key")) {
        trackRevision(revisionKey);
        const key = field(entry, 1).toString();
        const kept = bytesToKeep(key);
        if (revisionKey.length > REVISION_BYTES) objects.delete(key);
        // Copied, because a view would keep its whole page in memory.
        else if (kept !== undefined) objects.set(key, Buffer.from(field(entry, 5).subarray(0, kept)));
    }
    for (const [, compacted] of [...bolt.pairs("meta")].filter(isCompaction)) trackRevision(compacted);
    return { objects, revision };
}

function bytesToKeep(key: string): number | undefined {
    if (key === KUBE_SYSTEM || key === DYNAMIC_CONFIG || key.startsWith(CONTROL_NODES)) return Infinity;
    if (key === MKE_CRD || key.startsWith(NODES)) return 0;
    return key.startsWith(SECRETS) ? ENCRYPTION_PREFIX : undefined;
}

/**
 * Picks one Secret per encryption key, to test decryption after the restore. Avoids bootstrap tokens if possible,
 * because the restored cluster deletes expired ones.
 */
function samplesOf(secrets: readonly (readonly [string, Buffer])[]): SecretSample[] {
    const samples = new Map<string, SecretSample>();
    for (const [path, value] of secrets) {
        const [namespace = "", name = ""] = path.split("/");
        const key = keyOfStored(value);
        if (samples.get(key)?.name.startsWith("bootstrap-token-") ?? true) samples.set(key, { namespace, name, key });
    }
    return [...samples.values()];
}

/**
 * Kubernetes stores a built-in object as `k8s\0` followed by a `runtime.Unknown` protobuf message. The UID is nested in
 * `raw` (field 2), `metadata` (field 1), `uid` (field 5).
 */
function uidOf(object: Buffer | undefined): string | undefined {
    if (object?.subarray(0, 4).toString() !== "k8s\0") return undefined;
    return field(field(field(object.subarray(4), 2), 1), 5).toString() || undefined;
}

/** Custom objects are stored as JSON, unless they are encrypted. */
function customObjectIn(value: Buffer | undefined): unknown {
    const text = value?.toString() ?? "";
    return text.startsWith("{") ? JSON.parse(text) : undefined;
}

function versionIn(controlNode: Buffer): string[] {
    const { k0sVersion } = bagOf(bagOf(customObjectIn(controlNode))["status"]);
    return typeof k0sVersion === "string" ? [k0sVersion] : [];
}

function memberOf([id, json]: Pair): BackedUpMember {
    const { name = "", peerURLs } = bagOf(JSON.parse(json.toString()));
    const url = new URL(textOf(Array.isArray(peerURLs) ? peerURLs[0] : ""));
    return { id: id.toString(), name: textOf(name), address: normalAddress(url.hostname) };
}

/** A length-delimited field of a protobuf message whose other fields are length-delimited or varints. Empty if it is absent. */
function field(message: Buffer, wanted: number): Buffer {
    let at = 0;
    const varint = (): number => {
        for (let value = 0, weight = 1; ; weight *= 128) {
            const byte = message.readUInt8(at++);
            value += (byte % 128) * weight;
            if (byte < 128) return value;
        }
    };
    while (at < message.length) {
        const [tag, value] = [varint(), varint()];
        if (tag % 8 !== 2) continue;
        if (tag >> 3 === wanted) return message.subarray(at, at + value);
        at += value;
    }
    return Buffer.alloc(0);
}
