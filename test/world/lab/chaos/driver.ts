/** Runs the random steps of plan.ts on one stack and a cluster of lab machines. */
import { setTimeout as sleep } from "node:timers/promises";
import type { PulumiFn } from "@pulumi/pulumi/automation";
import { MkeControllerNode, MkeWorkerNode } from "pulumi-mke";
import { firstLine } from "../../../../provider/basics/text";
import { allEnded } from "../../support/engine-processes";
import { eventually } from "../checks";
import type { Lab, RefreshOption } from "../lab";
import { bootMachine, CONTROLLER_FLAGS, destroyMachine, type Machine, WORKER_FLAGS } from "../machines";
import { Checker } from "./checker";
import type { Clock } from "./clock";
import { FaultInjector } from "./faults";
import { CONTROLLERS, type Fault, INITIAL_PROGRAM, type Program, type Step, WORKERS } from "./plan";
import { confirmingNewMachines } from "../../support/new-machines";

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
const STAGE_COMPLETED = / … .+ after [\d.]+ s/g;

export class ChaosDriver {
    private readonly checker: Checker;
    private readonly faults: FaultInjector;
    private program = INITIAL_PROGRAM;
    /**
     * The nodes that a killed run may have joined without recording them in Pulumi's state. The next run declares them
     * even if the plan has dropped them, because Pulumi can delete only what is in its state.
     */
    private unrecorded: Program = new Map();
    /** The machines whose new SSH host keys the state may not have yet. */
    private readonly reinstalled = new Set<Machine>();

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
        const command = operation === "refresh" ? "refresh" : "up";
        const summary = await this.runCommand(command, { refresh: isRebuilt }, fault);
        if (fault?.durationSeconds !== undefined) await this.repairFaults();
        return operation === "rebuild" && !isRebuilt
            ? `${summary} (not rebuilt: its machine has a fault or is needed for quorum)`
            : summary;
    }

    /** Repairs all faults, and requires that repeating `up` makes the cluster match the program. */
    async recover(): Promise<string> {
        await this.repairFaults();
        let summary = "";
        for (let count = 1; count <= MAX_RUNS; count += 1) {
            const wasStateComplete = this.unrecorded.size === 0;
            summary = await this.runCommand("up", { refresh: true });
            if (summary.startsWith("done") && wasStateComplete) return `${summary}, ${count} × up`;
            await sleep(PAUSE_SECONDS * 1000);
        }
        this.checker.violations.push(`the cluster never matches the program: ${summary}`);
        return summary;
    }

    /** Runs a Pulumi command with the fault, checks the invariants, and returns a summary. */
    private async runCommand(command: "up" | "refresh", upOptions: RefreshOption, fault?: Fault): Promise<string> {
        const { engine } = this.lab;
        const start = performance.now();
        const wasUndisturbed = this.faults.activeTargets.length === 0;
        const program = new Map([...this.unrecorded, ...this.program]);
        const before = await this.namesInState();
        const earlierErrorCount = this.errors.length;
        const finishInjection = this.scheduleFault(fault);
        const result = await this.runWithTimeout(() =>
            confirmingNewMachines<unknown>([...this.reinstalled], () =>
                command === "refresh" ? engine.refresh() : engine.up(this.programOf(program), upOptions),
            ),
        );
        if (command === "up" && upOptions.refresh === true && result === "done") this.reinstalled.clear();
        const wasInjected = await finishInjection();
        const wasKilled = result !== "done" && wasInjected && / (is|are) killed$/.test(fault?.kind ?? "");
        if (wasKilled || result === "timed out") {
            await allEnded(engine);
            await engine.cancel();
        }
        const after = await this.namesInState();
        this.unrecorded = new Map([...program].filter(([name]) => wasKilled && !after.includes(name)));
        const errors = wasKilled ? [] : this.errors.slice(earlierErrorCount);
        await this.checker.check({
            isSuccessfulUp: command === "up" && result === "done",
            errors,
            isUndisturbed: wasUndisturbed && !wasInjected,
            faulty: this.faults.activeTargets,
            controllers: this.machinesNamed(CONTROLLERS.filter((name) => program.has(name))),
            workers: this.machinesNamed(WORKERS.filter((name) => program.has(name))),
            removed: this.machinesNamed(before.filter((name) => !after.includes(name) && !this.unrecorded.has(name))),
        });
        const seconds = ((performance.now() - start) / 1000).toFixed(0);
        return [wasKilled ? "killed" : result, `after ${seconds} s`, ...errors.map(firstLine)].join(", ");
    }

    private async runWithTimeout(run: () => Promise<unknown>): Promise<"done" | "failed" | "timed out"> {
        const start = performance.now();
        const limit = setTimeout(() => {
            this.checker.violations.push("a command did not finish");
            this.lab.killRun();
        }, COMMAND_LIMIT_MS);
        try {
            await run();
            return "done";
        } catch {
            return performance.now() - start > COMMAND_LIMIT_MS ? "timed out" : "failed";
        } finally {
            clearTimeout(limit);
        }
    }

    /**
     * Injects the fault at its planned time. Call the returned function when the command exits; it returns whether the
     * fault occurred.
     */
    private scheduleFault(fault: Fault | undefined): () => Promise<boolean> {
        const { output } = this.lab.engine;
        const outputStart = output.length;
        let hasExited = false;
        const waitFor = async (seconds: number): Promise<void> => {
            const end = performance.now() + seconds * 1000;
            while (!hasExited && performance.now() < end) await sleep(200);
        };
        const inject = async (planned: Fault): Promise<boolean> => {
            const stagesLogged = (): number => output.slice(outputStart).join("").match(STAGE_COMPLETED)?.length ?? 0;
            while (!hasExited && stagesLogged() < planned.afterStages) await sleep(200);
            await waitFor(planned.delaySeconds);
            if (hasExited || !(await this.faults.inject(planned, this.machine(planned.machine)))) return false;
            if (planned.durationSeconds !== undefined) {
                await waitFor(planned.durationSeconds);
                await this.faults.repairAll();
            }
            return true;
        };
        const result = fault === undefined ? Promise.resolve(false) : inject(fault);
        return () => {
            hasExited = true;
            return result;
        };
    }

    /** Replaces the machine with a blank machine at the same address, if etcd can spare the old disk. */
    private async rebuild(machine: Machine): Promise<boolean> {
        if (this.faults.activeTargets.includes(machine.name) || !(await this.checker.canErase(machine))) return false;
        await destroyMachine(machine);
        await bootMachine(machine);
        this.reinstalled.add(machine);
        return true;
    }

    /** Repairs the faults, and waits for the etcd members that still have their data. */
    private async repairFaults(): Promise<void> {
        await this.faults.repairAll();
        await eventually(REJOIN_SECONDS, () => this.checker.assertAllMembersRun()).catch(() => undefined);
    }

    private async namesInState(): Promise<readonly string[]> {
        return [
            ...(await this.lab.engine.resourceNames("mke:ControllerNode")),
            ...(await this.lab.engine.resourceNames("mke:WorkerNode")),
        ];
    }

    private programOf(program: Program): PulumiFn {
        const common = this.lab.inputs(this.machinesNamed(CONTROLLERS));
        return async () => {
            for (const [name, { zone, debug, generation }] of program) {
                const isController = CONTROLLERS.includes(name);
                const NodeResource = isController ? MkeControllerNode : MkeWorkerNode;
                const flags = isController ? CONTROLLER_FLAGS : WORKER_FLAGS;
                new NodeResource(name, {
                    ...common,
                    host: this.machine(name).address,
                    installFlags: [...flags, ...(debug ? ["--debug"] : [])],
                    labels: { zone },
                    triggers: [generation],
                });
            }
        };
    }

    private machinesNamed(names: readonly string[]): Machine[] {
        return this.machines.filter(({ name }) => names.includes(name));
    }

    private machine(wanted: string): Machine {
        const machine = this.machines.find(({ name }) => name === wanted);
        if (machine === undefined) throw new Error(`the lab has no machine ${wanted}`);
        return machine;
    }
}
