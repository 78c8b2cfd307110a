/** Builds etcd snapshot files for tests. A snapshot is a bbolt database followed by its SHA-256. */
import { createHash } from "node:crypto";
import { buildLeafPage, type KeyValuePair } from "../../../provider/adapters/backup/bolt";

const PAGE_SIZE = 4096;

export interface SnapshotContent {
    readonly clusterId: string;
    readonly members: readonly { readonly id: bigint; readonly name: string; readonly peerAddress: string }[];
    /** Additional keys and values, in revision order. The value `undefined` deletes the key. */
    readonly keys?: readonly (readonly [string, string | undefined])[];
}

/** Builds a minimal snapshot. `test/adapters/backup/snapshot.test.ts` also reads a snapshot of a real etcd. */
export function etcdSnapshot({ clusterId, members, keys = [] }: SnapshotContent): Buffer {
    // The cluster ID is the UID of the kube-system Namespace, which Kubernetes stores as protobuf (`metadata.uid`).
    const namespace = Buffer.concat([
        Buffer.from("k8s\0"),
        protobufField(2, protobufField(1, protobufField(5, clusterId))),
    ]);
    const revisions = [["/registry/namespaces/kube-system", namespace] as const, ...keys].map(
        ([key, value], index): KeyValuePair => {
            // A bbolt key is the revision (written over "12345678"), "_", the sub-revision, and "t" for a deletion.
            const revision = Buffer.from(`12345678_\0\0\0\0\0\0\0\0${value === undefined ? "t" : ""}`);
            revision.writeBigUInt64BE(BigInt(index + 2));
            return [revision, Buffer.concat([protobufField(1, key), protobufField(5, value ?? "")])];
        },
    );
    const memberEntries = members.map(({ id, name, peerAddress }): KeyValuePair => {
        const host = peerAddress.includes(":") ? `[${peerAddress}]` : peerAddress;
        return [
            Buffer.from(id.toString(16)),
            Buffer.from(JSON.stringify({ name, peerURLs: [`https://${host}:2380`] })),
        ];
    });
    const inlineBucket = (name: string, pairs: KeyValuePair[]): KeyValuePair => [
        Buffer.from(name),
        Buffer.concat([Buffer.alloc(16), buildLeafPage(pairs, 0n, 1)]),
    ];
    const root = buildLeafPage(
        [inlineBucket("key", revisions), inlineBucket("members", memberEntries), inlineBucket("meta", [])],
        2n,
        PAGE_SIZE,
    );
    // The fields of bbolt's meta page: the magic number, the page size, the root page and the number of pages.
    const meta = Buffer.alloc(2 * PAGE_SIZE);
    meta.writeUInt32LE(0xed0cdaed, 16);
    meta.writeUInt32LE(PAGE_SIZE, 24);
    meta.writeBigUInt64LE(2n, 32);
    meta.writeBigUInt64LE(BigInt(2 + root.length / PAGE_SIZE), 56);
    return Buffer.concat([meta, root, createHash("sha256").update(meta).update(root).digest()]);
}

function protobufField(number: number, content: string | Buffer): Buffer {
    const bytes = Buffer.from(content);
    const length = bytes.length < 128 ? [bytes.length] : [(bytes.length % 128) + 128, bytes.length >> 7];
    return Buffer.concat([Buffer.from([number * 8 + 2, ...length]), bytes]);
}
