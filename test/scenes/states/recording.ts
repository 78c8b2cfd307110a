import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Deployment } from "@pulumi/pulumi/automation";
import { LOCK_NAMESPACE } from "../../../provider/lock";
import { fakeK0sBinary, RESOURCES, type Simulation } from "../../world/sim";
import { versionOfBinary } from "../../world/sim/model/k0s-binary";
import type { KubeObject } from "../../world/sim/model/store";
import { root } from "../../world/support/root";
import { CUSTOM, MANIFEST_FILES, type SceneName, SCENES, startCluster } from "./scenes";
import { parseWithShared, type SharedValues, shareRepeats } from "./shared-values";

export const FOLDER = join(root, "test", "scenes", "states");
const SHARED_FILE = join(FOLDER, "shared.json");
/** What a removal looks at or takes away outside k0s's data directory. */
const MARKER = "/etc/pulumi-mke/node.json";
const KEPT_FILES = [
    MARKER,
    "/etc/k0s/k0s.yaml",
    "/etc/pulumi-mke/k0s.env",
    "/etc/systemd/system/k0scontroller.service.d/pulumi-mke.conf",
    "/etc/systemd/system/k0sworker.service.d/pulumi-mke.conf",
    ...Object.keys(CUSTOM.files),
    ...Object.keys(MANIFEST_FILES),
    "/var/lib/k0s/manifests/.pulumi-mke-copies.json",
];
const K0S_PATH = "/usr/local/bin/k0s";
/** The label of the Leases that hold drain records. */
const DRAIN_RECORD = "pulumi-mke/workloads";

/** A state as a release wrote it, and what there was of machines and Nodes, so that they can be set up again. */
export interface Recording {
    readonly release: string;
    readonly scene: SceneName;
    readonly machines: Readonly<Record<string, RecordedMachine>>;
    readonly nodes: Readonly<Record<string, RecordedMetadata>>;
    /** The Leases that hold drain records, by name. Recorded since 0.8.0. */
    readonly drainRecords?: Readonly<Record<string, RecordedMetadata>>;
    /** The Nodes of each Deployment's pods. Recorded since 0.8.0. */
    readonly applications?: Readonly<Record<string, readonly string[]>>;
    /** The annotations of the namespace `kube-system`. Recorded since 0.15.0. */
    readonly clusterAnnotations?: Readonly<Record<string, string>>;
    /** etcd member IDs, hexadecimal, by the name of the member. */
    readonly members: Readonly<Record<string, string>>;
    /** `pulumi stack export`: secrets are encrypted with the passphrase of `test/world/support/engine-backend.ts`. */
    readonly state: Deployment;
}

export interface RecordedMachine {
    readonly machineId: string;
    /** Service of k0s; none on a machine that never got so far. */
    readonly unit?: string;
    /** Version of the k0s program that lies there. */
    readonly k0s?: string;
    /** Contents by path. */
    readonly files: Readonly<Record<string, string>>;
}

export interface RecordedMetadata {
    readonly labels: Readonly<Record<string, string>>;
    readonly annotations: Readonly<Record<string, string>>;
}

export function recordingOf(sim: Simulation, release: string, scene: SceneName, state: Deployment): Recording {
    return {
        release,
        scene,
        machines: Object.fromEntries(sim.hosts.map((host) => [host.name, machineOf(host)])),
        nodes: metadataByName(sim.cluster.store.list(RESOURCES.nodes)),
        drainRecords: drainRecordsOf(sim),
        applications: Object.fromEntries(sim.cluster.apps.all.map(({ options, nodes }) => [options.name, nodes])),
        clusterAnnotations: sim.cluster.store.get(RESOURCES.namespaces, "kube-system")?.metadata.annotations ?? {},
        members: memberIds(sim),
        state: withoutPlaces(state),
    };
}

export function drainRecordsOf({ cluster }: Simulation): Record<string, RecordedMetadata> {
    const leases = cluster.store.list(RESOURCES.leases, LOCK_NAMESPACE);
    return metadataByName(leases.filter(({ metadata }) => metadata.labels?.[DRAIN_RECORD] === "true"));
}

function metadataByName(objects: readonly KubeObject[]): Record<string, RecordedMetadata> {
    return Object.fromEntries(
        objects.map(({ metadata: { name, labels = {}, annotations = {} } }) => [name, { labels, annotations }]),
    );
}

function machineOf(host: Simulation["hosts"][number]): RecordedMachine {
    const kept = KEPT_FILES.flatMap((path) => {
        const content = host.files.text(path);
        return content === undefined ? [] : [[path, content] as const];
    });
    const unit = host.units.installed?.name;
    const k0s = versionOfBinary(host.files.read(K0S_PATH));
    return {
        machineId: host.machineId,
        ...(unit !== undefined && { unit }),
        ...(k0s !== undefined && { k0s }),
        files: Object.fromEntries(kept),
    };
}

/** Where in which checkout a resource was registered says nothing of the release. */
function withoutPlaces(state: Deployment): Deployment {
    const text = JSON.stringify(state, (key, value: unknown) =>
        key === "sourcePosition" || key === "stackTrace" ? undefined : value,
    );
    return JSON.parse(text) as Deployment;
}

/** k0s runs on the machines on which it ran, in the cluster of the simulation. */
export function settleMachines(sim: Simulation, machines: Recording["machines"]): void {
    for (const [name, { unit, k0s, files }] of Object.entries(machines)) {
        if (k0s !== undefined) sim.getHost(name).files.write(K0S_PATH, fakeK0sBinary(k0s), 0o755);
        if (unit === undefined) continue;
        const flags = flagsIn(files[MARKER]);
        if (name === "c1") startCluster(sim, flags);
        else sim.addJoinedNode(name, unit === "k0sworker" ? "worker" : "controller+worker", {}, flags);
    }
}

/** What k0s was installed with for the program; releases before that was noted have none. */
function flagsIn(marker = "{}"): readonly string[] {
    return (JSON.parse(marker) as { readonly flags?: readonly string[] }).flags ?? [];
}

/** Our marks on machines and Nodes. */
export function mark(sim: Simulation, { machines, nodes }: Pick<Recording, "machines" | "nodes">): void {
    for (const [name, { files }] of Object.entries(machines)) {
        const host = sim.getHost(name);
        for (const [path, content] of Object.entries(files)) host.files.write(path, content, 0o600);
    }
    for (const [name, recorded] of Object.entries(nodes)) {
        sim.world.runAtomically(() =>
            sim.cluster.store.update(RESOURCES.nodes, name, ({ metadata }) => Object.assign(metadata, recorded)),
        );
    }
}

export function annotateCluster({ cluster, world }: Simulation, annotations: RecordedMetadata["annotations"]): void {
    world.runAtomically(() =>
        cluster.store.update(RESOURCES.namespaces, "kube-system", ({ metadata }) =>
            Object.assign(metadata, { annotations }),
        ),
    );
}

/** Starts the applications, all Ready, and creates the drain records as if they had just been written: records expire. */
export function restoreWorkloads({ cluster, world }: Simulation, recording: Recording): void {
    const now = cluster.now();
    for (const [name, on] of Object.entries(recording.applications ?? {})) cluster.apps.add({ name, on });
    for (const [name, { labels, annotations }] of Object.entries(recording.drainRecords ?? {})) {
        const record = { ...(JSON.parse(annotations[DRAIN_RECORD] ?? "") as object), writtenAt: Date.now() };
        const renewed = { ...annotations, [DRAIN_RECORD]: JSON.stringify(record) };
        const metadata = { name, namespace: LOCK_NAMESPACE, labels, annotations: renewed };
        const spec = { holderIdentity: "", leaseDurationSeconds: 1, acquireTime: now, renewTime: now };
        world.runAtomically(() => cluster.store.create(RESOURCES.leases, { metadata, spec }));
    }
}

export function memberIds(sim: Simulation): Record<string, string> {
    return Object.fromEntries(sim.members().map(({ name, id }) => [name, id.toString(16)]));
}

/** All recorded releases, oldest first. */
export function releases(): string[] {
    return readdirSync(FOLDER, { withFileTypes: true })
        .filter((entry) => entry.isDirectory())
        .map((entry) => entry.name)
        .sort((a, b) => a.localeCompare(b, undefined, { numeric: true }));
}

export interface Recorded {
    readonly release: string;
    readonly name: SceneName;
    /** It is the oldest or the newest recording of its scene. */
    readonly isOutermost: boolean;
}

export function allRecorded(): Recorded[] {
    return (Object.keys(SCENES) as SceneName[]).flatMap((name) =>
        releases()
            .filter((release) => isRecorded(release, name))
            .map((release, at, all) => ({ release, name, isOutermost: at === 0 || at === all.length - 1 })),
    );
}

export function machineIdsOf({ machines }: Recording): Record<string, string> {
    return Object.fromEntries(Object.entries(machines).map(([name, { machineId }]) => [name, machineId]));
}

export function isRecorded(release: string, scene: SceneName): boolean {
    return existsSync(fileOf(release, scene));
}

export function readRecording(release: string, scene: SceneName): Recording {
    const shared = JSON.parse(readFileSync(SHARED_FILE, "utf8")) as SharedValues;
    return parseWithShared(readFileSync(fileOf(release, scene), "utf8"), shared) as Recording;
}

/** Moves the values that the recordings repeat to the shared file. */
export function compactRecordings(): void {
    const all = allRecorded();
    const { texts, shared } = shareRepeats(all.map(({ release, name }) => readRecording(release, name)));
    writeFileSync(SHARED_FILE, `${JSON.stringify(shared, null, 1)}\n`);
    all.forEach(({ release, name }, index) => writeFileSync(fileOf(release, name), `${texts[index] ?? ""}\n`));
}

/** Answers the path of the file. */
export function writeRecording(recording: Recording): string {
    mkdirSync(join(FOLDER, recording.release), { recursive: true });
    const path = fileOf(recording.release, recording.scene);
    writeFileSync(path, `${JSON.stringify(recording, null, 2)}\n`, { flag: "wx" });
    return path;
}

export function fileOf(release: string, scene: SceneName): string {
    return join(FOLDER, release, `${scene}.json`);
}
