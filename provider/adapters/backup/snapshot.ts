/** An etcd snapshot: a bbolt database, followed by its SHA-256. */
import { createHash } from "node:crypto";
import { normalizeAddress, hostOfUrl } from "../../model/addresses";
import { objectOrEmpty, stringify } from "../../model/raw-object";
import type { BackedUpMember, SecretSample } from "../../model/recovery/restore";
import { ENCRYPTION_PREFIX_BYTES, pickSecretSamples } from "../k0s/encryption";
import { decodeProtobuf } from "../protobuf";
import { BoltDatabase, type KeyValuePair } from "./bolt";
import { type RandomAccessBytes, type ChunkedBytes, readChunksUpTo } from "./bytes";

const CHECKSUM_BYTES = 32;
/** The length of a bbolt key: main revision, `_`, sub-revision. The key of a deletion has one more byte. */
const REVISION_BYTES = 17;
/** How far a restore advances the revision. etcd recommends this value: eleven days at 1,000 writes a second. */
const REVISION_BUMP = 1_000_000_000n;
const COMPACTION_KEYS = ["finishedCompactRev", "scheduledCompactRev"];

export const KUBE_SYSTEM_KEY = "/registry/namespaces/kube-system";
const CONTROL_NODES_PREFIX = "/registry/autopilot.k0sproject.io/controlnodes/";
const SECRETS_PREFIX = "/registry/secrets/";
const NODES_PREFIX = "/registry/minions/";
const DYNAMIC_CONFIG_KEY = "/registry/k0s.k0sproject.io/clusterconfigs/kube-system/k0s";
const MKE_CRD_KEY = "/registry/apiextensions.k8s.io/customresourcedefinitions/mkeconfigs.mke.mirantis.com";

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
    /** True if MKE is installed, that is, if the MkeConfig CRD exists. */
    readonly mke: boolean;
}

/** Throws if the snapshot is damaged. */
export function readSnapshot(snapshot: RandomAccessBytes): SnapshotFacts {
    const size = Math.max(0, snapshot.length - CHECKSUM_BYTES);
    const checksum = snapshot.subarray(size, snapshot.length);
    const hash = createHash("sha256");
    for (const chunk of readChunksUpTo(snapshot, size)) hash.update(chunk);
    if (!hash.digest().equals(checksum)) throw new Error("the etcd snapshot fails its checksum");
    const bolt = new BoltDatabase(snapshot);
    const { objects, revision } = scanObjects(bolt);
    const objectsUnder = (prefix: string): [string, Buffer][] =>
        [...objects].filter(([key]) => key.startsWith(prefix)).map(([key, value]) => [key.slice(prefix.length), value]);
    return {
        id: checksum.toString("hex"),
        revision,
        clusterId: parseUid(objects.get(KUBE_SYSTEM_KEY)),
        k0sVersions: [...new Set(objectsUnder(CONTROL_NODES_PREFIX).flatMap(([, value]) => parseK0sVersion(value)))],
        members: [...bolt.pairs("members")].map(parseMember),
        nodeNames: objectsUnder(NODES_PREFIX).map(([name]) => name),
        secrets: pickSecretSamples(objectsUnder(SECRETS_PREFIX)),
        dynamicConfig: parseCustomObject(objects.get(DYNAMIC_CONFIG_KEY)),
        mke: objects.has(MKE_CRD_KEY),
    };
}

/**
 * Has the effect of `etcdutl snapshot restore --bump-revision --mark-compacted`, which `k0s restore` lacks. It records
 * a compaction far ahead of all keys, and etcd starts at that revision. A client that watches from a revision of the
 * old cluster then gets a "compacted" error and lists again. Without the bump, the client would keep its stale cache
 * and miss every change until etcd caught up with the client's revision (etcd-io/etcd#16028).
 */
export function withRevisionBump(
    snapshot: RandomAccessBytes,
    { revision }: Pick<SnapshotFacts, "revision">,
): ChunkedBytes {
    const bolt = new BoltDatabase(snapshot);
    const bumpedRevision = Buffer.alloc(REVISION_BYTES);
    bumpedRevision.writeBigUInt64BE(revision + REVISION_BUMP);
    bumpedRevision.write("_", 8);
    const database = bolt.withBucket("meta", [
        ...[...bolt.pairs("meta")].filter((pair) => !isCompactionEntry(pair)),
        ...COMPACTION_KEYS.map((key): KeyValuePair => [Buffer.from(key), bumpedRevision]),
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

function isCompactionEntry([key]: KeyValuePair): boolean {
    return COMPACTION_KEYS.includes(key.toString());
}

/**
 * Returns the current values of the keys that `bytesToKeep` selects, and the newest revision. etcd's "key" bucket maps
 * each revision to an `mvccpb.KeyValue`, in which protobuf field 1 is the key and field 5 is the value.
 */
function scanObjects(bolt: BoltDatabase): { objects: Map<string, Buffer>; revision: bigint } {
    const objects = new Map<string, Buffer>();
    let revision = 0n;
    const trackRevision = (encodedRevision: Buffer): void => {
        if (encodedRevision.readBigUInt64BE(0) > revision) revision = encodedRevision.readBigUInt64BE(0);
    };
    for (const [revisionKey, entry] of bolt.pairs("key")) {
        trackRevision(revisionKey);
        const key = readProtobufField(entry, 1).toString();
        const keptLength = bytesToKeep(key);
        const isDeletion = revisionKey.length > REVISION_BYTES;
        if (isDeletion) {
            objects.delete(key);
        } else if (keptLength !== undefined) {
            const value = readProtobufField(entry, 5);
            // Copied, because a view would keep its whole page in memory.
            objects.set(key, Buffer.from(value.subarray(0, keptLength)));
        }
    }
    for (const [, compactedRevision] of [...bolt.pairs("meta")].filter(isCompactionEntry))
        trackRevision(compactedRevision);
    return { objects, revision };
}

/** How much of the key's value is needed: 0 if only its existence matters, undefined if the key is irrelevant. */
function bytesToKeep(key: string): number | undefined {
    if (key === KUBE_SYSTEM_KEY || key === DYNAMIC_CONFIG_KEY || key.startsWith(CONTROL_NODES_PREFIX)) return Infinity;
    if (key === MKE_CRD_KEY || key.startsWith(NODES_PREFIX)) return 0;
    return key.startsWith(SECRETS_PREFIX) ? ENCRYPTION_PREFIX_BYTES : undefined;
}

/**
 * Kubernetes stores a built-in object as `k8s\0` followed by a `runtime.Unknown` protobuf message. The UID is nested in
 * `raw` (field 2), `metadata` (field 1), `uid` (field 5).
 */
export function parseUid(object: Buffer | undefined): string | undefined {
    if (object?.subarray(0, 4).toString() !== "k8s\0") return undefined;
    const raw = readProtobufField(object.subarray(4), 2);
    const metadata = readProtobufField(raw, 1);
    const uid = readProtobufField(metadata, 5);
    return uid.toString() || undefined;
}

/** Custom objects are stored as JSON, unless they are encrypted. */
function parseCustomObject(value: Buffer | undefined): unknown {
    const text = value?.toString() ?? "";
    return text.startsWith("{") ? JSON.parse(text) : undefined;
}

function parseK0sVersion(controlNode: Buffer): string[] {
    const { k0sVersion } = objectOrEmpty(objectOrEmpty(parseCustomObject(controlNode))["status"]);
    return typeof k0sVersion === "string" ? [k0sVersion] : [];
}

function parseMember([id, json]: KeyValuePair): BackedUpMember {
    const { name = "", peerURLs } = objectOrEmpty(JSON.parse(json.toString()));
    const host = hostOfUrl(stringify(Array.isArray(peerURLs) ? peerURLs[0] : ""));
    if (host === undefined) throw new Error("an etcd member has no valid peer URL");
    return { id: id.toString(), name: stringify(name), address: normalizeAddress(host) };
}

/**
 * A length-delimited field of a protobuf message whose other fields are length-delimited or varints. Empty if it is
 * absent.
 */
function readProtobufField(message: Buffer, fieldNumber: number): Buffer {
    const value = decodeProtobuf(message).get(fieldNumber);
    return Buffer.isBuffer(value) ? value : Buffer.alloc(0);
}
