/** Emulates reboots of lab machines. */
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { bootMachine, powerOff, LAB_DIR, type Machine } from "./machines";

/** The time that the killed processes get to exit. */
const POWER_OFF_MS = 3000;

/**
 * Boots a machine again after it has shut down. lab.sh runs machines with `systemd-nspawn --keep-unit`, which exits on
 * a reboot instead of restarting the machine.
 */
export class RebootEmulator {
    /** Names of the machines that have shut down, in order. */
    readonly rebooted: string[] = [];
    private isStopped = false;
    private action: (() => void) | undefined;
    private readonly watching: Promise<unknown>;

    constructor(machines: readonly Machine[]) {
        this.watching = Promise.all(machines.map((machine) => this.watch(machine)));
    }

    onNextShutdown(action: () => void): void {
        this.action = action;
    }

    async stop(): Promise<void> {
        this.isStopped = true;
        await this.watching;
    }

    private async watch(machine: Machine): Promise<void> {
        while (!this.isStopped) {
            if (!(await isRunning(machine))) await this.powerCycle(machine);
            await sleep(500);
        }
    }

    private async powerCycle(machine: Machine): Promise<void> {
        this.rebooted.push(machine.name);
        this.action?.();
        this.action = undefined;
        await powerOff(machine);
        await sleep(POWER_OFF_MS);
        await bootMachine(machine);
    }
}

/**
 * A machine counts as down once its units have stopped. systemd would then wait 90 s for containerd's shims, which
 * ignore SIGTERM.
 */
async function isRunning({ name }: Machine): Promise<boolean> {
    const read = (file: string): Promise<string> => readFile(join(LAB_DIR, "hosts", name, file), "utf8");
    const status = await readFile(`/proc/${(await read("pid")).trim()}/stat`, "utf8").catch(() => "");
    return /\(systemd-nspawn\) [^Z]/.test(status) && !/Reached target .*System Reboot/.test(await read("console.log"));
}
