/** The catalogue of faults in machines and their network. */
import { MARKER_PATH } from "../../../../provider/adapters/host/probe";
import {
    deleteEtcdData,
    moveToOtherCluster,
    removeNode,
    replaceWithForeignNode,
    startStandalone,
} from "../../engine/manual-changes";
import { hasLiveMember, isWorkerName, markerText, memberAt, runsK0s } from "../../engine/queries";
import type { SimHost, Simulation } from "../../sim";
import { canLoseDataOf, type Fault, type FaultLog, runsController } from "./fault";

const isPowered = ({ powered }: SimHost): boolean => powered;

export const MACHINE_FAULTS: readonly Fault[] = [
    { title: "loses power", stopsMember: true, appliesTo: isPowered, inject: (host) => host.powerOff() },
    { title: "regains power", appliesTo: ({ powered }) => !powered, inject: (host) => host.powerOn() },
    { title: "is replaced by a blank machine", needsRunbook: true, appliesTo: canLoseDataOf, inject: replaceWithBlank },
    { title: "has k0s killed", appliesTo: runsK0s, inject: (host) => host.killK0s() },
    { title: "has k0s stopped manually", stopsMember: true, appliesTo: runsK0s, inject: (host) => host.stopService() },
    { title: "loses its connections", appliesTo: isPowered, inject: (host, sim) => sim.world.disconnect(host) },
    { title: "loses SSH", appliesTo: runsK0s, inject: (host) => host.addFirewallRule({ port: 22, from: "outside" }) },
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
        inject: (host) => (host.crashesDuringNextLeave = true),
    },
    {
        title: "is renamed",
        needsRunbook: true,
        appliesTo: runsK0s,
        inject: (host, _sim, log) => {
            host.hostName = `${host.name}-again`;
            host.killK0s();
            log.renamedHosts.add(host);
        },
    },
    {
        title: "is replaced by a clone of another machine",
        needsRunbook: true,
        appliesTo: (host, sim) => canLoseDataOf(host, sim) && cloneSourceFor(host, sim) !== undefined,
        inject: (host, sim, log) => {
            const source = cloneSourceFor(host, sim);
            replaceWithBlank(host, sim, log);
            log.erasedHosts.add(host);
            if (source === undefined) return;
            // The clone has the source's identity and marker (the provider's ownership file), but no k0s.
            Object.assign(host, { machineId: source.machineId, hostKey: source.hostKey });
            host.files.write(MARKER_PATH, markerText(source));
        },
    },
    {
        title: "is replaced by a foreign node of another cluster",
        needsRunbook: true,
        appliesTo: ({ name }) => isWorkerName(name),
        inject: (host, sim, log) => log.foreignNodes.set(host, moveToOtherCluster(host, sim)),
    },
    {
        title: "is replaced by a foreign node of this cluster",
        needsRunbook: true,
        appliesTo: (host, sim, isManaged) =>
            isManaged && canLoseDataOf(host, sim) && sim.members().length > 1 && sim.cluster.etcd.isAvailable,
        inject: (host, sim, log) => log.foreignNodes.set(host, replaceWithForeignNode(host, sim)),
    },
    {
        title: "is replaced by a stopped foreign node after an unfinished join",
        needsRunbook: true,
        appliesTo: (host, sim) => isWorkerName(host.name) && hasUnfinishedJoin(host) && sim.cluster.etcd.isAvailable,
        inject: (host, sim, log) => {
            log.foreignNodes.set(host, replaceWithForeignNode(host, sim));
            host.stopService();
        },
    },
    {
        title: "is started as a cluster of its own",
        needsRunbook: true,
        appliesTo: isExpendableMember,
        inject: (host, _sim, log) => {
            startStandalone(host);
            log.standaloneHosts.add(host);
        },
    },
    {
        title: "loses etcd's data",
        needsRunbook: true,
        appliesTo: isExpendableMember,
        inject: (host, _sim, log) => {
            deleteEtcdData(host);
            log.erasedHosts.add(host);
        },
    },
    {
        title: "swaps its address with another node, as seen from outside the cluster",
        needsRunbook: true,
        appliesTo: (host, sim) =>
            !sim.world.network.hasMovedAddresses && runsK0s(host) && swapPartnerFor(host, sim) !== undefined,
        inject: (host, sim, log) => {
            const partner = swapPartnerFor(host, sim);
            if (partner === undefined) return;
            sim.world.network.swapPublicAddresses(host, partner);
            log.swappedHosts = new Map([host, partner].map((machine) => [machine, ownerToken(machine)]));
            for (const machine of [host, partner]) sim.world.disconnect(machine);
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
    for (const host of log.foreignNodes.keys()) replaceWithBlank(host, sim, log);
    for (const host of [...log.standaloneHosts, ...log.erasedHosts])
        if (!hasLiveMember(host, sim)) host.replaceWithBlankMachine({ keepsHostKey: true });
    log.standaloneHosts.clear();
    log.erasedHosts.clear();
    for (const host of sim.hosts) {
        host.clearFirewall();
        host.hangEtcd(false);
        host.crashesDuringNextLeave = false;
        if (!host.powered) host.powerOn();
        if (host.units.installed?.active === "inactive") host.startService();
    }
}

/** The swap stays if a node was created in the meantime, because that node's state has the swapped address. */
function undoSwap({ world }: Simulation, { swappedHosts }: FaultLog): void {
    const wasRecreated = [...swappedHosts].some(([host, tokenAtSwap]) => {
        const token = ownerToken(host);
        return token !== undefined && token !== tokenAtSwap;
    });
    if (!wasRecreated) world.network.restorePublicAddresses();
}

/** Returns the token in the host's marker. Every `create` generates a new token. */
function ownerToken(host: SimHost): string | undefined {
    return /"token":\s*"([^"]+)"/.exec(markerText(host))?.[1];
}

function replaceWithBlank(host: SimHost, sim: Simulation, { foreignNodes }: FaultLog): void {
    if (foreignNodes.get(host)?.isInCluster === true) removeNode(host, sim);
    host.replaceWithBlankMachine({ keepsHostKey: true });
    foreignNodes.delete(host);
}

function hasUnfinishedJoin(host: SimHost): boolean {
    return /"kind":\s*"add"/.test(markerText(host));
}

function cloneSourceFor(host: SimHost, { hosts }: Simulation): SimHost | undefined {
    return hosts.find((candidate) => candidate !== host && candidate.files.isFile(MARKER_PATH));
}

function swapPartnerFor(host: SimHost, { hosts }: Simulation): SimHost | undefined {
    return hosts.find((candidate) => candidate !== host && runsK0s(candidate));
}

function isExpendableMember(host: SimHost, sim: Simulation): boolean {
    return runsController(host) && memberAt(host, sim) !== undefined && canLoseDataOf(host, sim);
}
