/** Virtual time for unit tests, whose fakes need no I/O. Scenes have ../engine/virtual-time.ts. */
import { type Clock, install } from "@sinonjs/fake-timers";
import { afterEach, beforeEach } from "mocha";

/** Work that completes without a timer. Sockets and child processes are not waited for. */
const PENDING_WORK = /^(Immediate|FSReq|CloseReq)/;
/** Code that is still busy after this many turns of the event loop is polling, and waits for a timer too. */
const MAX_BUSY_TURNS = 1000;

let clock: Clock | undefined;

/**
 * Call this in a `describe`. In its tests, the clock stands still while code runs, and then jumps to the next timer. So
 * a short deadline passes at once if the code waits for it, and never because the machine is busy.
 */
export function useFakeClock(): void {
    beforeEach(() => {
        clock = install({
            now: Date.now(),
            toFake: ["setTimeout", "clearTimeout", "setInterval", "clearInterval", "Date", "performance"],
            shouldClearNativeTimers: true,
        });
        setImmediate(advance, clock);
    });
    afterEach(() => {
        clock?.uninstall();
        clock = undefined;
    });
}

export function hasFakeClock(): boolean {
    return clock !== undefined;
}

function advance(own: Clock, busyTurns = 0): void {
    if (own !== clock) return;
    const isBusy =
        busyTurns < MAX_BUSY_TURNS && process.getActiveResourcesInfo().some((name) => PENDING_WORK.test(name));
    if (!isBusy) own.next();
    setImmediate(advance, own, isBusy ? busyTurns + 1 : 0);
}
