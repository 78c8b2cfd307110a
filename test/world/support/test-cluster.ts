/** A small simulated cluster, and tools that kill a provider operation at a chosen change and compare the results. */
import { after, before } from "mocha";
import type { NodeProvider } from "../../../provider";
import { closeAll } from "../../../provider/adapters/ssh/pool";
import { DEFAULT_TIMING } from "../../../provider/lock/timing";
import type { RawObject } from "../../../provider/model/raw-object";
import type { HostMarker } from "../../../provider/model/host";
import { createNodeProvider } from "../../../provider/node-provider";
import { Run } from "../../../provider/run/run";
import { RESOURCES, type SimEvent, type SimHost, Simulation, type SimulationOptions, startSimulation } from "../sim";
import { K0sDaemon } from "../sim/k0s/daemon";
import type { KubeObject } from "../sim/model/store";
import { checkedInputs, checkAndCreate } from "../sim/node-inputs";
import { setLogLevel } from "./environment";
import { forbidForwarding, hardenedConnection } from "./hardened-access";
import { READ_ONLY_SCRIPTS } from "./read-only-scripts";
import { controller, newRun, worker } from "./provider";
import type { StoredResource } from "./replacement";

/** Simulated seconds until new Nodes are stable, k0s has caught up with etcd, and dead Nodes are NotReady. */
const SETTLE_SECONDS = 90;
/** The last byte of each machine's address. Each cluster has its own subnet, so clusters can run concurrently. */
const ADDRESS_SUFFIXES = { c1: 11, c2: 12, c3: 13, w1: 31 };
let clusterCount = 0;

interface TestClusterOptions extends Pick<SimulationOptions, "speed" | "clockSkew"> {
    /** The k0s version on all machines. */
    readonly k0s?: string;
    /** The hosts forbid port forwarding, and are reached with `openSsh.client` and `tunnel`. */
    readonly isHardened?: boolean;
}

/** A simulated cluster with the machines c1, c2, c3 and w1, and methods that call the provider as Pulumi does. */
export class TestCluster {
    /** The provider's memory of one Pulumi command. Until a kill sets this field, a test's clusters share one run. */
    private run: Run | undefined;

    private constructor(
        readonly sim: Simulation,
        private readonly connection: RawObject | undefined,
    ) {}

    /** Bootstraps c1 and joins the machines in `joined`. The other machines stay blank. */
    static async start(joined: readonly string[], options: TestClusterOptions = {}): Promise<TestCluster> {
        const { speed = 40, clockSkew = 0, k0s, isHardened = false } = options;
        const seed = (clusterCount += 1);
        const subnet = `10.${78 + Math.floor(seed / 250)}.${seed % 250}`;
        const sim = await startSimulation({ speed, flapNewNodes: false, seed, clockSkew });
        for (const [name, suffix] of Object.entries(ADDRESS_SUFFIXES))
            sim.addHost(name, { address: `${subnet}.${suffix}`, ...(k0s && { k0s }) });
        sim.bootstrapController("c1");
        for (const name of joined) sim.addJoinedNode(name, name.startsWith("w") ? "worker" : "controller+worker");
        if (isHardened) forbidForwarding(sim);
        return new TestCluster(sim, isHardened ? hardenedConnection(sim) : undefined);
    }

    static providerFor(name: string): NodeProvider {
        return name.startsWith("w") ? worker : controller;
    }

    /** Deletes a node in a new run, because after a failed operation a run refuses to remove healthy nodes. */
    static remove(name: string, { id, outs }: StoredResource): Promise<void> {
        return createNodeProvider(roleOf(name), new Run()).delete(id, outs);
    }

    /** Discards the provider's memory, as a kill does. Other clusters that run concurrently keep their run. */
    startNewRun(): void {
        this.run = new Run();
    }

    private currentProvider(name: string): NodeProvider {
        return this.run ? createNodeProvider(roleOf(name), this.run) : TestCluster.providerFor(name);
    }

    inputs(name: string, overrides: RawObject = {}): RawObject {
        const otherControllers = ["c1", "c2", "c3"].filter((controllerName) => controllerName !== name);
        return {
            ...this.hostInputs(name),
            cluster: { controllers: otherControllers.map((controllerName) => this.hostInputs(controllerName)) },
            owner: `organization/project/stack/${name}`,
            preflight: { os: false, minDiskMiB: false },
            ...(name.startsWith("w") ? {} : { allowStrandedWorkers: true }),
            ...overrides,
        };
    }

    async checkedInputs(name: string, overrides: RawObject = {}): Promise<RawObject> {
        return checkedInputs(this.currentProvider(name), this.inputs(name, overrides));
    }

    async create(name: string, overrides: RawObject = {}): Promise<StoredResource> {
        return checkAndCreate(this.currentProvider(name), this.inputs(name, overrides));
    }

    async refresh(name: string, { id, outs }: StoredResource): Promise<RawObject> {
        const { props } = await this.currentProvider(name).read(id, outs);
        if (props === undefined) throw new Error(`the refresh reported that ${name} no longer exists`);
        return props;
    }

    async update(name: string, id: string, outs: RawObject, overrides: RawObject = {}): Promise<RawObject> {
        return (await this.currentProvider(name).update(id, outs, await this.checkedInputs(name, overrides))).outs;
    }

    /** Closes the simulation. Closing the last simulation also resets the SSH pool and the shared run. */
    async close(): Promise<void> {
        this.sim.onEvent(undefined);
        await this.sim.close();
        if (Simulation.open.size > 0) return;
        closeAll();
        newRun();
    }

    /** Waits until the cluster has settled. Real time passes, so the provider's cached reads expire too. */
    async settle(): Promise<void> {
        const end = this.sim.now + SETTLE_SECONDS;
        await this.sim.waitUntil("the cluster has settled", () => this.sim.now > end, SETTLE_SECONDS * 2);
    }

    /** Skips ahead until the cluster has settled. Use this method only after the last call to the provider. */
    settleInstantly(): Promise<void> {
        return this.sim.runFor(SETTLE_SECONDS);
    }

    /** Returns the state that must not depend on interruptions. IDs and subnets are normalised. */
    snapshot(): object {
        const { sim } = this;
        const { store } = sim.cluster;
        const members = sim.members().map(({ name, peerAddress, learner }) => `${name} at ${peerAddress}, ${learner}`);
        const state = {
            members: members.sort(),
            etcdMembers: store.list(RESOURCES.etcdMembers).map(({ metadata, spec, status }) => ({
                name: metadata.name,
                spec,
                annotations: metadata.annotations ?? {},
                joined: (status?.["conditions"] as { status?: string }[] | undefined)?.[0]?.status,
            })),
            controlNodes: namesOf(store.list(RESOURCES.controlNodes)),
            nodes: store.list(RESOURCES.nodes).map(({ metadata: { name, annotations = {}, labels = {} }, spec }) => ({
                name,
                cordoned: spec?.["unschedulable"] === true,
                taints: spec?.["taints"],
                annotations: Object.keys(annotations).sort(),
                labels: Object.keys(labels).sort(),
            })),
            leases: namesOf(store.list(RESOURCES.leases)),
            hosts: Object.fromEntries(sim.hosts.map((host) => [host.name, hostSnapshot(host)])),
        };
        const text = JSON.stringify(state).replaceAll(SUBNET, "10.77.0.");
        return JSON.parse(text.replaceAll(/(?<=(?:memberId|token)\\":\\")[0-9a-f-]+/g, "ID")) as object;
    }

    private hostInputs(name: string): RawObject {
        return { host: this.sim.getHost(name).address, connection: this.connection ?? this.sim.connectionArgs(name) };
    }
}

function roleOf(name: string): "worker" | "controller" {
    return name.startsWith("w") ? "worker" : "controller";
}

function namesOf(objects: readonly { readonly metadata: { readonly name: string } }[]): string[] {
    return objects.map(({ metadata }) => metadata.name).sort();
}

function hostSnapshot(host: SimHost): object {
    const { files, units } = host;
    // The marker file records the resource that owns the host, any unfinished operation, and the installed files.
    const marker = files.text("/etc/pulumi-mke/node.json");
    const { operation, put: installed } = JSON.parse(marker ?? "{}") as Partial<HostMarker>;
    const { name, active, enabled, args = [], command } = units.installed ?? {};
    const token = files.text("/etc/k0s/k0stoken");
    const { daemon } = units;
    return {
        unit: name === undefined ? "none" : `${name} ${active ?? ""} ${enabled === true ? "enabled" : "disabled"}`,
        unitFileArgs: args,
        loadedCommand: command,
        runningWith: daemon instanceof K0sDaemon ? [daemon.config.args, daemon.config.raw] : "nothing",
        config: files.text("/etc/k0s/k0s.yaml"),
        environment: files.text("/etc/pulumi-mke/k0s.env"),
        files: filesIn(host, "/").filter((path) => !VOLATILE_DIRECTORIES.test(path)),
        hasMarker: marker !== undefined,
        // The operation is a string, because `snapshot` normalises the member ID in that form.
        unfinishedOperation: JSON.stringify(operation),
        installedFiles: [...(installed?.files ?? [])].sort(),
        // The provider overwrites a used join token with a comment.
        hasTokenFile: token !== undefined,
        isTokenBlanked: token?.startsWith("#"),
    };
}

function filesIn(host: SimHost, directory: string): string[] {
    return host.files.list(directory).flatMap((name) => {
        const path = directory === "/" ? `/${name}` : `${directory}/${name}`;
        return host.files.isDirectory(path) ? filesIn(host, path) : [path];
    });
}

/** Directories whose contents depend on when and how often an operation ran, such as rotated backups. */
const VOLATILE_DIRECTORIES = /^\/(run|var\/lib\/pulumi-mke\/backups)\//;

/** A point at which an operation can be killed. Occurrences of the same change are counted from 1. */
export interface KillPoint {
    /** The description of a change, such as "program c2 service start" or "etcd-write c1 MemberRemove ID". */
    readonly change: string;
    readonly occurrence: number;
}

/** Records every change that an operation makes, and kills the operation at the given point. */
export class ChangeRecorder {
    readonly killPoints: KillPoint[] = [];
    hasKilled = false;
    /** The last written content of each Lease, by name. */
    private readonly leases = new Map<string, string>();

    constructor(
        private readonly sim: Simulation,
        private readonly killAt: KillPoint | undefined,
        private readonly onKill: () => void = () => undefined,
    ) {
        sim.onEvent((event) => this.record(event));
    }

    private record(event: SimEvent): void {
        if (!isChange(event) || this.isRenewal(event)) return;
        const change = describeEvent(event);
        const occurrence = this.killPoints.filter((point) => point.change === change).length + 1;
        this.killPoints.push({ change, occurrence });
        if (change !== this.killAt?.change || occurrence !== this.killAt.occurrence) return;
        this.hasKilled = true;
        this.sim.onEvent(undefined);
        // All of the provider's connections pass through the bastion, so to the cluster a blocked bastion is a kill.
        // The current change takes effect, but the provider does not receive the response.
        this.sim.setBastionBlocked(true);
        // Use the simulated clock, because much simulated time can pass in one tick on a busy machine.
        this.sim.world.clock.after(0, this.onKill);
    }

    /** Renewals of a Lease are ignored, because their number depends on the speed of the test machine. */
    private isRenewal({ kind, detail, values }: SimEvent): boolean {
        if (kind !== "api-write" || !/^(POST|PUT) .*\/leases\b/.test(detail)) return false;
        const { metadata, spec } = JSON.parse(values?.["body"] ?? "{}") as Partial<KubeObject>;
        const { name = "", annotations } = metadata ?? {};
        const content = JSON.stringify([annotations, spec?.["holderIdentity"], spec?.["leaseDurationSeconds"]]);
        const isSame = this.leases.get(name) === content;
        this.leases.set(name, content);
        return isSame;
    }
}

/** Matches the subnet, which differs between clusters. */
const SUBNET = /\b10\.\d+\.\d+\.(?=\d)/g;

const CHANGES: readonly SimEvent["kind"][] = ["stream", "api-write", "etcd-write", "etcd", "object", "node"];

/** A "program" event is a provider script that ran on a host. `detail` is then the script's name. */
function isChange({ kind, detail }: SimEvent): boolean {
    return CHANGES.includes(kind) || (kind === "program" && !READ_ONLY_SCRIPTS.has(detail));
}

/** Describes an event without the parts that differ between runs: IDs, temporary file names and the subnet. */
function describeEvent({ kind, host, detail, values }: SimEvent): string {
    const argument = values?.["ACTION"] ?? values?.["FILE"] ?? "";
    const text = `${kind} ${host ?? ""} ${detail} ${argument}`.trim();
    return text
        .replace(/\b[0-9a-f]{12,16}\b/g, "ID")
        .replace(/(?<=-upload-)\w+/g, "TMP")
        .replace(SUBNET, "10.77.0.");
}

/**
 * Runs an action that a `ChangeRecorder` will kill, and returns its error. The provider cannot release its lock (a
 * Lease in the cluster), so the lock stays held, as after a real kill.
 */
export async function runUntilKilled(cluster: TestCluster, action: () => Promise<unknown>): Promise<unknown> {
    try {
        await action();
        return undefined;
    } catch (error) {
        return error;
    } finally {
        cluster.sim.onEvent(undefined);
        cluster.sim.setBastionBlocked(false);
        cluster.startNewRun();
    }
}

/** Shortens stored timeouts for a call that must time out, so that the calls that must succeed keep the defaults. */
export function withStoredTimeouts(outs: RawObject, timeouts: RawObject): RawObject {
    return { ...outs, timeouts: { ...(outs["timeouts"] as RawObject), ...timeouts } };
}

/** Shortens the lock's release timeout for a test file, so that killed operations do not keep retrying the release. */
export function useShortLockRelease(): void {
    const { retryIntervalMs, releaseTimeoutMs } = DEFAULT_TIMING;
    before(() => void Object.assign(DEFAULT_TIMING, { retryIntervalMs: 10, releaseTimeoutMs: 0 }));
    after(() => void Object.assign(DEFAULT_TIMING, { retryIntervalMs, releaseTimeoutMs }));
}

/** Maps the items with at most `limit` concurrent actions, and returns the results in order. */
export async function mapConcurrently<T, R>(
    items: readonly T[],
    limit: number,
    action: (item: T) => Promise<R>,
): Promise<R[]> {
    const results: R[] = [];
    // All loops share one iterator, so each item is processed once.
    const queue = items.entries();
    const runQueue = async (): Promise<void> => {
        for (const [index, item] of queue) results[index] = await action(item);
    };
    await Promise.all(Array.from({ length: limit }, runQueue));
    return results;
}

/** Returns the names of the stages that an action runs, in order, including skipped stages. */
export async function captureStages(action: () => Promise<unknown>): Promise<string[]> {
    const lines = await captureLog(action);
    // A stage ends with the line "NODE: STAGE … OUTCOME after 1.2 s".
    const stages = lines.flatMap(
        (line) => /^[^:]+: (?<stage>.+?) … .* after [\d.]+ s$/.exec(line)?.groups?.["stage"] ?? [],
    );
    // These two run concurrently and end in either order. They are returned in the order in which they start.
    const pair = ["checking the controller's processes", "waiting for the Node"] as const;
    for (const at of stages.keys())
        if (stages[at] === pair[1] && stages[at + 1] === pair[0]) stages.splice(at, 2, ...pair);
    return stages;
}

/** Runs an action at debug level and returns its log lines. Replaces stdout, so nothing else may run concurrently. */
export async function captureLog(action: () => Promise<unknown>): Promise<string[]> {
    const written: string[] = [];
    const { stdout } = process;
    const write = stdout.write.bind(stdout);
    const restoreLevel = setLogLevel();
    stdout.write = (text: string | Uint8Array): boolean => {
        written.push(String(text));
        return true;
    };
    try {
        await action();
    } finally {
        stdout.write = write;
        restoreLevel();
    }
    return written.join("").split("\n");
}
