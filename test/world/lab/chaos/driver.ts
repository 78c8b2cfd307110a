/** Runs the random steps of plan.ts on one stack and a cluster of lab machines. */
import { setTimeout as sleep } from "node:timers/promises";
import type { PulumiFn } from "@pulumi/pulumi/automation";
import { MkeControllerNode, MkeWorkerNode } from "pulumi-mke";
import { allEnded } from "../../../scenes/e2e/ends";
import { killProcess } from "../../support/engine-processes";
import { eventually } from "../checks";
import type { Lab } from "../lab";
import { bootMachine, CONTROLLER_FLAGS, destroyMachine, type Machine, WORKER_FLAGS } from "../machines";
import type { Clock } from "./clock";
import { Checker } from "./checker";
import { INITIAL_PROGRAM, CONTROLLERS, type Program, type Step, type Fault, WORKERS } from "./plan";
import { FaultInjector } from "./faults";

/**
 * A Pulumi command that takes longer is killed, and counts as a violation. The limit allows for machines that share two
 * cores.
 */
const COMMAND_LIMIT_MS = 20 * 60_000;
/** `recover` runs `pulumi up` at most this many times, with a pause in between. */
const MAX_RUNS = 6;
const PAUSE_SECONDS = 30;
/** A repaired machine rejoins etcd within this time. */
const REJOIN_SECONDS = 60;
/** Matches the line that the provider logs when it completes a stage, which is one step of an operation. */
const STAGE = / … .+ after [\d.]+ s/g;

export class ChaosDriver {
    private readonly checker: Checker;
    private readonly faults: FaultInjector;
    private program = INITIAL_PROGRAM;
    /**
     * The nodes that a killed run may have joined without recording them in Pulumi's state. The next run declares them
     * even if the plan has dropped them, because Pulumi can delete only what is in its state.
     */
    private unknown: Program = new Map();

    constructor(
        private readonly lab: Lab,
        private readonly machines: readonly Machine[],
        /** The errors that the engine has reported for nodes, oldest first. */
        private readonly errors: readonly string[],
        clock: Clock,
    ) {
        this.checker = new Checker(machines);
        this.faults = new FaultInjector({ engine: lab.engine, clock });
    }

    get violations(): readonly string[] {
        return this.checker.violations;
    }

    /** Performs one step, and returns a one-line summary. */
    async perform({ operation, node, program, fault }: Step): Promise<string> {
        this.program = program;
        const isRebuilt = operation === "rebuild" && (await this.rebuild(this.machine(node)));
        const summary = await this.command(operation === "refresh" ? "refresh" : "up", isRebuilt, fault);
        if (fault?.lasts !== undefined) await this.repairFaults();
        return operation === "rebuild" && !isRebuilt ? `${summary} (its machine was needed)` : summary;
    }

    /** Repairs all faults, and requires that repeating `up` makes the cluster match the program. */
    async recover(): Promise<string> {
        await this.repairFaults();
        let summary = "";
        for (let count = 1; count <= MAX_RUNS; count += 1) {
            const wasKnown = this.unknown.size === 0;
            summary = await this.command("up", true);
            if (summary.startsWith("done") && wasKnown) return `${summary}, ${count} × up`;
            await sleep(PAUSE_SECONDS * 1000);
        }
        this.checker.violations.push(`the program is never reached: ${summary}`);
        return summary;
    }

    private async command(command: "up" | "refresh", refresh: boolean, fault?: Fault): Promise<string> {
        const { engine } = this.lab;
        const began = performance.now();
        const wasUndisturbed = this.faults.lasting.length === 0;
        const program = new Map([...this.unknown, ...this.program]);
        const before = await this.namesInState();
        const knownErrors = this.errors.length;
        const injection = this.schedule(fault);
        const end = await this.untilEnd(() =>
            command === "refresh" ? engine.refresh() : engine.up(this.programOf(program), { refresh }),
        );
        const wasInjected = await injection.isOver();
        const wasKilled = end !== "done" && wasInjected && / (is|are) killed$/.test(fault?.what ?? "");
        if (wasKilled || end === "endless") {
            await allEnded(engine);
            await engine.cancel();
        }
        const after = await this.namesInState();
        this.unknown = new Map([...program].filter(([name]) => wasKilled && !after.includes(name)));
        const errors = wasKilled ? [] : this.errors.slice(knownErrors);
        await this.checker.check({
            isSuccessfulUp: command === "up" && end === "done",
            errors,
            isUndisturbed: wasUndisturbed && !wasInjected,
            faulty: this.faults.lasting,
            controllers: this.among(CONTROLLERS.filter((name) => program.has(name))),
            workers: this.among(WORKERS.filter((name) => program.has(name))),
            gone: this.among(before.filter((name) => !after.includes(name) && !this.unknown.has(name))),
        });
        const seconds = ((performance.now() - began) / 1000).toFixed(0);
        return [wasKilled ? "killed" : end, `after ${seconds} s`, ...errors.map(firstLine)].join(", ");
    }

    private async untilEnd(run: () => Promise<unknown>): Promise<"done" | "failed" | "endless"> {
        const began = performance.now();
        const limit = setTimeout(() => {
            this.checker.violations.push("a command did not finish");
            this.lab.engine.processes().forEach(killProcess);
        }, COMMAND_LIMIT_MS);
        try {
            await run();
            return "done";
        } catch {
            return performance.now() - began > COMMAND_LIMIT_MS ? "endless" : "failed";
        } finally {
            clearTimeout(limit);
        }
    }

    /** Injects the fault at its planned time. Call `isOver` when the command exits; it returns whether the fault occurred. */
    private schedule(fault: Fault | undefined): { readonly isOver: () => Promise<boolean> } {
        const { output } = this.lab.engine;
        const from = output.length;
        let isOver = false;
        const waitFor = async (seconds: number): Promise<void> => {
            const end = performance.now() + seconds * 1000;
            while (!isOver && performance.now() < end) await sleep(200);
        };
        const inject = async (planned: Fault): Promise<boolean> => {
            const stagesLogged = (): number => output.slice(from).join("").match(STAGE)?.length ?? 0;
            while (!isOver && stagesLogged() < planned.stages) await sleep(200);
            await waitFor(planned.seconds);
            if (isOver || !(await this.faults.inject(planned, this.machine(planned.machine)))) return false;
            if (planned.lasts !== undefined) {
                await waitFor(planned.lasts);
                await this.faults.end();
            }
            return true;
        };
        const result = fault === undefined ? Promise.resolve(false) : inject(fault);
        return {
            isOver: () => {
                isOver = true;
                return result;
            },
        };
    }

    /** Replaces the machine with a blank machine at the same address, if etcd can spare the old disk. */
    private async rebuild(machine: Machine): Promise<boolean> {
        if (this.faults.lasting.includes(machine.name) || !(await this.checker.canLose(machine))) return false;
        await destroyMachine(machine);
        await bootMachine(machine);
        return true;
    }

    /** Repairs the faults, and waits for the etcd members that still have their data. */
    private async repairFaults(): Promise<void> {
        await this.faults.end();
        await eventually(REJOIN_SECONDS, () => this.checker.assertAllServe()).catch(() => undefined);
    }

    private async namesInState(): Promise<readonly string[]> {
        return [
            ...(await this.lab.engine.names("mke:ControllerNode")),
            ...(await this.lab.engine.names("mke:WorkerNode")),
        ];
    }

    private programOf(program: Program): PulumiFn {
        const common = this.lab.inputs(this.among(CONTROLLERS).map(({ address }) => address));
        return () => {
            for (const [name, { zone, debug, generation }] of program) {
                const [Node, flags] = CONTROLLERS.includes(name)
                    ? [MkeControllerNode, CONTROLLER_FLAGS]
                    : [MkeWorkerNode, WORKER_FLAGS];
                new Node(name, {
                    ...common,
                    host: this.machine(name).address,
                    installFlags: [...flags, ...(debug ? ["--debug"] : [])],
                    labels: { zone },
                    triggers: [generation],
                });
            }
            return Promise.resolve();
        };
    }

    private among(names: readonly string[]): Machine[] {
        return this.machines.filter(({ name }) => names.includes(name));
    }

    private machine(wanted: string): Machine {
        const machine = this.machines.find(({ name }) => name === wanted);
        if (machine === undefined) throw new Error(`the lab has no machine ${wanted}`);
        return machine;
    }
}

function firstLine(text: string): string {
    return text.split("\n")[0] ?? "";
}
