/** Reads which encryption keys the Kubernetes objects in etcd use. The objects themselves are not kept. */
import type { Deadline } from "../../basics/deadline";
import type { SecretSample } from "../../model/recovery/restore";
import { type EncryptionKeys, listPatterns } from "../../model/settings/encryption";
import type { KeyUse } from "../../model/settings/key-change";
import type { HostView } from "../host";
import { ENCRYPTION_PREFIX_BYTES, parseEncryptionKeyName, pickSecretSamples } from "../k0s/encryption";
import { connectEtcd } from "./client";
import { directoriesOf, isNeverEncrypted, resourceOf } from "./storage-paths";

export interface EtcdLocation {
    readonly host: HostView;
    readonly dataDir: string;
    /** The API server's `--etcd-prefix`. */
    readonly etcdPrefix: string;
}

/** Covers the resources of all `configurations`. A wildcard makes this read every object. */
export async function countKeyUses(
    location: EtcdLocation,
    configurations: readonly EncryptionKeys[],
    deadline: Deadline,
): Promise<KeyUse[]> {
    const patterns = listPatterns(...configurations);
    const names = configurations.flatMap((keys) => [...keys.values()].flat()).map(({ name }) => name);
    const directories = patterns.some((pattern) => pattern.startsWith("*")) ? [""] : patterns.flatMap(directoriesOf);
    const uses = new Map<string, KeyUse>();
    for (const [path, value] of await readValues(location, [...new Set(directories)], Infinity, deadline)) {
        if (isNeverEncrypted(path)) continue;
        const [resource, key] = [resourceOf(path), parseEncryptionKeyName(value, names)];
        const id = `${resource} ${key}`;
        uses.set(id, { resource, key, count: (uses.get(id)?.count ?? 0) + 1 });
    }
    return [...uses.values()];
}

/** One Secret for each key that the first `limit` Secrets use. */
export async function sampleSecrets(
    location: EtcdLocation,
    limit: number,
    deadline: Deadline,
): Promise<SecretSample[]> {
    const directory = "secrets/";
    const secrets = await readValues(location, [directory], limit, deadline);
    return pickSecretSamples(secrets.map(([path, value]) => [path.slice(directory.length), value]));
}

/** The paths are relative to the prefix. */
async function readValues(
    { host, dataDir, etcdPrefix }: EtcdLocation,
    directories: readonly string[],
    limit: number,
    deadline: Deadline,
): Promise<(readonly [path: string, value: Buffer])[]> {
    const root = `${etcdPrefix.replace(/\/+$/, "")}/`;
    using etcd = await connectEtcd(host, dataDir, deadline);
    const lists = [];
    for (const directory of directories)
        lists.push(await etcd.listValues(root + directory, { bytes: ENCRYPTION_PREFIX_BYTES, limit }, deadline));
    return lists.flat().map(([key, value]) => [key.slice(root.length), value]);
}
