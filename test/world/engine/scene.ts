/** A running cluster, the stack that has adopted it, and the commands that a test can run. README.md has an example. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { addSystemPods } from "./harm";
import { RESOURCES, type Simulation } from "../sim";
import type { Applications } from "../sim/apps/applications";
import { isReady } from "../sim/k0s/kubelet";
import { installK0sBinary } from "../sim/model/k0s-binary";
import type { KubeObject } from "../sim/model/store";
import { atNth, isChange, isReset, type Listener, type Matcher, subscribe } from "./events";
import { isCordoned } from "./queries";
import { hostsOf, namesIn, registerProgram, type SceneProgram, workersOf } from "./scene-program";
import type { Phase, Registrations } from "./sdk-program";
import type { Outcome, Stack, UpOptions } from "./stack";

export { isCordon, isEviction, isReset, isCommandStart as ran } from "./events";

/** The address of the load balancer in front of the controllers. */
export const BALANCER_ADDRESS = "192.0.2.200";
// These commands block and unblock k0s's join API, the port that the balancer's health checks probe.
export const BLOCK_JOIN_PORT = "iptables -I INPUT -p tcp --dport 9443 -j REJECT";
const UNBLOCK_JOIN_PORT = "iptables -D INPUT -p tcp --dport 9443 -j REJECT";
/** As in the EC2 example: a controller fails the balancer's health checks before it stops. */
export const BALANCER_HOOKS = { beforeStop: [BLOCK_JOIN_PORT, "sleep 30"], afterStart: [UNBLOCK_JOIN_PORT] };

const CONTROLLERS = "c1 c2 c3 c4 c5 c6 c7";
const WORKERS = "w1 w2 w3 w4 w5 w6";
const TIMEOUTS = { ready: 60, api: 70 };

export interface SceneStart extends SceneProgram {
    /**
     * The load balancer in front of the controllers. `nlb` is a network load balancer with health checks, and `spread`
     * is round-robin without them. A function sets up a custom balancer and returns its address. Default: node-local
     * load balancing.
     */
    readonly balancer?: "nlb" | "spread" | "none" | ((sim: Simulation) => string) | undefined;
    /** The balancer's targets. Default: c1 to c7. */
    readonly targets?: string;
    readonly role?: "controller" | "controller+worker";
    /** The version of k0s on the first nodes. Default: the simulation's `K0S_VERSION`. */
    readonly k0s?: string;
    /** Further flags of `k0s install`, by host, with which an administrator has installed the first nodes. */
    readonly installedWith?: Readonly<Record<string, readonly string[]>>;
    /** Manual changes to the cluster before the stack adopts it. */
    readonly beforeAdoption?: (scene: Scene) => void;
}

export class Scene {
    /** The lines that the provider logged during the latest command. */
    log: string[] = [];
    /** The steps of the latest command. */
    outcomes: readonly Outcome[] = [];
    /** The balancer's current targets. */
    targets = "";
    private address = BALANCER_ADDRESS;

    private constructor(
        readonly sim: Simulation,
        readonly stack: Stack,
        private readonly start: SceneStart,
    ) {}

    /** Builds the cluster in an empty simulation, and adopts it with a first `up`. */
    static async adopt(sim: Simulation, stack: Stack, start: SceneStart): Promise<Scene> {
        const scene = Scene.build(sim, stack, start);
        start.beforeAdoption?.(scene);
        await scene.up();
        return scene;
    }

    /** Builds the cluster in an empty simulation, and leaves the stack empty. */
    static build(sim: Simulation, stack: Stack, start: SceneStart): Scene {
        const scene = new Scene(sim, stack, start);
        scene.buildCluster();
        return scene;
    }

    get apps(): Applications {
        return this.sim.cluster.apps;
    }

    /** The warnings of the latest command, one per line. */
    get warnings(): string {
        return this.log.filter((line) => line.includes("warning")).join("\n");
    }

    /** The Nodes that are Ready and not cordoned. */
    get usable(): string[] {
        return this.sim.cluster.store
            .list(RESOURCES.nodes)
            .filter((node) => isReady(node.status) && !isCordoned(node))
            .map(({ metadata }) => metadata.name);
    }

    /** The controllers that respond at the external address. */
    get served(): string[] {
        // One connection per host is enough for a round-robin balancer to reach each of its targets.
        const routes = this.sim.hosts.map(() => this.sim.world.network.route(undefined, this.address, 6443));
        return [...new Set(routes.flatMap((route) => (route.verdict === "open" ? route.host.name : [])))].sort();
    }

    /** The hosts that were reset, in order. */
    get erased(): string[] {
        return this.sim.events.filter(isReset).map(({ host = "" }) => host);
    }

    node(name: string): KubeObject | undefined {
        return this.sim.cluster.store.get(RESOURCES.nodes, name);
    }

    /** Runs `pulumi up --skip-preview` with these changes to the first program; `all` and `plane` are merged. Returns the errors, or "". */
    async tryUp(changes: Partial<SceneProgram> = {}, options: UpOptions = {}): Promise<string> {
        const { program, dependencies } = await this.register(changes, "update");
        return this.runCommand((withLogging) => this.stack.up(program, withLogging), { ...options, dependencies });
    }

    /** Runs `pulumi preview`, with the arguments of `tryUp`. Returns the errors, or "". Throws if it writes anything. */
    async preview(changes: Partial<SceneProgram> = {}, options: UpOptions = {}): Promise<string> {
        const { program, dependencies } = await this.register(changes, "preview");
        const since = this.sim.events.length;
        const errors = await this.runCommand((withLogging) => this.stack.preview(program, withLogging), {
            ...options,
            dependencies,
        });
        assert.deepEqual(this.sim.events.slice(since).filter(isChange), [], "a preview must change nothing");
        return errors;
    }

    async up(changes?: Partial<SceneProgram>, options?: UpOptions): Promise<void> {
        assert.equal(await this.tryUp(changes, options), "");
    }

    /** Returns the errors, or "". */
    refresh(options?: UpOptions): Promise<string> {
        return this.runCommand((withLogging) => this.stack.refresh(withLogging), options);
    }

    /** Returns the errors, or "". */
    destroy(options?: UpOptions): Promise<string> {
        return this.runCommand((withLogging) => this.stack.up(new Map(), withLogging), options);
    }

    /** Kills the engine and the provider. The command returns the errors that it had until then. */
    readonly kill = (): void => void this.stack.kill();

    /** Presses Ctrl-C. */
    readonly cancel = (): void => this.stack.cancel();

    wait(seconds = 150): Promise<void> {
        return sleep(seconds * 1000);
    }

    /** Returns a function that removes the listener. */
    on(listener: Listener): () => void {
        return subscribe(this.sim, listener);
    }

    /** Runs the action at the first matching event. Returns a function that cancels the action. */
    once(matches: Matcher, action: Listener): () => void {
        return this.on(atNth(1, matches, action));
    }

    addMachine(name: string): void {
        this.sim.addHost(name, { address: `10.93.0.${11 + this.sim.hosts.length}` });
    }

    /** Sets the targets of the balancer at `ADDRESS`. */
    retarget(names: string): void {
        this.targets = names;
        const { network } = this.sim.world;
        const hosts = namesIn(names).map((name) => this.sim.getHost(name));
        const group = network.targetGroups.get(BALANCER_ADDRESS);
        if (group === undefined) return network.addLoadBalancer(BALANCER_ADDRESS, hosts);
        group.deregister(...group.targets.filter((host) => !hosts.includes(host)));
        group.register(...hosts.filter((host) => !group.targets.includes(host)));
    }

    private register(changes: Partial<SceneProgram>, phase: Phase): Promise<Registrations> {
        const { sim, stack, start } = this;
        const all = { timeouts: TIMEOUTS, ...start.all, ...changes.all };
        const plane = { ...(start.role && { role: start.role }), ...start.plane, ...changes.plane };
        return registerProgram(sim, stack, { ...start, ...changes, all, plane }, phase);
    }

    private buildCluster(): void {
        const { sim, start } = this;
        const { balancer, targets = CONTROLLERS, role = "controller+worker", installedWith: flags = {} } = start;
        for (const name of namesIn(`${CONTROLLERS} ${WORKERS}`)) this.addMachine(name);
        if (start.k0s !== undefined)
            for (const name of hostsOf(start)) installK0sBinary(sim.getHost(name).files, start.k0s);
        if (balancer === "nlb") sim.addNetworkLoadBalancer(BALANCER_ADDRESS);
        if (typeof balancer === "function") this.address = balancer(sim);
        else this.retarget(targets);
        const spec =
            balancer === undefined
                ? { network: { nodeLocalLoadBalancing: { enabled: true } } }
                : { api: { externalAddress: this.address } };
        const config = balancer === "none" ? {} : { spec };
        const [firstController = "c1", ...joiningControllers] = namesIn(start.cp);
        sim.bootstrapController(firstController, config, { role, flags: flags[firstController] ?? [] });
        // A balancer needs two health checks to admit a target.
        sim.advance(30);
        for (const name of joiningControllers) sim.addJoinedNode(name, role, config, flags[name]);
        for (const name of workersOf(start)) sim.addJoinedNode(name, "worker", {}, flags[name]);
        sim.advance(30);
        addSystemPods(sim);
    }

    /** Runs a command and records its log and outcomes. Returns the errors, or "". */
    async runCommand(
        run: (options: UpOptions) => Promise<readonly Outcome[]>,
        options: UpOptions = {},
    ): Promise<string> {
        const log: string[] = [];
        this.log = log;
        const onOutput = (text: string): void => {
            log.push(text.trimEnd());
            if (process.env["SCENE_TRACE"] !== undefined) process.stderr.write(`${this.sim.now.toFixed(0)} s ${text}`);
            options.onOutput?.(text);
        };
        this.outcomes = await run({ ...options, onOutput, env: { PULUMI_MKE_LOG: "normal", ...options.env } });
        return this.outcomes.flatMap(({ node, error }) => (error ? `${node}: ${error.message}` : [])).join("\n");
    }
}
