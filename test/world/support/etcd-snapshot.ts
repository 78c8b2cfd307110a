/** Builds etcd snapshot files for tests. A snapshot is a bbolt database followed by its SHA-256. */
import { createHash } from "node:crypto";
import { buildLeafPage, type KeyValuePair } from "../../../provider/adapters/backup/bolt";

const PAGE_SIZE = 4096;
/** The first two pages of a bbolt database are meta pages. */
const ROOT_PAGE = 2;
const BUCKET_HEADER_SIZE = 16;
/** The protobuf field numbers of Kubernetes' `runtime.Unknown`, `Namespace` and `ObjectMeta`, and etcd's `KeyValue`. */
const FIELD = { raw: 2, metadata: 1, uid: 5, key: 1, value: 5 };

export interface SnapshotContent {
    readonly clusterId: string;
    readonly members: readonly { readonly id: bigint; readonly name: string; readonly peerAddress: string }[];
    /** Additional keys and values, in revision order. The value `undefined` deletes the key. */
    readonly keys?: readonly (readonly [string, string | undefined])[];
    /** The revision of the last write. */
    readonly revision?: number;
}

/** Builds a minimal snapshot. `test/adapters/backup/snapshot.test.ts` also reads a snapshot of a real etcd. */
export function etcdSnapshot({ clusterId, members, keys = [], revision: last = 0 }: SnapshotContent): Buffer {
    const writes = [["/registry/namespaces/kube-system", storedNamespace(clusterId)] as const, ...keys];
    const revisions = writes.map(([key, value], index): KeyValuePair => {
        // A bbolt key is the revision (written over "12345678"), "_", the sub-revision, and "t" for a deletion.
        const revision = Buffer.from(`12345678_\0\0\0\0\0\0\0\0${value === undefined ? "t" : ""}`);
        // etcd's first write has revision 2.
        revision.writeBigUInt64BE(BigInt(index === keys.length ? Math.max(last, index + 2) : index + 2));
        return [revision, Buffer.concat([protobufField(FIELD.key, key), protobufField(FIELD.value, value ?? "")])];
    });
    const memberEntries = members.map(({ id, name, peerAddress }): KeyValuePair => {
        const host = peerAddress.includes(":") ? `[${peerAddress}]` : peerAddress;
        const member = JSON.stringify({ name, peerURLs: [`https://${host}:2380`] });
        return [Buffer.from(id.toString(16)), Buffer.from(member)];
    });
    const inlineBucket = (name: string, pairs: KeyValuePair[]): KeyValuePair => [
        Buffer.from(name),
        Buffer.concat([Buffer.alloc(BUCKET_HEADER_SIZE), buildLeafPage(pairs, 0n, 1)]),
    ];
    const buckets = [inlineBucket("key", revisions), inlineBucket("members", memberEntries), inlineBucket("meta", [])];
    const root = buildLeafPage(buckets, BigInt(ROOT_PAGE), PAGE_SIZE);
    // The fields of bbolt's meta page: the magic number, the page size, the root page and the number of pages.
    const meta = Buffer.alloc(ROOT_PAGE * PAGE_SIZE);
    meta.writeUInt32LE(0xed0cdaed, 16);
    meta.writeUInt32LE(PAGE_SIZE, 24);
    meta.writeBigUInt64LE(BigInt(ROOT_PAGE), 32);
    meta.writeBigUInt64LE(BigInt(ROOT_PAGE + root.length / PAGE_SIZE), 56);
    return Buffer.concat([meta, root, createHash("sha256").update(meta).update(root).digest()]);
}

/** The cluster ID is the UID of the kube-system Namespace, which Kubernetes stores as protobuf (`metadata.uid`). */
export function storedNamespace(clusterId: string): Buffer {
    const namespace = protobufField(FIELD.metadata, protobufField(FIELD.uid, clusterId));
    return Buffer.concat([Buffer.from("k8s\0"), protobufField(FIELD.raw, namespace)]);
}

/** Encodes a length-delimited field (wire type 2). The length is a varint of at most two bytes. */
function protobufField(number: number, content: string | Buffer): Buffer {
    const bytes = Buffer.from(content);
    const length = bytes.length < 128 ? [bytes.length] : [(bytes.length % 128) + 128, bytes.length >> 7];
    return Buffer.concat([Buffer.from([number * 8 + 2, ...length]), bytes]);
}
