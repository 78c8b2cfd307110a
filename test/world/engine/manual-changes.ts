import { RESOURCES, type SimHost, type Simulation } from "../sim";
import type { SimCluster } from "../sim/k0s/cluster";
import { ControllerDaemon } from "../sim/k0s/controller";
import { settle } from "../sim/scene";

/** Somebody's own node on a machine that took the place of one of ours. */
export interface Stranger {
    /** It belongs to our cluster, by the very name that ours had. */
    readonly isHere: boolean;
    readonly memberId: bigint | undefined;
    /** By a program that has it anew. */
    mayBeAdopted?: true;
}

/** Ours broke; somebody took what was left of it away, and has a node of his own at its address by now. */
export function takePlace(host: SimHost, sim: Simulation): Stranger {
    const isController = host.name.startsWith("c");
    removeAll(host, sim);
    host.wipe();
    sim.addSettled(host.name, isController ? "controller+worker" : "worker");
    return { isHere: true, memberId: memberAt(host, sim)?.id };
}

/** Somebody has a node of his own on a machine that was free, with the configuration of a controller that runs. */
export function joinByHand(host: SimHost, sim: Simulation): Stranger {
    const { etcd } = sim.cluster;
    const via = sim.hosts.find((one) => etcd.isAlive(memberAt(one, sim)?.id ?? 0n));
    if (via !== undefined) {
        const config = (via.files.text("/etc/k0s/k0s.yaml") ?? "").replaceAll(via.address, host.address);
        sim.startJoin(host.name, host.name.startsWith("c") ? "controller+worker" : "worker", via.name, config);
    }
    return {
        isHere: true,
        get memberId() {
            return memberAt(host, sim)?.id;
        },
    };
}

/** The same with a node of another cluster. */
export function comeFromElsewhere(host: SimHost, sim: Simulation): Stranger {
    host.wipe();
    settle(host, "worker", otherCluster(host, sim), {});
    return { isHere: false, memberId: undefined };
}

function otherCluster({ address }: SimHost, sim: Simulation): SimCluster {
    const known = sim.hosts.find(({ name }) => name === "x1")?.units.daemon;
    if (known instanceof ControllerDaemon && known.cluster !== undefined) return known.cluster;
    return settle(sim.host("x1", { address: address.replace(/\d+$/, "200") }), "controller", undefined, {});
}

/** He gives the machine back, blank, and leaves nothing in our cluster. */
export function goAway(host: SimHost, sim: Simulation, { isHere }: Stranger): void {
    if (isHere) removeAll(host, sim);
    host.wipe();
}

/** As the runbook has it: out of etcd, then the objects. */
function removeAll(host: SimHost, sim: Simulation): void {
    const { store } = sim.cluster;
    removeMember(host, sim);
    host.units.powerOff();
    for (const kind of [RESOURCES.etcdMembers, RESOURCES.controlNodes, RESOURCES.nodes])
        store.delete(kind, host.hostName);
    store.delete(RESOURCES.leases, `k0s-ctrl-${host.hostName}`, "kube-node-lease");
}

/** As `k0s etcd leave --peer-address`; etcd itself may refuse. */
export function removeMember(at: Pick<SimHost, "address">, sim: Simulation): void {
    const member = memberAt(at, sim);
    if (member === undefined) return;
    try {
        sim.removeMemberFromOutside(member.id);
    } catch {
        // A person would read etcd's refusal.
    }
}

export function memberAt({ address }: Pick<SimHost, "address">, sim: Simulation) {
    return sim.members().find(({ peerAddress }) => peerAddress === address);
}

/** Where the provider notes whose a machine is. */
export const MARKER = "/etc/pulumi-mke/node.json";

/** An image of that machine, taken before k0s was installed there. */
export function copyDisk(from: SimHost, to: SimHost): void {
    to.machineId = from.machineId;
    to.hostKey = from.hostKey;
    to.files.write(MARKER, from.files.text(MARKER) ?? "");
}

/** The API server that a worker's kubelet asks; "": it never joined. */
export function serverOf({ files, units }: Pick<SimHost, "files" | "units">): string {
    const kubeconfig = files.text(`${dataDirOf({ units })}/kubelet.conf`) ?? "";
    return /https:\/\/([\d.]+|\[\S+\]):/.exec(kubeconfig)?.[1] ?? "";
}

export function dataDirOf({ units }: Pick<SimHost, "units">): string {
    return units.installed?.flag("data-dir") ?? "/var/lib/k0s";
}

/** k0s is stopped, and the disk with etcd's data is gone. */
export function loseData({ units, files }: SimHost): void {
    units.installed?.stop();
    files.removeTree(`${dataDirOf({ units })}/etcd`);
}

/** The same, and nobody told it whom to join: it founds a cluster, with the CA that it has. */
export function serveAlone(host: SimHost): void {
    loseData(host);
    const unit = host.units.installed;
    if (unit === undefined) return;
    const args = unit.args.filter((arg) => !arg.startsWith("--token-file="));
    host.units.install(unit.name, args).start();
}
