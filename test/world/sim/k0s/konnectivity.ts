/**
 * The DaemonSet `konnectivity-agent` (docs/development/observed.md 5). k0s's leader counts the controllers' Leases, and
 * writes the result into the pod template. So a restart that lasts until the next count changes the template twice.
 */
import { scheduledStatus } from "../apps/pod-status";
import { RESOURCES } from "../model/store";
import type { SimCluster } from "./cluster";
import { addDaemonSet, KONNECTIVITY_AGENT } from "./system-pods";

const SYSTEM = "kube-system";
/** The following are seconds. */
const COUNT_INTERVAL = 10;
/** An agent ignores its first SIGTERM. */
const GRACE_PERIOD = 30;
/** The readiness probe starts after 15 s, and runs every 10 s. */
const READY_DELAY = 25;

interface Agent {
    readonly name: string;
    readonly template: string;
    readonly createdAt: number;
    isReady: boolean;
    deletedAt?: number;
}

export class KonnectivityAgents {
    /** A new agent on this Node is not Ready while this returns false. An agent that is Ready keeps its connections. */
    canConnect: (nodeName: string) => boolean = () => true;
    /** The number of agents that have been replaced. */
    replaced = 0;
    private template: string;
    /** By Node name. */
    private readonly agents = new Map<string, Agent>();

    /** Deploys the agents, which a simulated cluster lacks by default. */
    constructor(private readonly cluster: SimCluster) {
        addDaemonSet(cluster, KONNECTIVITY_AGENT);
        this.template = this.render();
        for (const nodeName of cluster.kubelets.keys()) this.setReady(this.create(nodeName));
        this.count();
        this.sync();
    }

    get hasRolledOut(): boolean {
        return [...this.agents.values()].every((agent) => this.isUpToDate(agent) && agent.isReady && !agent.deletedAt);
    }

    /** The Node whose agent is terminating or starting, if any. */
    get unavailableOn(): string | undefined {
        return [...this.agents].find(([, { isReady, deletedAt }]) => deletedAt !== undefined || !isReady)?.[0];
    }

    /** Makes the Node's agent lose its connections. */
    disconnect(nodeName: string): void {
        const agent = this.agents.get(nodeName);
        if (agent !== undefined) this.setReady(agent, false);
    }

    private isUpToDate({ template }: Agent): boolean {
        return template === this.template;
    }

    private render(): string {
        const { validLeases, leader } = this.cluster;
        const { konnectivity, images } = (leader.holder?.config.raw.spec ?? {}) as Record<string, unknown>;
        return JSON.stringify([Math.max(1, validLeases.length), konnectivity, images]);
    }

    private count(): void {
        const { leader, etcd, world } = this.cluster;
        if (leader.holder !== undefined && etcd.isAvailable) this.template = this.render();
        world.clock.after(COUNT_INTERVAL, () => this.count());
    }

    /** Does the work of the kubelets and of the DaemonSet controller, with `maxUnavailable: 1`. */
    private sync(): void {
        const { store, world } = this.cluster;
        const { now } = world.clock;
        for (const [nodeName, agent] of this.agents) {
            if (now - (agent.deletedAt ?? now) >= GRACE_PERIOD) {
                store.delete(RESOURCES.pods, agent.name, SYSTEM);
                this.replaced += 1;
                this.create(nodeName);
            } else if (!agent.isReady && now - agent.createdAt >= READY_DELAY && this.canConnect(nodeName))
                this.setReady(agent);
        }
        const agents = [...this.agents.values()];
        const outdated = agents.filter((agent) => !this.isUpToDate(agent) && !agent.deletedAt);
        const areAllAvailable = agents.every(({ isReady, deletedAt }) => isReady && !deletedAt);
        for (const agent of areAllAvailable ? outdated.slice(0, 1) : outdated.filter(({ isReady }) => !isReady))
            this.delete(agent);
        const status = {
            observedGeneration: store.get(RESOURCES.daemonSets, KONNECTIVITY_AGENT, SYSTEM)?.metadata.generation,
            desiredNumberScheduled: agents.length,
            updatedNumberScheduled: agents.filter((agent) => this.isUpToDate(agent)).length,
            numberAvailable: agents.filter(({ isReady, deletedAt }) => isReady && !deletedAt).length,
        };
        store.patchStatus(RESOURCES.daemonSets, KONNECTIVITY_AGENT, status, SYSTEM);
        world.clock.after(1, () => this.sync());
    }

    private create(nodeName: string): Agent {
        const { store, world } = this.cluster;
        const name = `${KONNECTIVITY_AGENT}-${nodeName}n${this.replaced}`;
        const owner = { apiVersion: "apps/v1", kind: "DaemonSet", name: KONNECTIVITY_AGENT, uid: KONNECTIVITY_AGENT };
        const labels = { "k8s-app": KONNECTIVITY_AGENT };
        store.create(RESOURCES.pods, {
            metadata: { name, namespace: SYSTEM, labels, ownerReferences: [{ ...owner, controller: true }] },
            spec: { nodeName, containers: [{ name: "main" }] },
            status: scheduledStatus({ ready: false }, { lastTransitionTime: this.cluster.now() }),
        });
        const agent = { name, template: this.template, createdAt: world.clock.now, isReady: false };
        this.agents.set(nodeName, agent);
        return agent;
    }

    private setReady(agent: Agent, ready = true): void {
        agent.isReady = ready;
        const status = scheduledStatus({ ready }, { lastTransitionTime: this.cluster.now() });
        this.cluster.store.patchStatus(RESOURCES.pods, agent.name, status, SYSTEM);
    }

    private delete(agent: Agent): void {
        const { store, world } = this.cluster;
        agent.deletedAt = world.clock.now;
        store.update(
            RESOURCES.pods,
            agent.name,
            ({ metadata }) => (metadata.deletionTimestamp = this.cluster.now()),
            SYSTEM,
        );
    }
}
