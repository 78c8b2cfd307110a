import { membershipProtocolOf } from "../../../provider/decide/state/membership-protocol";
import type { RawObject } from "../../../provider/model/raw-object";
import { K0S_VERSION, type Simulation, startSimulation } from "../sim";
import { hostEntry, SimMke } from "../sim/mke";
import type { Random } from "../sim/model/random";

/** A random cluster, and what a program must say of it. */
export interface Cluster {
    readonly sim: Simulation;
    /** All machines that it has or may get, by the names that they have here. */
    readonly controllers: readonly string[];
    readonly workers: readonly string[];
    /** Those that are nodes from the start. */
    readonly running: readonly string[];
    /** What programs call a machine by: its address, or a name that leads there. */
    readonly hostOf: (name: string) => string;
    /** Inputs of each controller, and of each node. */
    readonly ofController: RawObject;
    readonly ofNode: RawObject;
    /** In words. */
    readonly about: string;
}

/** Small ones mostly: what may go wrong in large ones is little more, and takes much longer. */
const FIRST_CONTROLLERS = [1, 2, 2, 3, 3, 3, 3, 3, 3, 3, 3, 4, 5, 7];
const FIRST_WORKERS = [0, 0, 0, 1, 1, 1, 1, 2, 3];
const MANY_WORKERS = 20;
/** Eras A and B (observed.md 11): members that leave are taken out in other ways. */
const OLDER = ["v1.34.3+k0s.0", "v1.35.2+k0s.0"];
const MOST_CONTROLLERS = 7;
/** Machines besides the first ones. */
const SPARE = 2;
const HOUR = 3600;
/** A host of MKE that is none of ours. */
export const FOREIGN_HOST = "10.9.9.9";

interface Given {
    /** Of the k0s that it has; default: mostly the newest. */
    readonly eras?: readonly string[];
    readonly seed: number;
    readonly place: number;
    readonly controllers?: number;
    readonly workers?: number;
    readonly backups?: boolean;
    /** Blank machines of each kind. */
    readonly spare?: number;
}

/** `place`: which network it has; no two that live at a time have the same. */
export async function newCluster(random: Random, given: Given): Promise<Cluster> {
    const { seed, place } = given;
    const chance = (of: number): boolean => random.next() < of;
    const pick = <T>(from: readonly T[]): T => from[Math.floor(random.next() * from.length)] as T;
    const first = {
        controllers: given.controllers ?? pick(FIRST_CONTROLLERS),
        workers: given.workers ?? (chance(0.01) ? MANY_WORKERS : pick(FIRST_WORKERS)),
    };
    const controllers = named(
        "c",
        first.controllers + (given.spare ?? Math.min(SPARE, MOST_CONTROLLERS - first.controllers)),
    );
    const workers = named("w", first.workers + (given.spare ?? SPARE));
    const [isBalanced, isBound, hasOwnFolder] = [chance(0.6), chance(0.25), chance(0.2)];
    const [isV6, isOld] = [chance(0.15), chance(0.25)];
    const ofEras = [K0S_VERSION, ...OLDER].filter((one) => given.eras?.includes(membershipProtocolOf(one)) === true);
    const version = ofEras.length > 0 ? pick(ofEras) : isOld ? pick(OLDER) : K0S_VERSION;
    const [isPlain, hasMke] = [chance(0.15), chance(0.15)].map((is) => is && given.controllers === undefined);
    // By their seeds, so that all else in a life stays as it was.
    const [hasOwnPort, isDual] = [seed % 6 === 5, !isV6 && seed % 8 === 7];
    const clockSkew = chance(0.3) ? Math.round((random.next() * 2 - 1) * HOUR) : 0;
    const sim = await startSimulation({ speed: 1, wobble: chance(0.5), seed, clockSkew });
    // Never zero, which has another spelling.
    const network6 = `fd00:${(place + 1).toString(16)}::`;
    const network = isV6 ? network6 : `10.${100 + Math.floor(place / 250)}.${place % 250}.`;
    const isNamed = !hasMke && seed % 9 === 4;
    const hostOf = (name: string): string => (isNamed ? `${name}.example.com` : sim.find(name).address);
    const firstWorkers = workers.slice(0, first.workers);
    const running = [...controllers.slice(0, first.controllers), ...firstWorkers];
    for (const [at, name] of [...controllers, ...workers].entries()) {
        sim.host(name, {
            address: `${network}${11 + at}`,
            ...(isDual && { addresses: [`${network6}${11 + at}`] }),
            ...(running.includes(name) && { k0s: version }),
        });
    }
    if (isNamed) {
        for (const { name, address } of sim.hosts) sim.world.network.names.set(hostOf(name), [address]);
    }
    if (isBalanced) sim.balancer(`${network}9`, controllers);
    const dataDir = hasOwnFolder ? "/data/k0s" : "/var/lib/k0s";
    const configOf = (name: string): RawObject => ({
        spec: {
            api: {
                ...(hasOwnPort && { port: 7443 }),
                ...(isBalanced && { externalAddress: `${network}9` }),
                ...(isBound && { address: sim.find(name).address, onlyBindToAddress: true }),
            },
            ...(isV6 && { network: { podCIDR: "fd10::/108", serviceCIDR: "fd20::/108" } }),
            ...(isDual && {
                network: { dualStack: { enabled: true, IPv6podCIDR: "fd10::/108", IPv6serviceCIDR: "fd20::/108" } },
            }),
        },
    });
    const role = isPlain ? "controller" : "controller+worker";
    const flags = [
        ...(hasOwnFolder ? [`--data-dir=${dataDir}`] : []),
        ...(isV6 ? ["--feature-gates=IPv6SingleStack=true"] : []),
    ];
    sim.bootstrapController("c1", configOf("c1"), { role, flags });
    const [, ...others] = controllers.slice(0, first.controllers);
    for (const name of others) sim.addSettled(name, role, configOf(name), flags);
    for (const name of firstWorkers) sim.addSettled(name, "worker", {}, flags);
    if (hasMke) {
        const entries = [...controllers.slice(0, first.controllers).map((name) => hostEntry(sim.find(name).address))];
        new SimMke(sim.cluster, [...entries, hostEntry(FOREIGN_HOST, "worker")]);
    }
    const words = [
        `${first.controllers} controllers, ${first.workers} workers`,
        ...(isBalanced ? ["external address"] : []),
        ...(isBound ? ["onlyBindToAddress"] : []),
        ...(hasOwnFolder ? [dataDir] : []),
        ...(isV6 ? ["IPv6"] : []),
        ...(isDual ? ["dual stack"] : []),
        ...(hasOwnPort ? ["API at port 7443"] : []),
        ...(isNamed ? ["by DNS names"] : []),
        ...(version === K0S_VERSION ? [] : [version]),
        ...(isPlain ? ["controllers without kubelet"] : []),
        ...(hasMke ? ["MKE"] : []),
        ...(clockSkew === 0 ? [] : [`clocks ${clockSkew} s ahead`]),
    ];
    return {
        ...{ sim, controllers, workers, running, hostOf },
        ofController: {
            role,
            backup: { skip: given.backups !== true && !chance(0.2) },
            ...(isBalanced ? {} : { allowStrandedWorkers: true }),
        },
        ofNode: hasOwnFolder ? { dataDir } : {},
        about: words.join(", "),
    };
}

function named(letter: string, count: number): string[] {
    return Array.from({ length: count }, (_, at) => `${letter}${at + 1}`);
}
