import { setTimeout as sleep } from "node:timers/promises";
import type { RawObject } from "../../../provider/model/raw-object";
import { K0S_VERSION, type SimEvent, type Simulation, startSimulation } from "../sim";
import {
    isRestart,
    NEXT_PATCH,
    restartViolations,
    runningVersion,
    upgradeLeftovers,
    upgradeTo,
} from "../support/upgrade";
import { differences } from "../engine/convergence";
import { Dice } from "./dice";
import type { LifeReport, Lives, Lot } from "./life";
import { type Outcome, Stack } from "../engine/stack";

const PATHS = [
    ["v1.32.3+k0s.0", "v1.33.13+k0s.1"],
    ["v1.33.13+k0s.1", "v1.34.10+k0s.0"],
    ["v1.34.3+k0s.0", "v1.35.2+k0s.0"],
    ["v1.35.2+k0s.0", K0S_VERSION],
    [K0S_VERSION, NEXT_PATCH],
    [K0S_VERSION, "v1.37.0+k0s.0"],
] as const;
const FAULTS = ["none", "kill", "kill and lose the state", "machine dies"] as const;
/** Milliseconds in which the cluster notices a fault, and a killed run's longest lock expires. */
const SETTLE = 960_000;
/** Runs that may be needed after a fault: replace or adopt, finish the interrupted node, upgrade the deferred ones. */
const MAX_RUNS = 3;

/** A rolling upgrade of a random cluster, with at most one fault at a random step. */
export class UpgradeLife {
    private readonly trace: string[] = [];
    private readonly violations: string[] = [];
    private readonly struck: string[] = [];
    /** Machine by resource name. */
    private readonly machines = new Map<string, string>();
    private readonly dependencies = new Map<string, string[]>();
    private readonly fault: (typeof FAULTS)[number];
    private readonly path: (typeof PATHS)[number];
    private readonly role: "controller" | "controller+worker";
    private readonly maxUnavailable: number | undefined;
    private stepsUntilFault = 0;

    private constructor(
        private readonly sim: Simulation,
        private readonly stack: Stack,
        private readonly dice: Dice,
        private readonly lives: Lives,
    ) {
        this.fault = dice.pick(FAULTS);
        this.path = dice.pick(PATHS);
        this.role = dice.chance(0.3) ? "controller" : "controller+worker";
        this.maxUnavailable = dice.pick([undefined, 1, 2]);
    }

    static async live({ seed, place }: Lot, lives: Lives): Promise<LifeReport> {
        const sim = await startSimulation({ speed: 1, seed });
        try {
            const stack = new Stack(`upgrade${seed}`, await sim.anotherBastion(), lives.planted?.edits ?? []);
            const life = new UpgradeLife(sim, stack, new Dice(seed, new Set()), lives);
            life.createCluster(`10.${100 + Math.floor(place / 250)}.${place % 250}.`);
            await life.run();
            return { violations: life.violations, trace: life.trace, struck: life.struck, held: [], acts: 0 };
        } finally {
            sim.onEvent(undefined);
            await sim.close();
        }
    }

    private createCluster(network: string): void {
        const { sim, dice, role } = this;
        const controllers = ["c1", "c2", "c3"].slice(0, this.fault === "machine dies" ? 3 : dice.pick([1, 2, 3, 3]));
        const workers = ["w1", "w2", "w3"].slice(0, dice.pick([1, 2, 3]));
        const names = [...controllers, ...workers];
        [...names, "c9", "w9"].forEach((name, at) =>
            sim.host(name, { address: `${network}${11 + at}`, ...(names.includes(name) && { k0s: this.path[0] }) }),
        );
        sim.balancer(`${network}9`, [...controllers, "c9"]);
        const config = { spec: { api: { externalAddress: `${network}9` } } };
        sim.bootstrapController("c1", config, { role });
        for (const name of controllers.slice(1)) sim.addSettled(name, role, config);
        for (const name of workers) {
            sim.addSettled(name, "worker");
            sim.addPod(name, { name: `app-${name}`, terminationSeconds: 10 });
        }
        // Ordered as the components do it, or not at all and with the workers first.
        const isOrdered = dice.chance(0.5);
        for (const name of isOrdered ? names : names.toReversed()) {
            this.machines.set(name, name);
            if (isOrdered && name !== "c1") this.dependencies.set(name, workers.includes(name) ? controllers : ["c1"]);
        }
        this.trace.push(
            `${[...this.machines.keys()].join(" ")}, ${role}, ${this.path.join(" to ")}, maxUnavailable ${this.maxUnavailable ?? "unset"}`,
        );
    }

    private async run(): Promise<void> {
        const { sim, dice, violations } = this;
        const [from, to] = this.path;
        await this.up(from);
        this.stepsUntilFault = 1 + Math.floor(dice.next() * 5 * this.machines.size);
        sim.onEvent((event) => this.observe(event));
        const outcomes = [...(await this.up(to))];
        if (this.struck.length > 0) {
            outcomes.length = 0;
            if (this.fault === "kill and lose the state") this.stack.state.clear();
            await sleep(SETTLE);
            if (dice.chance(0.5)) await this.stack.refresh();
            for (let run = 0; run < MAX_RUNS; run += 1) outcomes.push(...(await this.up(to)));
        }
        await sleep(SETTLE);
        await this.stack.refresh();
        const machines = [...this.machines.values()];
        violations.push(
            ...outcomes.flatMap(({ error }) => error?.message ?? []),
            ...machines
                .filter((name) => runningVersion(sim.find(name)) !== to)
                .map((name) => `${name} does not run ${to}`),
            ...differences(sim, machines),
            ...upgradeLeftovers(sim).map((what) => `${what} is left over`),
            ...(await this.up(to)).map(({ node, what }) => `${what} of ${node} was still pending`),
        );
    }

    private observe(event: SimEvent): void {
        const { sim, stack, fault } = this;
        const { kind, what, host = "" } = event;
        if (isRestart(event)) this.violations.push(...restartViolations(sim, host, this.path[1], this.maxUnavailable));
        const isStep = kind === "program" && /^(write-file|swap-binary|service|remove-files)$/.test(what);
        if (!isStep || fault === "none" || (this.stepsUntilFault -= 1) !== 0) return;
        this.struck.push(`upgrade: ${fault}`);
        this.trace.push(`${fault} at ${what} on ${host}`);
        if (fault === "machine dies") {
            sim.world.clock.after(0, () => sim.find(host).powerOff());
            this.machines.set(host, `${host.charAt(0)}9`);
        } else {
            stack.suspend();
            stack.kill();
        }
    }

    private async up(version: string): Promise<readonly Outcome[]> {
        const { sim, stack, machines, maxUnavailable, dependencies } = this;
        const login = sim.connectionArgs("c1");
        const connection = { ...login, proxy: { ...login.proxy, port: stack.way.port } };
        const controllers = [...machines.values()]
            .filter((name) => name.startsWith("c"))
            .map((name) => sim.find(name).address);
        const worker = {
            role: "worker",
            ...(maxUnavailable !== undefined && { pool: { name: "pool", maxUnavailable } }),
        };
        const inputsOf = (name: string, machine: string): RawObject => ({
            host: sim.find(machine).address,
            connection,
            cluster: { controllers, connection },
            owner: `organization/project/${stack.name}/${name}`,
            onUnreachable: "remove-from-cluster",
            ...upgradeTo(sim, version),
            ...(name.startsWith("w") ? worker : { role: this.role }),
        });
        this.trace.push(`${sim.now.toFixed(0)} s: up with ${version}`);
        const program = new Map([...machines].map(([name, machine]) => [name, inputsOf(name, machine)]));
        const dependents = [...dependencies.keys()].map((name) => {
            const { owner, ...inputs } = program.get(name) ?? {};
            return { kind: name.startsWith("w") ? "worker" : "controller", owner, inputs };
        });
        if (dependents.length > 0) {
            const lifecycle = { component: `organization/project/${stack.name}/c` };
            program.set("c1", { ...program.get("c1"), lifecycle, intent: { dependents } });
        }
        const outcomes = await stack.up(program, { dependencies });
        this.lives.operations += outcomes.length;
        this.trace.push(...outcomes.map(({ node, what, error }) => `  ${what} ${node}: ${error?.message ?? "done"}`));
        return outcomes;
    }
}
