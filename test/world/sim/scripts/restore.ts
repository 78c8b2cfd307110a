/** Simulates backup archives, and the provider's scripts that restore a cluster and disable its old controllers. */
import { posix } from "node:path";
import { parse } from "yaml";
import { type TarEntry, packTarGz } from "../../../../provider/adapters/backup/tar";
import { parseEncryptionKeys, findEncryptionConfigPath } from "../../../../provider/adapters/k0s/encryption";
import { IDENTITY_PROVIDER, keysForResource } from "../../../../provider/model/settings/encryption";
import { etcdSnapshot } from "../../support/etcd-snapshot";
import { archiveEntries } from "../../support/unpack";
import { SimCluster } from "../k0s/cluster";
import type { ControllerDaemon } from "../k0s/controller";
import { readyCondition } from "../k0s/objects";
import { writeEtcdData } from "../k0s/pki-files";
import { sha256Hex } from "../model/checksum";
import { RESOURCES } from "../model/store";
import { filesBelow, requireK0sBinary } from "./files";
import { joinLines, type ScriptArguments, ScriptFailure, type ScriptHandler } from "./handler";

const MKE_CRD = "mkeconfigs.mke.mirantis.com";
/** The Kubernetes objects stay in memory. This archive entry refers to them as `<etcd cluster ID> <index in cluster.backups>`. */
const OBJECTS_REFERENCE_PATH = "manifests/simulation";

/** The image bundles on the host, except those for an upcoming upgrade. */
export function listOldBundles({ host: { files }, config }: ControllerDaemon, args: ScriptArguments) {
    return filesBelow(files, `${config.dataDir}/images`)
        .map((path) => ({ path, content: files.read(path) ?? Buffer.alloc(0) }))
        .map((bundle) => ({ ...bundle, sha256: sha256Hex(bundle.content) }))
        .filter(({ sha256 }) => args.all["NEW_BUNDLES"]?.includes(sha256) !== true);
}

/** Creates a backup archive with the same layout as a real one. */
export function createArchive(daemon: ControllerDaemon, args: ScriptArguments): Buffer {
    const { host, cluster, config, unit } = daemon;
    if (cluster === undefined) throw new ScriptFailure("Error: failed to get k0s status");
    const { files } = host;
    const entry = (path: string, content: string | Buffer = "", sourcePath = ""): TarEntry => {
        return { path, ...files.owner(sourcePath), modified: new Date(), content: Buffer.from(content) };
    };
    const copiedEntry = (path: string, sourcePath: string) => entry(path, files.read(sourcePath), sourcePath);

    const bundles = listOldBundles(daemon, args);
    const omitsBundles = args.get("BUNDLES") !== "include";
    const omittedBundleLines = omitsBundles
        ? bundles.map(({ path, content, sha256 }) => `${sha256} ${content.length} 0 ${path}`)
        : [];
    const includedBundles = omitsBundles ? [] : bundles.map(({ path }) => path);
    const dataFiles = [...filesBelow(files, `${config.dataDir}/pki`), ...includedBundles];
    const referencedFiles = args.lines("FILES").filter((path) => files.isFile(path));

    const reference = `${cluster.etcd.id} ${cluster.backups.length}`;
    cluster.backups.push(cluster.store.copy());
    const keys = snapshotKeys(cluster, daemon);
    keys.push(["/simulation", reference]);
    const revision = daemon.member?.stalledAt ?? cluster.store.currentRevision;
    const entries = [
        entry("pulumi-mke/manifest.json", args.all["MANIFEST"]),
        copiedEntry("pulumi-mke/k0scontroller.service", unit.file),
        entry("pulumi-mke/image-bundles", joinLines(omittedBundleLines)),
        ...referencedFiles.map((path) => copiedEntry(`pulumi-mke/files${path}`, path)),
        entry(
            "etcd-snapshot.db",
            etcdSnapshot({ clusterId: cluster.id, members: cluster.etcd.members, keys, revision }),
        ),
        ...dataFiles.map((path) => copiedEntry(posix.relative(config.dataDir, path), path)),
        entry(OBJECTS_REFERENCE_PATH, reference),
        entry("k0s.yaml", JSON.stringify(config.raw)),
    ];
    return Buffer.concat([...packTarGz(entries)]);
}

/** Returns the etcd keys and values that the provider inspects in a snapshot. */
function snapshotKeys({ store }: SimCluster, { host, config }: ControllerDaemon): [key: string, value: string][] {
    const controlNode = JSON.stringify({ status: { k0sVersion: config.version } });
    const values = new Map([[`/registry/autopilot.k0sproject.io/controlnodes/${host.hostName}`, controlNode]]);
    if (store.get(RESOURCES.crds, MKE_CRD) !== undefined)
        values.set(`/registry/apiextensions.k8s.io/customresourcedefinitions/${MKE_CRD}`, "{}");
    for (const { metadata } of store.list(RESOURCES.nodes)) values.set(`/registry/minions/${metadata.name}`, "node");
    // The prefix of a stored Secret names the key that encrypted the Secret.
    const encryptionConfig = host.files.text(findEncryptionConfigPath(config.raw) ?? "") ?? "";
    const keyName = keysForResource(parseEncryptionKeys(encryptionConfig), "secrets")[0]?.name ?? IDENTITY_PROVIDER;
    const secretPrefix = keyName === IDENTITY_PROVIDER ? "k8s" : `k8s:enc:${keyName.replace(":", ":v1:")}:`;
    for (const { metadata } of store.list(RESOURCES.secrets))
        values.set(`/registry/secrets/${metadata.namespace}/${metadata.name}`, secretPrefix);
    return [...values];
}

/** As in k0s, the restored cluster's only member gets its peer address from the k0s.yaml in the archive. */
export const restore: ScriptHandler = async (host, args): Promise<undefined> => {
    const { files, world } = host;
    const dataDir = args.get("DATA_DIR");
    requireK0sBinary(files, args.get("K0S"));
    if (files.exists(`${dataDir}/etcd/member`)) throw new ScriptFailure(`${dataDir}/etcd/member exists`);
    const entries = await archiveEntries(files.read(args.get("ARCHIVE")) ?? Buffer.alloc(0));
    const textOf = (name: string): string => entries.find(({ path }) => path === name)?.content?.toString() ?? "";
    const [etcdId, backupIndex] = textOf(OBJECTS_REFERENCE_PATH).split(" ");
    const origin = world.clusters.find(({ etcd }) => String(etcd.id) === etcdId);
    if (origin === undefined) throw new Error("the archive does not belong to a simulated cluster");
    const { spec } = parse(textOf("k0s.yaml")) as { spec: { storage: { etcd: { peerAddress: string } } } };
    world.runAtomically(() => {
        const cluster = new SimCluster(world, origin.pki, origin.backups[Number(backupIndex)]);
        for (const node of cluster.store.list(RESOURCES.nodes))
            node.status = { ...node.status, conditions: [readyCondition("unknown", cluster.now())] };
        const { id } = cluster.etcd.bootstrap(host.hostName, spec.storage.etcd.peerAddress);
        for (const { path, content = "", mode } of entries)
            if (path.startsWith("pki/")) files.write(`${dataDir}/${path}`, content, mode);
        writeEtcdData(host, dataDir, { clusterId: cluster.id, memberId: id.toString(16) }, cluster.etcd.id);
        files.removeTree(posix.dirname(args.get("ARCHIVE")));
    });
};

/** Makes a stopped controller unable to serve its old cluster: removes the unit and moves the etcd data away. */
export const fence: ScriptHandler = ({ files, units }, args) => {
    if (units.daemon !== undefined) throw new ScriptFailure("k0s is still running");
    units.remove("k0scontroller");
    const memberDir = `${args.get("DATA_DIR")}/etcd/member`;
    if (!files.exists(memberDir)) return "";
    const suffix = String(files.list(args.get("DIRECTORY")).length).padStart(6, "0");
    const destination = `${args.get("DIRECTORY")}/20200101T000000Z-etcd-${suffix}`;
    for (const path of filesBelow(files, memberDir))
        files.rename(path, `${destination}/member${path.slice(memberDir.length)}`);
    files.removeTree(memberDir);
    return destination;
};
