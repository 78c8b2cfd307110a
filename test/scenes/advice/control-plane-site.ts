import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { MkeControlPlane, type MkeControlPlaneArgs } from "pulumi-mke";
import type { Simulation } from "../../world/sim";
import { differences } from "../../world/engine/convergence";
import { register } from "../../world/engine/sdk-program";
import type { Outcome, Stack, UpOptions } from "../../world/engine/stack";

/** Simulated seconds after which the cluster has noticed a fault or a repair. */
const SETTLE_SECONDS = 150;

/** A stack with one MkeControlPlane named `plane`, on simulated machines `c1`, `c2` and so on. */
export class ControlPlaneSite {
    constructor(
        readonly sim: Simulation,
        readonly stack: Stack,
    ) {}

    readonly address = (name: string): string => this.sim.getHost(name).address;

    async wait(): Promise<void> {
        await sleep(SETTLE_SECONDS * 1000);
    }

    async up(args: MkeControlPlaneArgs, options: UpOptions = {}): Promise<void> {
        assert.equal(errorsOf(await this.attempt(args, options)), "");
    }

    /** Returns the error. */
    async refused(args: MkeControlPlaneArgs, expected: RegExp, options: UpOptions = {}): Promise<string> {
        const error = errorsOf(await this.attempt(args, options));
        assert.match(error, expected);
        return error;
    }

    /** One `up` leaves exactly these nodes, and a second one has nothing to do. */
    async converge(args: MkeControlPlaneArgs, nodes: readonly string[], options: UpOptions = {}): Promise<void> {
        await this.up(args, options);
        await this.wait();
        assert.deepEqual(differences(this.sim, nodes), []);
        assert.deepEqual(await this.attempt(args, {}), []);
    }

    private async attempt(args: MkeControlPlaneArgs, options: UpOptions): Promise<readonly Outcome[]> {
        const connection = this.sim.connectionArgs("c1");
        const { program, dependencies } = await register(this.stack.name, () =>
            Object.values(new MkeControlPlane("plane", { connection, ...args }).nodes),
        );
        return this.stack.up(program, { ...options, dependencies });
    }
}

function errorsOf(outcomes: readonly Outcome[]): string {
    return outcomes.flatMap(({ error }) => error?.message ?? []).join("\n");
}
