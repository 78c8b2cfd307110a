import type { SimHost, Simulation } from "../sim";
import { RESOURCES } from "../sim";
import type { Network } from "../sim/model/network";
import { BUDGET_ANNOTATION } from "../sim/servers/api-objects";
import { DEEDS } from "./deeds";
import { canLose, type Fault, isController, runs } from "./fault";
import type { Judge } from "./judge";
import {
    comeFromElsewhere,
    goAway,
    memberAt,
    copyDisk,
    loseData,
    MARKER,
    serveAlone,
    takePlace,
} from "../engine/manual-changes";
import { endTroubles, TROUBLES } from "./troubles";

/** What becomes of machines. */
const OF_MACHINES: readonly Fault[] = [
    { title: "loses its power", isDown: true, fits: ({ powered }) => powered, strike: (host) => host.powerOff() },
    { title: "has its power again", fits: ({ powered }) => !powered, strike: (host) => host.powerOn() },
    { title: "is replaced by a blank machine", needsPerson: true, fits: canLose, strike: takeAway },
    { title: "has its k0s killed", fits: runs, strike: (host) => host.killK0s() },
    { title: "has its k0s stopped by hand", isDown: true, fits: runs, strike: (host) => host.stopService() },
    {
        title: "loses its connections",
        fits: ({ powered }) => powered,
        strike: (host, sim) => sim.world.disconnect(host),
    },
    {
        title: "can be reached by SSH no more",
        fits: runs,
        strike: (host) => host.firewall({ port: 22, from: "outside" }),
    },
    {
        title: "is cut off from etcd's port",
        isDown: true,
        fits: isController,
        strike: (host) => host.firewall({ port: 2380 }),
    },
    { title: "can be reached again", fits: () => true, strike: (host) => host.clearFirewall() },
    { title: "has an etcd that hangs", isDown: true, fits: isController, strike: (host) => host.hangEtcd() },
    {
        title: "has its next leave revoked",
        needsPerson: true,
        fits: isController,
        strike: (host) => (host.revokesNextLeave = true),
    },
    {
        title: "gets another name",
        needsPerson: true,
        fits: runs,
        strike: (host, _sim, judge) => {
            host.hostName = `${host.name}-again`;
            host.killK0s();
            judge.renamed.add(host);
        },
    },
    {
        title: "is replaced by a copy of another machine",
        needsPerson: true,
        fits: (host, sim) => canLose(host, sim) && sim.hosts.some((other) => isCopied(other, host)),
        strike: (host, sim, judge) => {
            const other = sim.hosts.find((one) => isCopied(one, host));
            takeAway(host, sim, judge);
            if (other !== undefined) copyDisk(other, host);
            judge.lost.add(host);
        },
    },
    {
        title: "is replaced by somebody's node of another cluster",
        needsPerson: true,
        fits: ({ name }) => name.startsWith("w"),
        strike: (host, sim, judge) => judge.strangers.set(host, comeFromElsewhere(host, sim)),
    },
    {
        title: "is replaced by somebody's node of this cluster",
        needsPerson: true,
        fits: (host, sim, isOurs) => isOurs && canLose(host, sim) && sim.members().length > 1 && sim.cluster.etcd.works,
        strike: (host, sim, judge) => judge.strangers.set(host, takePlace(host, sim)),
    },
    {
        title: "was half made, and is somebody's stopped node by now",
        needsPerson: true,
        fits: (host, sim) => host.name.startsWith("w") && isHalfMade(host) && sim.cluster.etcd.works,
        strike: (host, sim, judge) => {
            judge.strangers.set(host, takePlace(host, sim));
            host.stopService();
        },
    },
    {
        title: "is started as a cluster of its own",
        needsPerson: true,
        fits: (host, sim) => isController(host) && memberAt(host, sim) !== undefined && canLose(host, sim),
        strike: (host, _sim, judge) => {
            serveAlone(host);
            judge.alone.add(host);
        },
    },
    {
        title: "loses etcd's data",
        needsPerson: true,
        fits: (host, sim) => isController(host) && memberAt(host, sim) !== undefined && canLose(host, sim),
        strike: (host, _sim, judge) => {
            loseData(host);
            judge.lost.add(host);
        },
    },
    {
        title: "changes its address with another node, for whoever comes from outside",
        needsPerson: true,
        fits: (host, { hosts, world }) =>
            !world.network.areMoved && runs(host) && hosts.some((other) => other !== host && runs(other)),
        strike: (host, { hosts, world }, judge) => {
            const other = hosts.find((one) => one !== host && runs(one));
            if (other === undefined) return;
            world.network.swap(host, other);
            judge.swapped = new Map([host, other].map((one) => [one, ownerOn(one)]));
            for (const one of [host, other]) world.disconnect(one);
        },
    },
    {
        title: "has its own address again",
        fits: (_host, { world }) => world.network.areMoved,
        strike: (_host, { world }, judge) => leadBack(world.network, judge),
    },
];

export const FAULTS: readonly Fault[] = [...OF_MACHINES, ...TROUBLES, ...DEEDS];

/** A node that was made anew meanwhile is known by the address that its machine has by now: both stay. */
function leadBack(network: Network, { swapped }: Judge): void {
    const isAnew = [...swapped].some(([host, owner]) => ![owner, undefined].includes(ownerOn(host)));
    if (!isAnew) network.moveBack();
}

/** Which resource made the node on that machine. */
function ownerOn({ files }: SimHost): string | undefined {
    return /"token":\s*"([^"]+)"/.exec(files.text(MARKER) ?? "")?.[1];
}

/** A blank machine is there, and is nobody's, whoever had the one before. */
function takeAway(host: SimHost, sim: Simulation, { strangers }: Judge): void {
    const stranger = strangers.get(host);
    if (stranger === undefined) host.wipe();
    else goAway(host, sim, stranger);
    strangers.delete(host);
}

/** As its join says before it begins. */
function isHalfMade({ files }: SimHost): boolean {
    return /"kind":\s*"add"/.test(files.text(MARKER) ?? "");
}

function isCopied(other: SimHost, host: SimHost): boolean {
    return other !== host && other.files.isFile(MARKER);
}

/** Disks of controllers do not come back by themselves. */
function mend(host: SimHost, sim: Simulation): void {
    const member = memberAt(host, sim);
    if (member === undefined || !sim.cluster.etcd.isAlive(member.id)) host.wipe();
}

/** Everything that a fault took is there again, but for what is on disks; strangers give the machines back, blank; budgets end. */
export function heal(sim: Simulation, judge: Judge): void {
    endTroubles(sim);
    leadBack(sim.world.network, judge);
    for (const { metadata } of sim.cluster.store.list(RESOURCES.pods)) delete metadata.annotations?.[BUDGET_ANNOTATION];
    for (const host of judge.strangers.keys()) takeAway(host, sim, judge);
    for (const host of [...judge.alone, ...judge.lost]) mend(host, sim);
    judge.alone.clear();
    judge.lost.clear();
    for (const host of sim.hosts) {
        host.clearFirewall();
        host.hangEtcd(false);
        host.revokesNextLeave = false;
        if (!host.powered) host.powerOn();
        if (host.units.installed?.active === "inactive") host.startService();
    }
}
