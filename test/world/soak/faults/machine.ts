/** The catalogue of faults in machines and their network. */
import { MARKER_PATH } from "../../../../provider/adapters/host/probe";
import {
    loseData,
    moveToOtherCluster,
    removeNode,
    replaceWithForeignNode,
    startStandalone,
} from "../../engine/manual-changes";
import { hasLiveMember, markerText, memberAt, runsK0s } from "../../engine/queries";
import type { SimHost, Simulation } from "../../sim";
import { canLose, type Fault, type FaultLog, runsController } from "./fault";

export const MACHINE_FAULTS: readonly Fault[] = [
    { title: "loses power", stopsMember: true, appliesTo: ({ powered }) => powered, inject: (host) => host.powerOff() },
    { title: "regains power", appliesTo: ({ powered }) => !powered, inject: (host) => host.powerOn() },
    { title: "is replaced by a blank machine", needsRunbook: true, appliesTo: canLose, inject: replaceWithBlank },
    { title: "has k0s killed", appliesTo: runsK0s, inject: (host) => host.killK0s() },
    { title: "has k0s stopped manually", stopsMember: true, appliesTo: runsK0s, inject: (host) => host.stopService() },
    {
        title: "loses its connections",
        appliesTo: ({ powered }) => powered,
        inject: (host, sim) => sim.world.disconnect(host),
    },
    {
        title: "loses SSH",
        appliesTo: runsK0s,
        inject: (host) => host.addFirewallRule({ port: 22, from: "outside" }),
    },
    {
        title: "is cut off from etcd's port",
        stopsMember: true,
        appliesTo: runsController,
        inject: (host) => host.addFirewallRule({ port: 2380 }),
    },
    { title: "becomes reachable again", appliesTo: () => true, inject: (host) => host.clearFirewall() },
    {
        title: "has an etcd that hangs",
        stopsMember: true,
        appliesTo: runsController,
        inject: (host) => host.hangEtcd(),
    },
    {
        // k0s is killed before its member leaves etcd, and clears the leave request when it restarts.
        title: "has its next leave revoked",
        needsRunbook: true,
        appliesTo: runsController,
        inject: (host) => (host.revokesNextLeave = true),
    },
    {
        title: "is renamed",
        needsRunbook: true,
        appliesTo: runsK0s,
        inject: (host, _sim, log) => {
            host.hostName = `${host.name}-again`;
            host.killK0s();
            log.renamed.add(host);
        },
    },
    {
        title: "is replaced by a clone of another machine",
        needsRunbook: true,
        appliesTo: (host, sim) => canLose(host, sim) && cloneSourceFor(host, sim) !== undefined,
        inject: (host, sim, log) => {
            const source = cloneSourceFor(host, sim);
            replaceWithBlank(host, sim, log);
            log.lostData.add(host);
            if (source === undefined) return;
            // The clone has the source's identity and marker (the provider's ownership file), but no k0s.
            Object.assign(host, { machineId: source.machineId, hostKey: source.hostKey });
            host.files.write(MARKER_PATH, markerText(source));
        },
    },
    {
        title: "is replaced by a foreign node of another cluster",
        needsRunbook: true,
        appliesTo: ({ name }) => name.startsWith("w"),
        inject: (host, sim, log) => log.foreign.set(host, moveToOtherCluster(host, sim)),
    },
    {
        title: "is replaced by a foreign node of this cluster",
        needsRunbook: true,
        appliesTo: (host, sim, isManaged) =>
            isManaged && canLose(host, sim) && sim.members().length > 1 && sim.cluster.etcd.isAvailable,
        inject: (host, sim, log) => log.foreign.set(host, replaceWithForeignNode(host, sim)),
    },
    {
        title: "is replaced by a stopped foreign node after an unfinished join",
        needsRunbook: true,
        appliesTo: (host, sim) => host.name.startsWith("w") && hasUnfinishedJoin(host) && sim.cluster.etcd.isAvailable,
        inject: (host, sim, log) => {
            log.foreign.set(host, replaceWithForeignNode(host, sim));
            host.stopService();
        },
    },
    {
        title: "is started as a cluster of its own",
        needsRunbook: true,
        appliesTo: isExpendableMember,
        inject: (host, _sim, log) => {
            startStandalone(host);
            log.standalone.add(host);
        },
    },
    {
        title: "loses etcd's data",
        needsRunbook: true,
        appliesTo: isExpendableMember,
        inject: (host, _sim, log) => {
            loseData(host);
            log.lostData.add(host);
        },
    },
    {
        title: "swaps its address with another node, as seen from outside the cluster",
        needsRunbook: true,
        appliesTo: (host, { hosts, world }) =>
            !world.network.hasMovedAddresses &&
            runsK0s(host) &&
            hosts.some((other) => other !== host && runsK0s(other)),
        inject: (host, { hosts, world }, log) => {
            const other = hosts.find((one) => one !== host && runsK0s(one));
            if (other === undefined) return;
            world.network.swapPublicAddresses(host, other);
            log.swapped = new Map([host, other].map((one) => [one, ownerToken(one)]));
            for (const one of [host, other]) world.disconnect(one);
        },
    },
    {
        title: "gets its own address back",
        appliesTo: (_host, { world }) => world.network.hasMovedAddresses,
        inject: (_host, sim, log) => undoSwap(sim, log),
    },
];

/** Restores power, network and services. Foreign machines are returned blank, and controllers without data are wiped. */
export function repairMachines(sim: Simulation, log: FaultLog): void {
    undoSwap(sim, log);
    for (const host of log.foreign.keys()) replaceWithBlank(host, sim, log);
    for (const host of [...log.standalone, ...log.lostData])
        if (!hasLiveMember(host, sim)) host.replaceWithBlankMachine();
    log.standalone.clear();
    log.lostData.clear();
    for (const host of sim.hosts) {
        host.clearFirewall();
        host.hangEtcd(false);
        host.revokesNextLeave = false;
        if (!host.powered) host.powerOn();
        if (host.units.installed?.active === "inactive") host.startService();
    }
}

/** The swap stays if a node was created in the meantime, because that node's state has the swapped address. */
function undoSwap({ world }: Simulation, { swapped }: FaultLog): void {
    const wasRecreated = [...swapped].some(([host, token]) => ![token, undefined].includes(ownerToken(host)));
    if (!wasRecreated) world.network.restorePublicAddresses();
}

/** Returns the token in the host's marker. Every `create` generates a new token. */
function ownerToken(host: SimHost): string | undefined {
    return /"token":\s*"([^"]+)"/.exec(markerText(host))?.[1];
}

function replaceWithBlank(host: SimHost, sim: Simulation, { foreign }: FaultLog): void {
    if (foreign.get(host)?.isInCluster === true) removeNode(host, sim);
    host.replaceWithBlankMachine();
    foreign.delete(host);
}

function hasUnfinishedJoin(host: SimHost): boolean {
    return /"kind":\s*"add"/.test(markerText(host));
}

function cloneSourceFor(host: SimHost, { hosts }: Simulation): SimHost | undefined {
    return hosts.find((other) => other !== host && other.files.isFile(MARKER_PATH));
}

function isExpendableMember(host: SimHost, sim: Simulation): boolean {
    return runsController(host) && memberAt(host, sim) !== undefined && canLose(host, sim);
}
