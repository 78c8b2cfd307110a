import { createHash } from "node:crypto";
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
import type { FileSystem } from "../model/file-system";
import { RESOURCES } from "../model/store";
import { type Program, ProgramFailure, type Values } from "./program";
import { requireProgram } from "./service";

const MKE_CRD = "mkeconfigs.mke.mirantis.com";
/** The objects stay in the simulation; this entry of the archive holds `<etcd cluster ID> <index in its backups>`. */
const REFERENCE = "manifests/simulation";

/** An archive with the layout of a real one. */
export function archiveOf({ host, cluster, config, unit }: ControllerDaemon, values: Values): Buffer {
    if (cluster === undefined) throw new ProgramFailure("Error: failed to get k0s status");
    const { files } = host;
    const entry = (path: string, content: string | Buffer | undefined, source = ""): TarEntry => {
        return { path, ...files.owner(source), modified: new Date(), content: Buffer.from(content ?? "") };
    };
    const copy = (path: string, source: string): TarEntry => entry(path, files.read(source), source);
    const below = (name: string): string[] => filesBelow(files, `${config.dataDir}/${name}`);
    const omits = values.get("BUNDLES") === "omit";
    const isNew = (path: string): boolean =>
        values.all["NEW_BUNDLES"]?.includes(
            createHash("sha256")
                .update(files.read(path) ?? "")
                .digest("hex"),
        ) === true;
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
        entry("pulumi-mke/image-bundles", (omits ? below("images") : []).map((path) => `0 0 0 ${path}\n`).join("")),
        ...values.lines("FILES").flatMap((path) => (files.isFile(path) ? [copy(`pulumi-mke/files${path}`, path)] : [])),
        entry("etcd-snapshot.db", etcdSnapshot({ clusterId: cluster.id, members: cluster.etcd.members, keys })),
        ...[...below("pki"), ...below("images").filter((path) => !omits && !isNew(path))].map((path) =>
            copy(posix.relative(config.dataDir, path), path),
        ),
        entry(REFERENCE, reference),
        entry("k0s.yaml", JSON.stringify(config.raw)),
    ];
    return Buffer.concat([...packTarGz(entries)]);
}

/** As in k0s, the only member gets the peer address of the k0s.yaml in the archive. */
export const restore: Program = async (host, values) => {
    const { files, world } = host;
    const dataDir = values.get("DATA_DIR");
    requireProgram(host, values.get("K0S"));
    if (files.exists(`${dataDir}/etcd/member`)) throw new ProgramFailure(`${dataDir}/etcd/member exists`);
    const entries = await entriesOf(files.read(values.get("ARCHIVE")) ?? Buffer.alloc(0));
    const textOf = (name: string): string => entries.find(({ path }) => path === name)?.content?.toString() ?? "";
    const [etcdId, index] = textOf(REFERENCE).split(" ");
    const origin = world.clusters.find(({ etcd }) => String(etcd.id) === etcdId);
    if (origin === undefined) throw new Error("the archive is of no simulated cluster");
    const { spec } = parse(textOf("k0s.yaml")) as { spec: { storage: { etcd: { peerAddress: string } } } };
    world.act(() => {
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

export const fence: Program = ({ files, units }, values) => {
    if (units.daemon !== undefined) throw new ProgramFailure("k0s is still running");
    units.remove("k0scontroller");
    const member = `${values.get("DATA_DIR")}/etcd/member`;
    if (!files.exists(member)) return "";
    const kept = `${values.get("DIRECTORY")}/${files.list(values.get("DIRECTORY")).length}-etcd`;
    for (const path of filesBelow(files, member)) files.rename(path, `${kept}/member${path.slice(member.length)}`);
    files.removeTree(member);
    return kept;
};

function filesBelow(files: FileSystem, path: string): string[] {
    return files.isFile(path) ? [path] : files.list(path).flatMap((name) => filesBelow(files, `${path}/${name}`));
}
