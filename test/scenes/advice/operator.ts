import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { parse } from "yaml";
import { messageOf } from "../../../provider/basics/errors";
import { type RawObject, objectOrEmpty } from "../../../provider/model/raw-object";
import type { Topic } from "../../../provider/basics/topics";
import type { K0sConfig, SimHost, Simulation } from "../../world/sim";
import { differences } from "../../world/engine/convergence";
import { RunbookFollower, runCommand } from "../../world/engine/runbook-follower";
import type { Outcome, Stack } from "../../world/engine/stack";

/** Simulated seconds after which the cluster has noticed a fault or a repair. */
const SETTLE_SECONDS = 120;

/** A user with one stack on a simulated cluster, who knows only what errors and the runbook say. */
export class Operator {
    private hasFollowedRunbook = false;
    /** Extra inputs by machine name. Names that start with `w` are workers. */
    readonly program = new Map<string, RawObject>();
    private error = "";

    constructor(
        readonly sim: Simulation,
        readonly stack: Stack,
        private readonly topic: Topic,
        /** Nodes that exist outside the program. */
        readonly unmanaged: Set<string>,
    ) {}

    /** Adds the node to the program, or changes its inputs. */
    declare(name: string, inputs: RawObject = {}): SimHost {
        this.unmanaged.delete(name);
        this.program.set(name, { ...this.program.get(name), ...inputs });
        return this.sim.getHost(name);
    }

    async adopt(name: string, inputs: RawObject = {}): Promise<SimHost> {
        const host = this.declare(name, inputs);
        await this.up();
        return host;
    }

    async wait(): Promise<void> {
        await sleep(SETTLE_SECONDS * 1000);
    }

    async refresh(): Promise<void> {
        await this.wait();
        assert.deepEqual(errorsOf(await this.stack.refresh()), []);
    }

    async up(): Promise<void> {
        assert.deepEqual(errorsOf(await this.attempt()), []);
    }

    /** `pulumi refresh`, then a `pulumi up` that must be refused with the topic under test. */
    async expectRefusal(): Promise<void> {
        await this.refresh();
        // A refusal in the preview rejects the whole run.
        [this.error = "the run succeeded"] = await this.attempt().then(errorsOf, (error: unknown) => [
            messageOf(error),
        ]);
        assert.ok(this.error.endsWith(`#${this.topic}`), `expected ${this.topic}, got: ${this.error}`);
        if (/systemctl start k0scontroller|start (k0s on|it manually)/.test(this.error))
            assert.match(this.error, /only if it still has its etcd database/);
    }

    /** The text of the last error that matches, or the first group of the match. */
    quote(pattern: RegExp): string {
        const match = pattern.exec(this.error);
        assert.ok(match, `the error does not advise ${String(pattern)}: ${this.error}`);
        return match[1] ?? match[0];
    }

    /** Copies an input such as `lock: { adoptStale: true }` from the error into the program. */
    setAdvisedInput(name: string, pattern: RegExp): void {
        this.declare(name, parse(`{ ${this.quote(pattern)} }`) as RawObject);
    }

    /** Copies commands from the error into a shell on the machine. */
    runAdvised(name: string, ...patterns: readonly RegExp[]): void {
        for (const command of patterns.flatMap((pattern) => this.quote(pattern).split(" && "))) {
            this.sim.world.runAtomically(() => runCommand(command, this.sim, this.sim.getHost(name)));
        }
    }

    /** Runs the repair commands of the runbook section whose comments match `choice`. */
    followRunbook(name: string, choice: RegExp): void {
        this.hasFollowedRunbook = true;
        new RunbookFollower(this.sim).repair(
            { topic: this.topic, host: this.sim.getHost(name), isRemoved: false },
            choice,
        );
    }

    /** One `up` reaches the program, and a refresh then finds nothing to do. */
    async expectConvergence(): Promise<void> {
        assert.notEqual(this.error, "", "the case never provoked a refusal");
        // The runbook asks for `--refresh`.
        await (this.hasFollowedRunbook ? this.refresh() : this.wait());
        await this.up();
        await this.refresh();
        assert.deepEqual(await this.attempt(), []);
        assert.deepEqual(differences(this.sim, this.nodes()), []);
    }

    private nodes(): string[] {
        return [...this.unmanaged, ...this.program.keys()];
    }

    private attempt(): Promise<readonly Outcome[]> {
        const { sim } = this;
        const connection = sim.connectionArgs("c1");
        const controllers = this.nodes()
            .filter((name) => name.startsWith("c"))
            .map((name) => sim.getHost(name).address);
        const inputsOf = (name: string, own: RawObject): RawObject => ({
            host: sim.getHost(name).address,
            connection,
            owner: `organization/project/stack/${name}`,
            ...(name.startsWith("w") && { role: "worker" }),
            ...own,
            cluster: { controllers, connection, ...objectOrEmpty(own["cluster"]) },
        });
        return this.stack.up(new Map([...this.program].map(([name, own]) => [name, inputsOf(name, own)])));
    }
}

function errorsOf(outcomes: readonly Outcome[]): string[] {
    return outcomes.flatMap(({ error }) => error?.message ?? []);
}

/** Provokes a refusal and follows its advice. The runner then checks that one `up` reaches the program. */
export interface AdviceCase {
    readonly topic: Topic;
    readonly title: string;
    /** Nodes that run at the start, besides `c1`. */
    readonly running?: readonly string[];
    /** k0s.yaml of `c1`. */
    readonly config?: K0sConfig;
    /** The k0s on all machines. */
    readonly version?: string;
    readonly play: (operator: Operator, sim: Simulation) => Promise<void>;
}
