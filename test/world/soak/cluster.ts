/** Generates a running cluster with a random size, k0s version, network and configuration. */
import { membershipProtocolOf } from "../../../provider/decide/etcd/membership-protocol";
import type { RawObject } from "../../../provider/model/raw-object";
import { BACKUP_DIRECTORY } from "../../../provider/stages/membership/backup-archive";
import { K0S_VERSION, type Simulation } from "../sim";
import { hostEntry, SimMke } from "../sim/mke";
import { shareDirectory } from "../sim/model/shared-directory";
import { type Report, runTrial, type Trial, type TrialOptions } from "./driver";
import { clusterInvariants } from "./invariants/cluster";
import { FOREIGN_HOST } from "./invariants/preservation";
import type { Focus } from "./planted-faults";
import { TrialRandom } from "./random";

export interface Cluster {
    readonly sim: Simulation;
    /** The names of all machines, including the blank spares. */
    readonly controllers: readonly string[];
    readonly workers: readonly string[];
    /** The machines that are nodes from the start. */
    readonly running: readonly string[];
    /** Returns a machine's `host` input: its address or its DNS name. */
    readonly hostOf: (name: string) => string;
    /** The inputs that every controller needs. */
    readonly controllerInputs: RawObject;
    /** The inputs that every node needs. */
    readonly nodeInputs: RawObject;
}

/** The traits that a mode fixes. All other traits are random. */
interface ClusterRequest extends Pick<Focus, "controllers" | "workers" | "backups"> {
    /** The number of blank machines of each kind. */
    readonly spares?: number;
    /** The random source of the cluster's size and configuration. Default: a stream that the trial does not use. */
    readonly traitsRandom?: TrialRandom;
}

/** Most clusters are small, because large clusters take much longer and reveal little more. */
const CONTROLLER_COUNTS = [1, 2, 2, 3, 3, 3, 3, 3, 3, 3, 3, 4, 5, 7];
const WORKER_COUNTS = [0, 0, 0, 1, 1, 1, 1, 2, 3];
const MANY_WORKERS = 20;
/**
 * Older k0s versions remove an etcd member differently from `K0S_VERSION`: v1.34.3 removes the member immediately, and
 * v1.35.2 shuts it down first (see docs/development/observed.md 11).
 */
const OLDER_VERSIONS = ["v1.34.3+k0s.0", "v1.35.2+k0s.0"];
/** The type that the controllers' common backup directory has, if they share one. */
const SHARED_BACKUPS = ["nfs", "disk"];
const MAX_CONTROLLERS = 7;
const DEFAULT_SPARES = 2;
const MAX_SKEW_SECONDS = 3600;

/** Runs a trial on a random cluster, under the invariants that hold for every cluster. */
export function runOnRandomCluster(
    options: TrialOptions,
    random: TrialRandom,
    request: ClusterRequest,
    scenario: (trial: Trial, cluster: Cluster) => Promise<void>,
): Promise<Report> {
    const traits = drawTraits(options, { ...request, ...options.planted?.focus });
    const runScenario = (trial: Trial): Promise<void> => {
        const cluster = buildCluster(trial.sim, traits, options.subnet);
        trial.note(JSON.stringify(traits, (_, value: unknown) => (value === false ? undefined : value)));
        trial.checker.add(...clusterInvariants(trial.checker));
        return scenario(trial, cluster);
    };
    return runTrial(options, runScenario, { random, flapNewNodes: traits.flapNewNodes, clockSkew: traits.clockSkew });
}

/** Returns the first three bytes of an IPv4 address. */
export function ipv4Prefix(subnet: number): string {
    return `10.${100 + Math.floor(subnet / 250)}.${subnet % 250}.`;
}

function drawTraits({ seed, membershipProtocols = [] }: TrialOptions, request: ClusterRequest) {
    const random = request.traitsRandom ?? new TrialRandom({ seed }, -1);
    const controllers = request.controllers ?? random.pick(CONTROLLER_COUNTS);
    const drawn = {
        controllers,
        workers: request.workers ?? (random.chance(0.01) ? MANY_WORKERS : random.pick(WORKER_COUNTS)),
        spareControllers: request.spares ?? Math.min(DEFAULT_SPARES, MAX_CONTROLLERS - controllers),
        spareWorkers: request.spares ?? DEFAULT_SPARES,
        isBalanced: random.chance(0.6),
        bindsToAddress: random.chance(0.25),
        hasOwnDataDir: random.chance(0.2),
        isIPv6: random.chance(0.15),
        version: drawVersion(random, membershipProtocols),
        lacksKubelet: random.chance(0.15) && request.controllers === undefined,
        hasMke: random.chance(0.15) && request.controllers === undefined,
        clockSkew: random.chance(0.3) ? Math.round((random.next() * 2 - 1) * MAX_SKEW_SECONDS) : 0,
        // Each new Node is briefly NotReady about a minute after it registers, as real Nodes are.
        flapNewNodes: random.chance(0.5),
        hasBackups: request.backups !== undefined || random.chance(0.2),
    };
    // The remaining traits follow from the seed itself, and recur every 5, 6, 8 and 9 seeds.
    return {
        ...drawn,
        sharedBackups: request.backups === "shared" ? "disk" : SHARED_BACKUPS[seed % 5],
        hasOwnPort: seed % 6 === 5,
        isDualStack: !drawn.isIPv6 && seed % 8 === 7,
        usesDns: !drawn.hasMke && seed % 9 === 4,
    };
}

function drawVersion(random: TrialRandom, membershipProtocols: readonly string[]): string {
    const isOld = random.chance(0.25);
    const allowed = [K0S_VERSION, ...OLDER_VERSIONS].filter((version) =>
        membershipProtocols.includes(membershipProtocolOf(version)),
    );
    if (allowed.length > 0) return random.pick(allowed);
    return isOld ? random.pick(OLDER_VERSIONS) : K0S_VERSION;
}

function buildCluster(sim: Simulation, traits: ReturnType<typeof drawTraits>, subnet: number): Cluster {
    const { isBalanced, isIPv6, isDualStack, usesDns } = traits;
    const controllers = numbered("c", traits.controllers + traits.spareControllers);
    const workers = numbered("w", traits.workers + traits.spareWorkers);
    const members = controllers.slice(0, traits.controllers);
    const joinedWorkers = workers.slice(0, traits.workers);
    const running = [...members, ...joinedWorkers];
    // The second group of the address is never 0, because `fd00:0::` is not the canonical spelling of `fd00::`.
    const ipv6Prefix = `fd00:${(subnet + 1).toString(16)}::`;
    const prefix = isIPv6 ? ipv6Prefix : ipv4Prefix(subnet);
    const hostOf = (name: string): string => (usesDns ? `${name}.example.com` : sim.getHost(name).address);
    for (const [index, name] of [...controllers, ...workers].entries()) {
        const { address } = sim.addHost(name, {
            address: `${prefix}${11 + index}`,
            ...(isDualStack && { addresses: [`${ipv6Prefix}${11 + index}`] }),
            ...(running.includes(name) && { k0s: traits.version }),
        });
        if (usesDns) sim.world.network.dnsRecords.set(hostOf(name), [address]);
    }
    if (isBalanced) sim.addLoadBalancer(`${prefix}9`, controllers);
    const configOf = (name: string): RawObject => ({
        spec: {
            api: {
                ...(traits.hasOwnPort && { port: 7443 }),
                ...(isBalanced && { externalAddress: `${prefix}9` }),
                ...(traits.bindsToAddress && { address: sim.getHost(name).address, onlyBindToAddress: true }),
            },
            ...(isIPv6 && { network: { podCIDR: "fd10::/108", serviceCIDR: "fd20::/108" } }),
            ...(isDualStack && {
                network: { dualStack: { enabled: true, IPv6podCIDR: "fd10::/108", IPv6serviceCIDR: "fd20::/108" } },
            }),
        },
    });
    const role = traits.lacksKubelet ? "controller" : "controller+worker";
    const flags = [
        ...(traits.hasOwnDataDir ? ["--data-dir=/data/k0s"] : []),
        ...(isIPv6 ? ["--feature-gates=IPv6SingleStack=true"] : []),
    ];
    sim.bootstrapController("c1", configOf("c1"), { role, flags });
    for (const name of members.slice(1)) sim.addJoinedNode(name, role, configOf(name), flags);
    for (const name of joinedWorkers) sim.addJoinedNode(name, "worker", {}, flags);
    if (traits.hasMke) {
        const entries = members.map((name) => hostEntry(sim.getHost(name).address));
        new SimMke(sim.cluster, [...entries, hostEntry(FOREIGN_HOST, "worker")]);
    }
    if (traits.sharedBackups !== undefined) {
        const hosts = controllers.map((name) => sim.getHost(name));
        const storage = shareDirectory(hosts, BACKUP_DIRECTORY, traits.sharedBackups === "nfs");
        storage.write(`${BACKUP_DIRECTORY}/20200101T000000Z-c1-before-upgrade.tar.gz`, "archive", 0o600);
    }
    const controllerInputs = {
        role,
        backup: { skip: !traits.hasBackups },
        ...(!isBalanced && { allowStrandedWorkers: true }),
    };
    const nodeInputs = traits.hasOwnDataDir ? { dataDir: "/data/k0s" } : {};
    return { sim, controllers, workers, running, hostOf, controllerInputs, nodeInputs };
}

/** Returns names such as `c1`, `c2` and `c3`. */
export function numbered(letter: "c" | "w", count: number): string[] {
    return Array.from({ length: count }, (_, index) => `${letter}${index + 1}`);
}
