import { posix } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { SimHost } from "../sim";
import { urlHost } from "../../../provider/model/addresses";
import { type Cluster, newCluster } from "./cluster";
import { differences } from "../engine/convergence";
import { Dice, diceOf } from "./dice";
import { nodeOf } from "./fault";
import { FORMS, Inventory } from "./inventory";
import { Judge } from "./judge";
import type { LifeReport, Lives, Lot } from "./life";
import { dataDirOf, serverOf } from "../engine/manual-changes";
import { register } from "../engine/sdk-program";
import { type Outcome, Stack } from "../engine/stack";

const ROUNDS = 2;
/** Simulated seconds after which the cluster has noticed a dead machine. */
const SETTLE_SECONDS = 150;
const MOST_CONTROLLERS = 5;
const VOLUME_FILE = "orders.db";

/**
 * A random cluster whose owner makes ordinary edits: replacing or deleting dead machines, scaling, replacing all controllers.
 * The invariant: with quorum and permission, one `up` reaches the program without a manual step, and deletes no volume data.
 */
export class EditLife {
    private readonly trace: string[] = [];
    private readonly struck: string[] = [];
    private readonly judge: Judge;
    private readonly inventory: Inventory;
    private readonly unused: Set<string>;
    private readonly withVolume = new Set<SimHost>();

    private constructor(
        private readonly cluster: Cluster,
        private readonly stack: Stack,
        private readonly dice: Dice,
        private readonly lives: Lives,
    ) {
        const { sim, controllers, workers, running, about } = cluster;
        this.judge = new Judge(sim);
        this.inventory = new Inventory(cluster, dice.pick(FORMS));
        if (dice.chance(0.3)) this.inventory.onUnreachable = "remove-from-cluster";
        this.unused = new Set([...controllers, ...workers].filter((name) => !running.includes(name)));
        this.trace.push(`${about}; ${this.inventory.form}; onUnreachable: ${this.inventory.onUnreachable}`);
        sim.onEvent((event) => this.judge.saw(event));
    }

    static async live({ seed, place, without = new Set(), eras = [] }: Lot, lives: Lives): Promise<LifeReport> {
        const dice = new Dice(seed, without);
        const size = { controllers: dice.pick([3, 3, 3, MOST_CONTROLLERS]), workers: dice.pick([1, 2, 3]) };
        const cluster = await newCluster(diceOf(seed, -1), {
            seed,
            place,
            eras,
            ...size,
            spare: ROUNDS * MOST_CONTROLLERS,
        });
        try {
            const stack = new Stack(`edits${seed}`, await cluster.sim.anotherBastion(), []);
            return await new EditLife(cluster, stack, dice, lives).run();
        } finally {
            cluster.sim.onEvent(undefined);
            await cluster.sim.close();
        }
    }

    private async run(): Promise<LifeReport> {
        const { dice, judge, trace, struck } = this;
        await this.converge();
        for (let round = 0; round < ROUNDS && judge.violations.length === 0; round += 1) {
            if (dice.act()) await (dice.chance(0.7) ? this.outage() : this.plannedChange());
        }
        return { violations: judge.violations, trace, struck, held: [], acts: dice.acts };
    }

    /** Machines die, fewer than would cost the quorum, and each is replaced or deleted. */
    private async outage(): Promise<void> {
        const { dice, inventory, cluster } = this;
        const minority = Math.floor((this.machines("c").length - 1) / 2);
        const controllers = this.sample("c", Math.min(minority, dice.pick([0, 1, 1, 2])));
        const dead = [...controllers, ...this.sample("w", dice.pick(controllers.length === 0 ? [1, 2] : [0, 1, 2]))];
        for (const name of dead) {
            this.judge.excuse(() => cluster.sim.find(name).powerOff());
            this.edit(name, "dead", dice.chance(0.7));
        }
        this.strandWorkersOf(controllers);
        await sleep(SETTLE_SECONDS * 1000);
        if (dice.chance(0.5)) this.record("refresh", await this.stack.refresh());

        // The program's permission cannot reach a deleted plain resource or an emptied pool.
        const needsVariable = inventory.form === "plain" || this.machines("w").length === 0;
        if (inventory.onUnreachable === "fail" && (needsVariable || dice.chance(0.3))) {
            return this.converge({ PULUMI_MKE_REMOVE_UNREACHABLE: dead.map(cluster.hostOf).join(",") });
        }
        inventory.onUnreachable = "remove-from-cluster";
        return this.converge();
    }

    /** Healthy machines are deleted or replaced while they hold data. */
    private async plannedChange(): Promise<void> {
        const { dice } = this;
        const all = this.machines("c");
        const replacesAll = all.length < 3 || dice.chance(0.4);
        // A list's addresses are its resource names: without one old entry, nothing leads to the cluster.
        const replaceable = this.inventory.form === "list" ? all.slice(0, -1) : all;
        for (const name of [
            ...(replacesAll ? replaceable : this.sample("c", 1)),
            ...this.sample("w", dice.pick([0, 1])),
        ]) {
            this.addVolume(this.cluster.sim.find(name));
            this.edit(name, "healthy", replacesAll);
        }
        await this.converge();
    }

    private edit(name: string, state: "dead" | "healthy", isReplaced: boolean): void {
        const successor = isReplaced ? [...this.unused].find((one) => one.startsWith(name.charAt(0))) : undefined;
        if (successor !== undefined) this.unused.delete(successor);
        this.inventory.replace(name, successor);
        this.struck.push(
            `a ${state} ${name.startsWith("c") ? "controller" : "worker"} is ${isReplaced ? "replaced" : "deleted"}`,
        );
        this.trace.push(`${state} ${name} is ${successor === undefined ? "deleted" : `replaced by ${successor}`}`);
    }

    /** A simulated kubelet notices the loss of its API server only when k0s restarts. */
    private strandWorkersOf(controllers: readonly string[]): void {
        const { sim } = this.cluster;
        const servers = controllers.map((name) => urlHost(sim.find(name).address));
        for (const host of this.machines("w").map((name) => sim.find(name))) {
            if (!servers.includes(serverOf(host))) continue;
            this.judge.excuse(() => host.killK0s());
            this.struck.push("a worker loses its only controller");
            this.trace.push(`${host.name} loses its only controller`);
        }
    }

    /** A hostPath volume inside the data directory, used by a pod whose disruption budget outlasts the drain. */
    private addVolume(host: SimHost): void {
        const { sim } = this.cluster;
        if (nodeOf(host, sim) === undefined) return;
        sim.addPod(host.hostName, { name: `database-${host.name}`, blocked: true });
        host.files.write(`${dataDirOf(host)}/volumes/${VOLUME_FILE}`, "orders");
        this.withVolume.add(host);
    }

    private async converge(env: NodeJS.ProcessEnv = {}): Promise<void> {
        const { stack, inventory } = this;
        const { violations } = this.judge;
        const { program, dependencies } = await register(stack.name, () => inventory.declare());
        this.record(`up ${JSON.stringify(env)}`, await stack.up(program, { dependencies, env }));
        await sleep(SETTLE_SECONDS * 1000);
        for (const host of this.withVolume) {
            if (!hasFile(host, "/", VOLUME_FILE)) violations.push(`the volume on ${host.name} was deleted`);
        }
        if (violations.length > 0) return;
        violations.push(...differences(this.cluster.sim, inventory.machines).map((what) => `after one up, ${what}`));
        const again = await stack.up(program, { dependencies });
        violations.push(...again.map(({ what, node }) => `a second up still had to ${what} ${node}`));
    }

    private record(command: string, outcomes: readonly Outcome[]): void {
        this.lives.operations += outcomes.length;
        this.trace.push(command);
        for (const { node, what, error } of outcomes) {
            this.trace.push(`  ${what} ${node}: ${error === undefined ? "done" : "failed"}`);
            if (error !== undefined)
                this.judge.violations.push(`${what} of ${node} failed despite quorum and permission: ${error.message}`);
        }
    }

    private machines(prefix: "c" | "w"): string[] {
        return this.inventory.machines.filter((name) => name.startsWith(prefix));
    }

    /** Favours the first machine: the other resources depend on it, and workers join through it. */
    private sample(prefix: "c" | "w", count: number): string[] {
        const ranked = this.machines(prefix).map((name, at) => ({ name, rank: this.dice.next() / (at === 0 ? 3 : 1) }));
        return ranked
            .sort((one, other) => one.rank - other.rank)
            .slice(0, count)
            .map(({ name }) => name);
    }
}

/** Searches recursively, because a removal may move the data to a safe place. */
function hasFile(host: SimHost, directory: string, file: string): boolean {
    return host.files.list(directory).some((name) => name === file || hasFile(host, posix.join(directory, name), file));
}
