import { RESOURCES, type Simulation } from "../sim";
import { isReady } from "../sim/k0s/kubelet";
import type { KubeObject, Resource } from "../sim/model/store";
import { resetHost } from "../sim/programs/k0s";
import { canLose, type Fault, isController, nodeOf, runs } from "./fault";
import { dataDirOf, joinByHand, removeMember } from "../engine/manual-changes";

/** Seconds in which k0sctl, or k0s's autopilot, is at work. */
const K0SCTL = 90;
const AUTOPILOT = 200;

export const PLANS: Resource = {
    group: "autopilot.k0sproject.io",
    version: "v1beta2",
    plural: "plans",
    kind: "Plan",
    namespaced: false,
    custom: true,
};

/** What people do beside the provider, with kubectl, k0s, k0sctl or their hands. */
export const DEEDS: readonly Fault[] = [
    {
        title: "is told to leave etcd",
        needsPerson: true,
        fits: isController,
        strike: ({ hostName }, sim) => leave(hostName, sim),
    },
    {
        title: "is taken out of etcd by hand",
        needsPerson: true,
        fits: (host, sim) => isController(host) && sim.members().length > 1,
        strike: (host, sim) => removeMember(host, sim),
    },
    {
        title: "has its Node deleted",
        fits: (host, sim) => nodeOf(host, sim) !== undefined,
        strike: ({ hostName }, sim) => sim.cluster.store.delete(RESOURCES.nodes, hostName),
    },
    {
        // One that is not Ready yet is un-cordoned by its join, as MKE 4 has it.
        title: "is cordoned by a person",
        fits: (host, sim) => isReady(nodeOf(host, sim)?.status) && !isCordoned(nodeOf(host, sim)),
        strike: ({ hostName }, sim, judge) => {
            sim.cluster.store.update(RESOURCES.nodes, hostName, (node) => {
                node.spec = { ...node.spec, unschedulable: true };
            });
            judge.keeps(hostName, "cordon", isCordoned);
        },
    },
    {
        title: "is labelled and tainted by a person",
        fits: (host, sim) => isReady(nodeOf(host, sim)?.status),
        strike: ({ hostName }, sim, judge) => {
            sim.cluster.store.update(RESOURCES.nodes, hostName, (node) => {
                const taints = (node.spec?.["taints"] ?? []) as object[];
                node.spec = { ...node.spec, taints: [...taints, { key: "by-hand", effect: "PreferNoSchedule" }] };
                node.metadata.labels = { ...node.metadata.labels, "by-hand": "yes" };
            });
            judge.keeps(hostName, "label", ({ metadata }) => metadata.labels?.["by-hand"] === "yes");
            judge.keeps(hostName, "taint", ({ spec }) => JSON.stringify(spec).includes('"by-hand"'));
        },
    },
    {
        title: "runs a pod that a disruption budget keeps",
        fits: (host, sim) => nodeOf(host, sim) !== undefined,
        strike: ({ hostName }, sim) => {
            const name = `kept-${hostName}`;
            if (sim.cluster.store.get(RESOURCES.pods, name, "default") === undefined)
                sim.addPod(hostName, { name, blocked: true });
        },
    },
    {
        title: "is restored from a backup, with all other controllers",
        fits: (host, sim) => isController(host) && sim.members().every(({ id }) => sim.cluster.etcd.isAlive(id)),
        strike: (_host, sim) => sim.restoreBackup(),
    },
    {
        title: "is reset by a person",
        needsPerson: true,
        fits: (host, sim) => runs(host) && canLose(host, sim),
        strike: (host, _sim, judge) => {
            const dataDir = dataDirOf(host);
            host.stopService();
            resetHost(host, dataDir, `${dataDir}/kubelet`);
            judge.lost.add(host);
        },
    },
    {
        title: "is joined by a person",
        needsPerson: true,
        fits: ({ powered, units }, sim, isOurs) =>
            !isOurs && powered && units.installed === undefined && sim.cluster.etcd.works,
        strike: (host, sim, judge) => judge.strangers.set(host, joinByHand(host, sim)),
    },
    {
        title: "is worked on by k0sctl",
        fits: runs,
        strike: ({ files }, { world }) => {
            const lock = "/run/lock/k0sctl";
            files.write(lock, "0 k0sctl-somebody");
            world.clock.after(K0SCTL, () => files.remove(lock));
        },
    },
    {
        title: "is restarted by an autopilot plan",
        fits: isController,
        strike: (host, sim) => {
            startPlan(sim);
            host.killK0s();
        },
    },
];

/** Creates an unfinished autopilot plan. */
export function createPlan({ cluster: { store } }: Simulation): KubeObject {
    const definition = `${PLANS.plural}.${PLANS.group}`;
    if (store.get(RESOURCES.crds, definition) === undefined) {
        const spec = { names: { kind: PLANS.kind }, scope: "Cluster" };
        store.create(RESOURCES.crds, { metadata: { name: definition }, spec });
    }
    const name = "autopilot";
    store.delete(PLANS, name);
    return store.create(PLANS, { metadata: { name }, status: { state: "SchedulableWait" } });
}

function startPlan(sim: Simulation): void {
    const { store } = sim.cluster;
    const plan = createPlan(sim);
    const { name } = plan.metadata;
    sim.world.clock.after(AUTOPILOT, () => {
        if (store.get(PLANS, name)?.metadata.uid !== plan.metadata.uid) return;
        store.update(PLANS, name, (ended) => (ended.status = { state: "Completed" }));
    });
}

function isCordoned(node: Pick<KubeObject, "spec"> | undefined): boolean {
    return node?.spec?.["unschedulable"] === true;
}

function leave(name: string, sim: Simulation): void {
    if (sim.cluster.store.get(RESOURCES.etcdMembers, name) !== undefined) sim.requestLeave(name);
}
