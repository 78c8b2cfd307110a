/** Changes that an administrator makes to hosts and to the cluster without the provider. */
import { RESOURCES, type SimHost, type Simulation } from "../sim";
import { startEstablishedNode } from "../sim/cluster-setup";
import type { SimCluster } from "../sim/k0s/cluster";
import { ControllerDaemon } from "../sim/k0s/controller";
import type { KubeObject, Resource } from "../sim/model/store";
import { resetHost } from "../sim/scripts/k0s";
import { dataDirOf, hasLiveMember, isControllerName, memberAt } from "./queries";

/** A node that no stack owns. */
export interface ForeignNode {
    /** The node belongs to the managed cluster, possibly under the name of a former managed node. */
    readonly isInCluster: boolean;
    readonly memberId: bigint | undefined;
    /** A program has newly declared the host, so the provider may adopt the node. */
    mayBeAdopted?: true;
}

export const AUTOPILOT_PLANS: Resource = {
    group: "autopilot.k0sproject.io",
    version: "v1beta2",
    plural: "plans",
    kind: "Plan",
    namespaced: false,
    custom: true,
};

/** Removes the host's node, and joins a new machine with the same name and address. */
export function replaceWithForeignNode(host: SimHost, sim: Simulation): ForeignNode {
    removeNode(host, sim);
    host.replaceWithBlankMachine({ keepsHostKey: true });
    sim.addJoinedNode(host.name, roleOf(host));
    return { isInCluster: true, memberId: memberAt(host, sim)?.id };
}

/** Starts to join a blank machine, with the configuration of a running controller. */
export function joinManually(host: SimHost, sim: Simulation): ForeignNode {
    const controller = sim.hosts.find((candidate) => hasLiveMember(candidate, sim));
    if (controller !== undefined) {
        const config = (controller.files.text("/etc/k0s/k0s.yaml") ?? "").replaceAll(controller.address, host.address);
        sim.startJoin(host.name, roleOf(host), controller.name, config);
    }
    return {
        isInCluster: true,
        // The member exists only once the join has progressed.
        get memberId() {
            return memberAt(host, sim)?.id;
        },
    };
}

/** Wipes the host and joins it to another cluster as a worker. */
export function moveToOtherCluster(host: SimHost, sim: Simulation): ForeignNode {
    host.replaceWithBlankMachine({ keepsHostKey: true });
    startEstablishedNode(host, "worker", otherCluster(host, sim), {});
    return { isInCluster: false, memberId: undefined };
}

/** Follows the runbook: removes the etcd member first, then the Kubernetes objects. */
export function removeNode(host: SimHost, sim: Simulation): void {
    const { store } = sim.cluster;
    removeMember(host, sim);
    host.units.powerOff();
    for (const kind of [RESOURCES.etcdMembers, RESOURCES.controlNodes, RESOURCES.nodes])
        store.delete(kind, host.hostName);
    store.delete(RESOURCES.leases, `k0s-ctrl-${host.hostName}`, "kube-node-lease");
}

/** Simulates `k0s etcd leave --peer-address`. */
export function removeMember(host: Pick<SimHost, "address">, sim: Simulation): void {
    const member = memberAt(host, sim);
    try {
        if (member !== undefined) sim.removeEtcdMember(member.id);
    } catch {
        // etcd may refuse the removal, and the member then stays.
    }
}

/** Simulates `k0s reset`. */
export function resetK0s(host: SimHost): void {
    resetHost(host, dataDirOf(host), `${dataDirOf(host)}/kubelet`);
}

/** Stops k0s and deletes etcd's data. */
export function deleteEtcdData(host: SimHost): void {
    host.units.installed?.stop();
    host.files.removeTree(`${dataDirOf(host)}/etcd`);
}

/** Starts a controller without etcd's data and without a join token, so that it creates a second cluster with the same CA. */
export function startStandalone(host: SimHost): void {
    deleteEtcdData(host);
    const unit = host.units.installed;
    if (unit === undefined) return;
    const args = unit.args.filter((arg) => !arg.startsWith("--token-file="));
    host.units.install(unit.name, args).start();
}

/** Creates an unfinished autopilot plan. */
export function createAutopilotPlan({ cluster: { store } }: Simulation): KubeObject {
    const definition = `${AUTOPILOT_PLANS.plural}.${AUTOPILOT_PLANS.group}`;
    if (store.get(RESOURCES.crds, definition) === undefined) {
        const spec = { names: { kind: AUTOPILOT_PLANS.kind }, scope: "Cluster" };
        store.create(RESOURCES.crds, { metadata: { name: definition }, spec });
    }
    const name = "autopilot";
    store.delete(AUTOPILOT_PLANS, name);
    return store.create(AUTOPILOT_PLANS, { metadata: { name }, status: { state: "SchedulableWait" } });
}

function roleOf({ name }: SimHost): "controller+worker" | "worker" {
    return isControllerName(name) ? "controller+worker" : "worker";
}

/** Returns an unrelated cluster, whose only controller is the machine x1. The first call creates that cluster. */
function otherCluster({ address }: SimHost, sim: Simulation): SimCluster {
    const daemon = sim.hosts.find(({ name }) => name === "x1")?.units.daemon;
    if (daemon instanceof ControllerDaemon && daemon.cluster !== undefined) return daemon.cluster;
    const controller = sim.addHost("x1", { address: address.replace(/\d+$/, "200") });
    return startEstablishedNode(controller, "controller", undefined, {});
}
