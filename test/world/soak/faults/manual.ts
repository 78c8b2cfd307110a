/** The catalogue of changes that administrators and other tools make while the provider manages the cluster. */
import {
    AUTOPILOT_PLANS,
    createAutopilotPlan,
    joinManually,
    removeMember,
    resetK0s,
} from "../../engine/manual-changes";
import { isCordoned, nodeOf, runsK0s } from "../../engine/queries";
import { RESOURCES, type Simulation } from "../../sim";
import { isReady } from "../../sim/k0s/kubelet";
import { canLoseDataOf, type Fault, hasNode, runsController } from "./fault";

const K0SCTL_SECONDS = 90;
const AUTOPILOT_SECONDS = 200;

export const MANUAL_FAULTS: readonly Fault[] = [
    {
        title: "is asked to leave etcd",
        needsRunbook: true,
        appliesTo: runsController,
        inject: ({ hostName }, sim) => {
            if (sim.cluster.store.get(RESOURCES.etcdMembers, hostName) !== undefined) sim.requestLeave(hostName);
        },
    },
    {
        title: "is removed from etcd manually",
        needsRunbook: true,
        appliesTo: (host, sim) => runsController(host) && sim.members().length > 1,
        inject: removeMember,
    },
    {
        title: "has its Node deleted",
        appliesTo: hasNode,
        inject: ({ hostName }, sim) => sim.cluster.store.delete(RESOURCES.nodes, hostName),
    },
    {
        // The Node must be Ready, because a join deliberately uncordons a Node that is not Ready yet, as MKE 4 does.
        title: "is cordoned manually",
        appliesTo: (host, sim) => isReady(nodeOf(host, sim)?.status) && !isCordoned(nodeOf(host, sim)),
        inject: ({ hostName }, sim, log) => {
            sim.cluster.store.update(RESOURCES.nodes, hostName, (node) => {
                node.spec = { ...node.spec, unschedulable: true };
            });
            log.recordManualChange(hostName, "cordon", isCordoned);
        },
    },
    {
        title: "is labelled and tainted manually",
        appliesTo: (host, sim) => isReady(nodeOf(host, sim)?.status),
        inject: ({ hostName }, sim, log) => {
            sim.cluster.store.update(RESOURCES.nodes, hostName, (node) => {
                const taints = (node.spec?.["taints"] ?? []) as object[];
                node.spec = { ...node.spec, taints: [...taints, { key: "by-hand", effect: "PreferNoSchedule" }] };
                node.metadata.labels = { ...node.metadata.labels, "by-hand": "yes" };
            });
            log.recordManualChange(hostName, "label", ({ metadata }) => metadata.labels?.["by-hand"] === "yes");
            log.recordManualChange(hostName, "taint", ({ spec }) => JSON.stringify(spec).includes('"by-hand"'));
        },
    },
    {
        title: "runs a pod that a disruption budget protects",
        appliesTo: hasNode,
        inject: ({ hostName }, sim) => {
            const name = `kept-${hostName}`;
            if (sim.cluster.store.get(RESOURCES.pods, name, "default") === undefined)
                sim.addPod(hostName, { name, blocked: true });
        },
    },
    {
        title: "is restored from a backup, with all other controllers",
        appliesTo: (host, sim) => runsController(host) && sim.members().every(({ id }) => sim.cluster.etcd.isAlive(id)),
        inject: (_host, sim) => sim.restoreBackup(),
    },
    {
        title: "is reset manually",
        needsRunbook: true,
        appliesTo: (host, sim) => runsK0s(host) && canLoseDataOf(host, sim),
        inject: (host, _sim, log) => {
            host.stopService();
            resetK0s(host);
            log.erasedHosts.add(host);
        },
    },
    {
        title: "is joined manually",
        needsRunbook: true,
        appliesTo: ({ powered, units }, sim, isManaged) =>
            !isManaged && powered && units.installed === undefined && sim.cluster.etcd.isAvailable,
        inject: (host, sim, log) => log.foreignNodes.set(host, joinManually(host, sim)),
    },
    {
        title: "is locked by k0sctl",
        appliesTo: runsK0s,
        inject: ({ files }, { world }) => {
            const lock = "/run/lock/k0sctl";
            files.write(lock, "0 k0sctl-other-client");
            world.clock.after(K0SCTL_SECONDS, () => files.remove(lock));
        },
    },
    {
        title: "is restarted by an autopilot plan",
        appliesTo: runsController,
        inject: (host, sim) => {
            startAutopilotPlan(sim);
            host.killK0s();
        },
    },
];

/** Creates an autopilot plan that completes by itself, unless it is replaced or deleted first. */
function startAutopilotPlan(sim: Simulation): void {
    const { store } = sim.cluster;
    const plan = createAutopilotPlan(sim);
    const { name } = plan.metadata;
    sim.world.clock.after(AUTOPILOT_SECONDS, () => {
        if (store.get(AUTOPILOT_PLANS, name)?.metadata.uid !== plan.metadata.uid) return;
        store.update(AUTOPILOT_PLANS, name, (stored) => (stored.status = { state: "Completed" }));
    });
}
