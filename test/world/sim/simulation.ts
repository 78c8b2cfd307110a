/** The API through which tests create machines and clusters, control time and inject faults. */
import { once } from "node:events";
import { type AddressInfo, createServer, type Server } from "node:net";
import type { Duplex } from "node:stream";
import { newSshKey } from "../support/ssh-key";
import { CHECK_INTERVAL_SECONDS, TargetGroup } from "../support/target-group";
import type { SimCluster } from "./k0s/cluster";
import { ControllerDaemon } from "./k0s/controller";
import { WorkerDaemon } from "./k0s/worker";
import { PORTS } from "./model/address";
import { SimClock } from "./model/clock";
import type { EtcdMember } from "./model/etcd";
import { EventLog, type SimEvent } from "./model/events";
import { type HostOptions, SimHost } from "./model/host";
import { Network } from "./model/network";
import { PkiPool } from "./model/pki";
import { Random } from "./model/random";
import { Requests } from "./model/requests";
import { type KubeObject, RESOURCES } from "./model/store";
import type { SimWorld } from "./model/world";
import { invariantViolations } from "./invariants";
import { type PodOptions, newPod } from "./pods";
import { type K0sConfig, restoreBackup, startEstablishedNode, type SimRole, startJoin } from "./cluster-setup";
import { ApiServers } from "./servers/api-server";
import { Bastion } from "./servers/bastion";
import { EtcdServers } from "./servers/etcd-server";
import { parseKey, SshServer } from "./servers/ssh-server";

/** The minimum real time that `waitUntil` waits. */
const MIN_REAL_TIMEOUT_SECONDS = 120;

export interface SimulationOptions {
    /** Simulated seconds per real second. At 0, only `advance` moves the clock. Default: 20. */
    readonly speed?: number;
    /** The seed of the random number generator. Default: 1. */
    readonly seed?: number;
    /** Whether each new Node briefly becomes NotReady 53–58 s after it registers. Default: true. */
    readonly flapNewNodes?: boolean;
    /** The seconds by which the clocks of all machines are ahead of the clock of the process that runs Pulumi. Default: 0. */
    readonly clockSkew?: number;
}

interface SshLogin {
    readonly user: string;
    readonly port: number;
    readonly privateKey: string;
}

/** SSH connection settings in the format of the provider's `connection` input. */
export interface SimConnection extends SshLogin {
    readonly proxy?: SshLogin & { readonly host: string };
}

interface FirstControllerOptions {
    readonly role?: "controller+worker" | "controller";
    /** Additional flags for `k0s install`. */
    readonly flags?: readonly string[];
    /** The path of k0s.yaml, or "none" for no file. */
    readonly configPath?: string;
}

export async function startSimulation(options: SimulationOptions = {}): Promise<Simulation> {
    const sim = new Simulation(options, await PkiPool.create());
    await sim.addBastion();
    Simulation.open.add(sim);
    return sim;
}

/** Create an instance with `startSimulation`. */
export class Simulation {
    /** The simulations in this process that have not been closed. */
    static readonly open = new Set<Simulation>();

    /** The underlying model, for tests that need more than this class offers. */
    readonly world: SimWorld;
    /** The only key that the hosts accept. The bastions keep the initial key after a rotation. */
    privateKey = newSshKey();
    private readonly bastionKey = this.privateKey;
    /** The only user who may log in, or undefined for any user. */
    private user: string | undefined;
    readonly api = new ApiServers(() => this.world);
    private readonly etcd = new EtcdServers(() => this.world);
    private readonly sshServers = new Map<SimHost, { readonly hostKey: string; readonly server: SshServer }>();
    private readonly directListeners = new Map<SimHost, Server>();
    /** The first bastion is the default, which `connectionArgs` uses. */
    private readonly bastions: Bastion[] = [];

    constructor({ speed = 20, seed = 1, flapNewNodes = true, clockSkew = 0 }: SimulationOptions, pkiPool: PkiPool) {
        const clock = new SimClock(speed);
        this.world = {
            clock,
            random: new Random(seed),
            events: new EventLog(clock),
            network: new Network(),
            requests: new Requests(),
            pkiPool,
            clusters: [],
            downloads: new Map(),
            flapNewNodes,
            clockSkew,
            servers: {
                api: (host, stream) => this.api.accept(host, stream),
                etcd: (host, stream) => this.etcd.accept(host, stream),
            },
            newDaemon: (unit) => (unit.name === "k0scontroller" ? new ControllerDaemon(unit) : new WorkerDaemon(unit)),
            runAtomically: (action) => clock.runAtomically(action),
            disconnect: (host) => this.sshServers.get(host)?.server.disconnect(),
        };
    }

    /** All events so far, oldest first. */
    get events(): readonly SimEvent[] {
        return this.world.events.all;
    }

    /** Sets the listener that is called for each new event. Pass undefined to remove the listener. */
    onEvent(listener: ((event: SimEvent) => void) | undefined): void {
        this.world.events.listener = listener;
    }

    /** Blocking closes all connections through the default bastion and rejects new ones, as if the client had been killed. */
    setBastionBlocked(isBlocked: boolean): void {
        this.bastions[0]?.setBlocked(isBlocked);
    }

    /** The simulated seconds since the start. */
    get now(): number {
        return this.world.clock.now;
    }

    get hosts(): readonly SimHost[] {
        return this.world.network.hosts;
    }

    /** The connection settings of the default bastion, through which every simulated address is reachable. */
    get bastion(): SshLogin & { readonly host: string } {
        return { host: "127.0.0.1", user: "jump", port: this.bastions[0]?.port ?? 0, privateKey: this.bastionKey };
    }

    /** Starts a bastion. With an additional bastion, a test can pause one client's connections separately. */
    async addBastion(): Promise<Bastion> {
        const bastion = await Bastion.start(this.world, newSshKey(), parseKey(this.bastionKey));
        this.bastions.push(bastion);
        return bastion;
    }

    /** Replaces the SSH key that the hosts accept. */
    rotateKey(): void {
        this.privateKey = newSshKey();
        this.resetSshServers();
    }

    /** Makes all hosts accept only this user. */
    renameUser(user: string): void {
        this.user = user;
        this.resetSshServers();
    }

    private resetSshServers(): void {
        for (const { server } of this.sshServers.values()) server.disconnect();
        this.sshServers.clear();
    }

    /** The primary cluster, which is the first that was bootstrapped or the latest that was restored. */
    get cluster(): SimCluster {
        const [cluster] = this.world.clusters;
        if (cluster === undefined) throw new Error("no controller was bootstrapped yet");
        return cluster;
    }

    /** Adds a blank machine that runs sshd. */
    addHost(name: string, options: HostOptions): SimHost {
        const host: SimHost = new SimHost(this.world, name, options, (stream) => this.acceptSsh(host, stream));
        this.world.network.add(host);
        return host;
    }

    getHost(name: string): SimHost {
        const host = this.hosts.find((candidate) => candidate.name === name);
        if (host === undefined) throw new Error(`there is no host ${name}`);
        return host;
    }

    /** Instantly creates an established cluster whose first controller is the named blank machine. */
    bootstrapController(name: string, config: K0sConfig = {}, options: FirstControllerOptions = {}): SimCluster {
        const { role = "controller+worker", flags, configPath } = options;
        const host = this.getHost(name);
        return this.world.runAtomically(() => startEstablishedNode(host, role, undefined, config, flags, configPath));
    }

    /** Instantly makes the host an established node of the primary cluster. `flags` are additional flags for `k0s install`. */
    addJoinedNode(name: string, role: SimRole, config: K0sConfig = {}, flags: readonly string[] = []): void {
        this.world.runAtomically(() => startEstablishedNode(this.getHost(name), role, this.cluster, config, flags));
    }

    /** Starts a manual join through the named controller, with all the steps and delays of a real join. */
    startJoin(name: string, role: SimRole, controllerName: string, config: K0sConfig = {}): void {
        this.world.runAtomically(() => startJoin(this.getHost(name), role, this.getHost(controllerName), config));
    }

    /** Sets `spec.leave` of an EtcdMember, which asks k0s to remove that controller from etcd. */
    requestLeave(name: string): void {
        const setLeave = (object: KubeObject) => (object.spec = { leave: true });
        this.world.runAtomically(() => this.cluster.store.update(RESOURCES.etcdMembers, name, setLeave));
    }

    /** Returns connection settings that use the bastion, which works for every address and operating system. */
    connectionArgs(name: string): SimConnection {
        this.getHost(name); // Throws for an unknown host.
        return { user: this.user ?? "root", port: PORTS.ssh, privateKey: this.privateKey, proxy: this.bastion };
    }

    /** Returns connection settings for a dedicated loopback port of the host's sshd, without the bastion. */
    async directConnectionArgs(name: string): Promise<SimConnection & { readonly host: string }> {
        const host = this.getHost(name);
        let server = this.directListeners.get(host);
        if (server === undefined) {
            server = createServer({ noDelay: true }, (socket) => this.acceptSsh(host, socket));
            server.listen(0, host.address.startsWith("127.") ? host.address : "127.0.0.1");
            this.directListeners.set(host, server);
        }
        if (!server.listening) await once(server, "listening");
        const { address, port } = server.address() as AddressInfo;
        return { host: address, user: this.user ?? "root", port, privateKey: this.privateKey };
    }

    members(): readonly EtcdMember[] {
        return this.cluster.etcd.members;
    }

    /** Returns the sorted names of the etcd members. A member that has never started has an empty name. */
    memberNames(): string[] {
        return this.cluster.etcd.members.map(({ name }) => name).sort();
    }

    /** Removes a member, as `k0s etcd leave --peer-address` on another controller does. */
    removeEtcdMember(id: bigint): void {
        this.world.runAtomically(() => this.cluster.etcd.remove(id));
    }

    /** Simulates a restore from a backup, which changes only the etcd cluster ID and the member IDs. */
    restoreBackup(): void {
        this.world.runAtomically(() => restoreBackup(this.cluster));
    }

    /** Makes the controller's next leave fail: k0s is killed before it leaves, and clears the request when it restarts. */
    interruptNextLeave(name: string): void {
        this.getHost(name).crashesDuringNextLeave = true;
    }

    addPod(nodeName: string, options: PodOptions): KubeObject {
        return this.world.runAtomically(() => this.cluster.store.create(RESOURCES.pods, newPod(nodeName, options)));
    }

    /** Adds a load balancer in front of the named controllers. `ports` maps frontend ports to backend ports. */
    addLoadBalancer(address: string, names: readonly string[], ports: Readonly<Record<number, number>> = {}): void {
        const hosts = names.map((name) => this.getHost(name));
        this.world.network.addLoadBalancer(address, hosts, ports);
    }

    /**
     * Adds a network load balancer without targets, which checks the health of its targets on port 9443 (k0s's join
     * API). Without `hasHairpin`, a connection that is routed back to its own source is lost.
     */
    addNetworkLoadBalancer(address: string, hasHairpin = true): TargetGroup<SimHost> {
        const { network, clock } = this.world;
        const group = new TargetGroup<SimHost>(hasHairpin);
        const checkHealth = (): void => {
            for (const host of group.targets)
                group.report(host, network.route(undefined, host.address, PORTS.join).verdict === "open");
            clock.after(CHECK_INTERVAL_SECONDS, checkHealth);
        };
        network.targetGroups.set(address, group);
        checkHealth();
        return group;
    }

    advance(seconds: number): void {
        this.world.clock.advance(seconds);
    }

    /** Advances the clock one second at a time, and lets pending promises run after each second. */
    async runFor(seconds: number): Promise<void> {
        for (let second = 0; second < seconds; second += 1) {
            this.advance(1);
            await new Promise(setImmediate);
        }
    }

    /**
     * Waits until the condition holds, and throws after `withinSeconds` of simulated time. If the clock follows real
     * time, the wait lasts at least two real minutes, because the condition may depend on work on a busy machine.
     */
    async waitUntil(description: string, condition: () => boolean, withinSeconds = 600): Promise<void> {
        const { clock } = this.world;
        const limitSeconds = Math.max(withinSeconds, MIN_REAL_TIMEOUT_SECONDS * clock.speed);
        const deadline = clock.now + limitSeconds;
        while (!clock.runAtomically(condition)) {
            if (clock.now > deadline)
                throw new Error(`not seen within ${limitSeconds} simulated seconds: ${description}`);
            if (clock.speed === 0) clock.advance(0.1);
            else await new Promise((resolve) => setTimeout(resolve, 5));
        }
    }

    /**
     * Throws on a lost quorum, an etcd member without a running controller, a second cluster, an unknown script or
     * another violation (see invariants.ts). `except` matches the expected violations.
     */
    assertInvariants(except?: RegExp): void {
        const violations = invariantViolations(this.world).filter((violation) => except?.test(violation) !== true);
        if (violations.length > 0) throw new Error(`invariants were violated:\n${violations.join("\n")}`);
    }

    async close(): Promise<void> {
        Simulation.open.delete(this);
        this.world.clock.close();
        this.resetSshServers();
        this.api.close();
        this.etcd.close();
        for (const server of this.directListeners.values()) server.close();
        await Promise.all(this.bastions.map((bastion) => bastion.close()));
    }

    private acceptSsh(host: SimHost, stream: Duplex): void {
        if (!host.powered) return void stream.destroy();
        let entry = this.sshServers.get(host);
        // A replaced machine has a new host key, and so needs a new server.
        if (entry?.hostKey !== host.hostKey) {
            entry = { hostKey: host.hostKey, server: new SshServer(host, parseKey(this.privateKey), this.user) };
            this.sshServers.set(host, entry);
        }
        entry.server.accept(stream);
    }
}
