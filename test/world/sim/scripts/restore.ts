/** Simulates backup archives, and the provider's scripts that restore a cluster and disable its old controllers. */
import { posix } from "node:path";
import { parse } from "yaml";
import { type TarEntry, packTarGz } from "../../../../provider/adapters/backup/tar";
import { parseEncryptionKeys, findEncryptionConfigPath } from "../../../../provider/adapters/k0s/encryption";
import { IDENTITY_PROVIDER, keysForResource } from "../../../../provider/model/encryption";
import { etcdSnapshot } from "../../support/etcd-snapshot";
import { entriesOf } from "../../support/unpack";
import { SimCluster } from "../k0s/cluster";
import type { ControllerDaemon } from "../k0s/controller";
import { readyCondition } from "../k0s/objects";
import { writeEtcdData } from "../k0s/pki-files";
import { sha256Hex } from "../model/checksum";
import type { FileSystem } from "../model/file-system";
import { RESOURCES } from "../model/store";
import { type ScriptHandler, ScriptFailure, type ScriptArguments } from "./handler";
import { requireK0sBinary } from "./service";

const MKE_CRD = "mkeconfigs.mke.mirantis.com";
/** The Kubernetes objects stay in memory. This archive entry refers to them as `<etcd cluster ID> <index in cluster.backups>`. */
const REFERENCE = "manifests/simulation";

/** Creates a backup archive with the same layout as a real one. */
export function createArchive({ host, cluster, config, unit }: ControllerDaemon, values: ScriptArguments): Buffer {
    if (cluster === undefined) throw new ScriptFailure("Error: failed to get k0s status");
    const { files } = host;
    const entry = (path: string, content: string | Buffer | undefined, source = ""): TarEntry => {
        return { path, ...files.owner(source), modified: new Date(), content: Buffer.from(content ?? "") };
    };
    const copy = (path: string, source: string): TarEntry => entry(path, files.read(source), source);
    const dataFiles = (name: string): string[] => filesBelow(files, `${config.dataDir}/${name}`);
    const omitsBundles = values.get("BUNDLES") === "omit";
    const isNew = (path: string): boolean =>
        values.all["NEW_BUNDLES"]?.includes(sha256Hex(files.read(path) ?? "")) === true;
    const controlNode = JSON.stringify({ status: { k0sVersion: config.version } });
    const keys: [string, string][] = [[`/registry/autopilot.k0sproject.io/controlnodes/${host.hostName}`, controlNode]];
    if (cluster.store.get(RESOURCES.crds, MKE_CRD) !== undefined)
        keys.push([`/registry/apiextensions.k8s.io/customresourcedefinitions/${MKE_CRD}`, "{}"]);
    for (const { metadata } of cluster.store.list(RESOURCES.nodes))
        keys.push([`/registry/minions/${metadata.name}`, "node"]);
    const configuration = files.text(findEncryptionConfigPath(config.raw) ?? "") ?? "";
    const key = keysForResource(parseEncryptionKeys(configuration), "secrets")[0]?.name ?? IDENTITY_PROVIDER;
    const stored = key === IDENTITY_PROVIDER ? "k8s" : `k8s:enc:${key.replace(":", ":v1:")}:`;
    for (const { metadata } of cluster.store.list(RESOURCES.secrets))
        keys.push([`/registry/secrets/${metadata.namespace}/${metadata.name}`, stored]);
    const reference = `${cluster.etcd.id} ${cluster.backups.push(cluster.store.copy()) - 1}`;
    keys.push(["/simulation", reference]);
    const entries = [
        entry("pulumi-mke/manifest.json", values.all["MANIFEST"]),
        copy("pulumi-mke/k0scontroller.service", unit.file),
        entry(
            "pulumi-mke/image-bundles",
            (omitsBundles ? dataFiles("images") : []).map((path) => `0 0 0 ${path}\n`).join(""),
        ),
        ...values.lines("FILES").flatMap((path) => (files.isFile(path) ? [copy(`pulumi-mke/files${path}`, path)] : [])),
        entry("etcd-snapshot.db", etcdSnapshot({ clusterId: cluster.id, members: cluster.etcd.members, keys })),
        ...[...dataFiles("pki"), ...dataFiles("images").filter((path) => !omitsBundles && !isNew(path))].map((path) =>
            copy(posix.relative(config.dataDir, path), path),
        ),
        entry(REFERENCE, reference),
        entry("k0s.yaml", JSON.stringify(config.raw)),
    ];
    return Buffer.concat([...packTarGz(entries)]);
}

/** As in k0s, the restored cluster's only member gets its peer address from the k0s.yaml in the archive. */
export const restore: ScriptHandler = async (host, values) => {
    const { files, world } = host;
    const dataDir = values.get("DATA_DIR");
    requireK0sBinary(host, values.get("K0S"));
    if (files.exists(`${dataDir}/etcd/member`)) throw new ScriptFailure(`${dataDir}/etcd/member exists`);
    const entries = await entriesOf(files.read(values.get("ARCHIVE")) ?? Buffer.alloc(0));
    const textOf = (name: string): string => entries.find(({ path }) => path === name)?.content?.toString() ?? "";
    const [etcdId, index] = textOf(REFERENCE).split(" ");
    const origin = world.clusters.find(({ etcd }) => String(etcd.id) === etcdId);
    if (origin === undefined) throw new Error("the archive does not belong to a simulated cluster");
    const { spec } = parse(textOf("k0s.yaml")) as { spec: { storage: { etcd: { peerAddress: string } } } };
    world.runAtomically(() => {
        const cluster = new SimCluster(world, origin.pki, origin.backups[Number(index)]);
        for (const node of cluster.store.list(RESOURCES.nodes))
            node.status = { ...node.status, conditions: [readyCondition("unknown", cluster.now())] };
        const { id } = cluster.etcd.bootstrap(host.hostName, spec.storage.etcd.peerAddress);
        for (const { path, content = "", mode } of entries)
            if (path.startsWith("pki/")) files.write(`${dataDir}/${path}`, content, mode);
        writeEtcdData(host, dataDir, { clusterId: cluster.id, memberId: id.toString(16) }, cluster.etcd.id);
        files.removeTree(posix.dirname(values.get("ARCHIVE")));
    });
    return "";
};

/** Makes a stopped controller unable to serve its old cluster: removes the unit and moves the etcd data away. */
export const fence: ScriptHandler = ({ files, units }, values) => {
    if (units.daemon !== undefined) throw new ScriptFailure("k0s is still running");
    units.remove("k0scontroller");
    const member = `${values.get("DATA_DIR")}/etcd/member`;
    if (!files.exists(member)) return "";
    const destination = `${values.get("DIRECTORY")}/${files.list(values.get("DIRECTORY")).length}-etcd`;
    for (const path of filesBelow(files, member))
        files.rename(path, `${destination}/member${path.slice(member.length)}`);
    files.removeTree(member);
    return destination;
};

function filesBelow(files: FileSystem, path: string): string[] {
    return files.isFile(path) ? [path] : files.list(path).flatMap((name) => filesBelow(files, `${path}/${name}`));
}
