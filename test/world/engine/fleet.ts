import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import type { MkeControlPlaneArgs, MkeWorkerPoolArgs } from "pulumi-mke";
import type { RawObject } from "../../../provider/model/raw-object";
import type { Topic } from "../../../provider/basics/topics";
import type { SimEvent, Simulation } from "../sim";
import { registerProgram, type SharedInputs } from "./scene-program";
import type { Outcome, Stack, UpOptions } from "./stack";
import { isRestart } from "../support/upgrade";

const MACHINES = ["c1", "c2", "c3", "c4", "w1", "w2", "w3"];
const BALANCED = { spec: { network: { nodeLocalLoadBalancing: { enabled: true } } } };
const SETTLE_SECONDS = 150;

/** A control plane `cp` and a pool `pool`. Hosts are names in the simulation; each one's key is its position. */
export interface FleetProgram {
    readonly controllers: readonly string[];
    readonly workers?: readonly string[];
    /** The hosts of a second pool, `other`. */
    readonly others?: readonly string[];
    readonly all?: SharedInputs;
    readonly plane?: Partial<MkeControlPlaneArgs>;
    readonly pool?: Partial<MkeWorkerPoolArgs>;
}

export interface RolloutCase {
    readonly title: string;
    /** The runbook section whose advice the case follows. */
    readonly topic?: Topic;
    /** Its hosts already form a cluster, which the stack adopts before `play`. */
    readonly start: FleetProgram;
    /** Workers use the first controller directly, instead of a node-local load balancer. */
    readonly isUnbalanced?: true;
    /** Uses real SSH, TLS and gRPC, at twice the CPU time. */
    readonly isOnWire?: boolean;
    /** Sets up a load balancer, whose address is the external address and replaces node-local load balancing. */
    readonly balancer?: (sim: Simulation) => string;
    readonly play: (fleet: Fleet) => Promise<void>;
}

/** A simulated cluster and the stack that manages it. Requires `useVirtualTime`. */
export class Fleet {
    /** What the provider logged in the latest run, if the runner captures it. */
    log = "";

    private constructor(
        readonly sim: Simulation,
        readonly stack: Stack,
        private readonly start: FleetProgram,
    ) {}

    /** Builds the case's cluster in an empty simulation, and adopts it with a first `up`. */
    static async adopt(
        sim: Simulation,
        stack: Stack,
        { start, isUnbalanced, balancer }: Omit<RolloutCase, "title" | "play">,
        seed: number,
    ): Promise<Fleet> {
        MACHINES.forEach((name, at) => sim.addHost(name, { address: `10.92.${seed % 256}.${11 + at}` }));
        const external = balancer && { spec: { api: { externalAddress: balancer(sim) } } };
        const config = external ?? (isUnbalanced ? {} : BALANCED);
        sim.bootstrapController("c1", config);
        for (const name of start.controllers.slice(1)) sim.addJoinedNode(name, "controller+worker", config);
        for (const name of [...(start.workers ?? []), ...(start.others ?? [])]) sim.addJoinedNode(name, "worker");
        const fleet = new Fleet(sim, stack, start);
        await fleet.up();
        return fleet;
    }

    /** `pulumi up`, with these changes to the case's first program. */
    async run(changes: Partial<FleetProgram> = {}, options: UpOptions = {}): Promise<readonly Outcome[]> {
        const { sim, stack, start } = this;
        const { controllers, workers = [], others, plane = {}, pool = {} } = { ...start, ...changes };
        const { program, dependencies } = await registerProgram(sim, stack, {
            cp: controllers.join(" "),
            pools: { pool: workers.join(" "), ...(others && { other: others.join(" ") }) },
            all: { ...start.all, ...changes.all },
            plane,
            args: { pool },
        });
        this.log = "";
        return stack.up(program, { ...options, dependencies });
    }

    /** Returns the errors, or "". */
    async tryUp(changes?: Partial<FleetProgram>, options?: UpOptions): Promise<string> {
        return (await this.run(changes, options)).flatMap(({ error }) => error?.message ?? []).join("\n");
    }

    async up(changes?: Partial<FleetProgram>, options?: UpOptions): Promise<void> {
        assert.equal(await this.tryUp(changes, options), "");
    }

    /** One `up` succeeds, and leaves nothing for the next. */
    async converge(changes?: Partial<FleetProgram>): Promise<void> {
        await this.up(changes);
        assert.deepEqual(await this.run(changes), []);
    }

    /** Runs the action at the first event that matches. */
    once(matches: (event: SimEvent) => boolean, action: (event: SimEvent) => void): void {
        this.sim.onEvent((event) => {
            if (!matches(event)) return;
            this.sim.onEvent(undefined);
            action(event);
        });
    }

    /** Lets the cluster notice a fault or a repair. */
    wait(): Promise<void> {
        return sleep(SETTLE_SECONDS * 1000);
    }

    outputsOf(resource: string): RawObject {
        return this.stack.state.get(resource)?.outs ?? assert.fail(`${resource} is not in the state`);
    }

    /** The hosts on which k0s was restarted, in order. */
    get restarted(): string[] {
        return this.sim.events.filter(isRestart).map(({ host = "" }) => host);
    }
}
