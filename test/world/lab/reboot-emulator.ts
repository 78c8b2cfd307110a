/** Emulates reboots of lab machines. */
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { type BackgroundTask, repeatInBackground } from "./background";
import { bootMachine, LAB_DIR, type Machine, powerOff } from "./machines";

/** The time that the killed processes get to exit. */
const POWER_OFF_MS = 3000;

/**
 * Boots a machine again after it has shut down. lab.sh runs machines with `systemd-nspawn --keep-unit`, which exits on
 * a reboot instead of restarting the machine.
 */
export class RebootEmulator {
    /** Names of the machines that have shut down, in order. */
    readonly rebooted: string[] = [];
    /** Called once, when the next machine shuts down. */
    onNextShutdown: (() => void) | undefined;
    private readonly watchers: readonly BackgroundTask[];

    constructor(machines: readonly Machine[]) {
        this.watchers = machines.map((machine) => repeatInBackground(500, () => this.bootIfDown(machine)));
    }

    async stop(): Promise<void> {
        await Promise.all(this.watchers.map((watcher) => watcher.stop()));
    }

    private async bootIfDown(machine: Machine): Promise<void> {
        if (await isRunning(machine)) return;
        this.rebooted.push(machine.name);
        this.onNextShutdown?.();
        this.onNextShutdown = undefined;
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
    // The process state Z means that the process has exited.
    const isAlive = /\(systemd-nspawn\) [^Z]/.test(status);
    return isAlive && !/Reached target .*System Reboot/.test(await read("console.log"));
}
