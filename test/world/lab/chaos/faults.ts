/** Injects faults into lab machines and Pulumi's processes, and repairs them. */
import type { Engine } from "../../support/engine";
import { type EngineProcess, killProcess } from "../../support/engine-processes";
import { bootMachine, type Machine, partition, powerOff, reconnect, runOn } from "../machines";
import type { Clock } from "./clock";
import type { Fault } from "./plan";

/** What a fault can affect besides a machine. */
export interface FaultTargets {
    readonly engine: Engine;
    readonly clock: Clock;
}

type Repair = () => Promise<void>;
/** Returns the repair, or undefined if the fault ends by itself. */
type Injection = (machine: Machine, targets: FaultTargets) => Promise<Repair | undefined>;

const INJECTIONS: Readonly<Record<Fault["kind"], Injection>> = {
    "the CLI is killed": kill(({ kind }) => kind === "cli"),
    "CLI and provider are killed": kill(() => true),
    "the clock is an hour ahead": setClock(3600),
    "the clock is an hour behind": setClock(-3600),
    "loses its power": async (machine) => {
        await powerOff(machine);
        return () => bootMachine(machine);
    },
    "has its k0s killed": async (machine) => {
        await runOn(machine, "systemctl kill -s KILL 'k0s*.service'; true");
        return undefined;
    },
    "loses its network": dropPackets(),
    "loses its SSH": dropPackets(22),
    "loses etcd's port": dropPackets(2380),
};

export class FaultInjector {
    private readonly repairs = new Map<string, Repair>();

    constructor(private readonly targets: FaultTargets) {}

    /** The targets of the active faults: names of machines, or "the clock". */
    get activeTargets(): readonly string[] {
        return [...this.repairs.keys()];
    }

    /** Returns false if the target already has a fault. */
    async inject({ kind }: Fault, machine: Machine): Promise<boolean> {
        const target = kind.startsWith("the clock") ? "the clock" : machine.name;
        if (this.repairs.has(target)) return false;
        const repair = await INJECTIONS[kind](machine, this.targets);
        if (repair !== undefined) this.repairs.set(target, repair);
        return true;
    }

    async repairAll(): Promise<void> {
        for (const [target, repair] of this.repairs) {
            await repair();
            this.repairs.delete(target);
        }
    }
}

function kill(matches: (process: EngineProcess) => boolean): Injection {
    return async (_machine, { engine }) => {
        engine.processes().filter(matches).forEach(killProcess);
        return undefined;
    };
}

function setClock(offset: number): Injection {
    return async (_machine, { clock }) => {
        await clock.set(offset);
        return () => clock.set(0);
    };
}

function dropPackets(port?: number): Injection {
    return async (machine) => {
        await partition(machine, port);
        return () => reconnect(machine);
    };
}
