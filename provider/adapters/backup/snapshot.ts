/** An etcd snapshot: a bbolt database, followed by its SHA-256. */
import { createHash } from "node:crypto";
import { normalAddress } from "../../model/addresses";
import { bagOf, textOf } from "../../model/bag";
import type { BackedUpMember } from "../../model/restore";
import { Bolt, type Pair } from "./bolt";

const CHECKSUM = 32;
/** Main revision, `_`, sub-revision. The key of a deletion has one more byte. */
const REVISION = 17;
/** etcd's recommendation; it covers eleven days of 1,000 writes a second. */
const REVISION_BUMP = 1_000_000_000n;
const COMPACTION_KEYS = ["finishedCompactRev", "scheduledCompactRev"];

const KUBE_SYSTEM = "/registry/namespaces/kube-system";
const CONTROL_NODES = "/registry/autopilot.k0sproject.io/controlnodes/";
const NODES = "/registry/minions/";
const DYNAMIC_CONFIG = "/registry/k0s.k0sproject.io/clusterconfigs/kube-system/k0s";
const MKE_CRD = "/registry/apiextensions.k8s.io/customresourcedefinitions/mkeconfigs.mke.mirantis.com";

export interface SnapshotFacts {
    /** Hexadecimal SHA-256. */
    readonly id: string;
    /** undefined if namespaces are encrypted at rest. */
    readonly clusterId: string | undefined;
    /** The distinct versions that the controllers had reported. */
    readonly k0sVersions: readonly string[];
    readonly members: readonly BackedUpMember[];
    readonly nodeNames: readonly string[];
    /** k0s's ClusterConfig object; undefined if it is absent or encrypted. */
    readonly dynamicConfig: unknown;
    readonly mke: boolean;
}

/** Throws if the snapshot is damaged. */
export function readSnapshot(snapshot: Buffer): SnapshotFacts {
    const checksum = snapshot.subarray(-CHECKSUM);
    if (!sha256(databaseOf(snapshot)).equals(checksum)) throw new Error("the etcd snapshot fails its checksum");
    const bolt = new Bolt(databaseOf(snapshot));
    const objects = latest(
        bolt,
        (key) =>
            [KUBE_SYSTEM, MKE_CRD, DYNAMIC_CONFIG].includes(key) ||
            key.startsWith(CONTROL_NODES) ||
            key.startsWith(NODES),
    );
    const versions = [...objects].flatMap(([key, value]) => (key.startsWith(CONTROL_NODES) ? versionIn(value) : []));
    return {
        id: checksum.toString("hex"),
        clusterId: uidOf(objects.get(KUBE_SYSTEM)),
        k0sVersions: [...new Set(versions)],
        members: [...bolt.pairs("members")].map(memberOf),
        nodeNames: [...objects.keys()].filter((key) => key.startsWith(NODES)).map((key) => key.slice(NODES.length)),
        dynamicConfig: customObjectIn(objects.get(DYNAMIC_CONFIG)),
        mke: objects.has(MKE_CRD),
    };
}

/**
 * Has the effect of `etcdutl snapshot restore --bump-revision --mark-compacted`, which `k0s restore` lacks. etcd starts at its last
 * compaction if that is ahead of all keys, so a client that watches from a revision of the old cluster is told to list again.
 * Otherwise it would keep its stale cache and miss every change up to that revision (etcd-io/etcd#16028).
 */
export function withRevisionBump(snapshot: Buffer): Buffer {
    const bolt = new Bolt(databaseOf(snapshot));
    const meta = [...bolt.pairs("meta")];
    const isCompaction = ([key]: Pair): boolean => COMPACTION_KEYS.includes(key.toString());
    let newest = 0n;
    const note = (revision: Buffer): void => {
        if (revision.readBigUInt64BE(0) > newest) newest = revision.readBigUInt64BE(0);
    };
    for (const [revision] of bolt.pairs("key")) note(revision);
    for (const [, revision] of meta.filter(isCompaction)) note(revision);

    const bumped = Buffer.alloc(REVISION);
    bumped.writeBigUInt64BE(newest + REVISION_BUMP);
    bumped.write("_", 8);
    const compactions = COMPACTION_KEYS.map((key): Pair => [Buffer.from(key), bumped]);
    const database = bolt.withBucket("meta", [...meta.filter((pair) => !isCompaction(pair)), ...compactions]);
    return Buffer.concat([database, sha256(database)]);
}

function databaseOf(snapshot: Buffer): Buffer {
    return snapshot.subarray(0, -CHECKSUM);
}

function sha256(bytes: Buffer): Buffer {
    const hash = createHash("sha256");
    // One update is limited to 2 GiB.
    for (let at = 0; at < bytes.length; at += 2 ** 30) hash.update(bytes.subarray(at, at + 2 ** 30));
    return hash.digest();
}

/** The current values of the wanted keys. Each entry of the bucket is one revision, as an `mvccpb.KeyValue`. */
function latest(bolt: Bolt, isWanted: (key: string) => boolean): Map<string, Buffer> {
    const values = new Map<string, Buffer>();
    for (const [revision, entry] of bolt.pairs("key")) {
        const key = field(entry, 1).toString();
        if (revision.length > REVISION) values.delete(key);
        else if (isWanted(key)) values.set(key, field(entry, 5));
    }
    return values;
}

/** Built-in objects are stored as `k8s\0` and a `runtime.Unknown`; the path is its `raw`, `metadata` and `uid`. */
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
