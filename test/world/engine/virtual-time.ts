import { webcrypto } from "node:crypto";
import { subscribe } from "node:diagnostics_channel";
import type { Socket } from "node:net";
import { performance as realPerformance } from "node:perf_hooks";
import { install } from "@sinonjs/fake-timers";
import { useTransport } from "../sim/servers/in-memory";
import { Link } from "../sim/servers/in-memory/link";

/** What this process has open while it waits for nothing but time. Anything else, such as a thread that reads a file, will answer. */
const WAITING = /^(TCP|Pipe|TTY|Timeout|Tick|Process|Signal|HTTP2)/i;
/** Turns of the event loop in which no socket had anything to say: what one end writes the other can read in the next one. */
const SILENT_TURNS = 10;
/** Days: what is signed in the time of a run must be valid for OpenSSL, which knows only the real one. */
const DAYS_AGO = 30;

/**
 * From now on time passes at once whenever this process has nothing else to do: a wait of minutes takes no time, and a busy machine
 * makes nothing late. Everything that takes part must run in this process, so its connections need no wire either.
 */
export function hurryTime(): void {
    useTransport("memory");
    const { nodeTiming } = realPerformance;
    // grpc-js does not ask for it, and an answer in two parts waits 40 ms for the other end's kernel.
    subscribe("net.server.socket", (message) => void (message as { readonly socket: Socket }).socket.setNoDelay(true));
    const signing = countCalls(webcrypto.subtle, ["sign", "verify", "digest", "generateKey", "importKey", "exportKey"]);
    const clock = install({
        now: Date.now() - DAYS_AGO * 24 * 3600 * 1000,
        toFake: ["setTimeout", "clearTimeout", "setInterval", "clearInterval", "Date", "performance"],
    });
    let heard = 0;
    let silentTurns = 0;
    const look = (): void => {
        const events = nodeTiming.uvMetricsInfo.events + Link.deliveries;
        silentTurns = events === heard ? silentTurns + 1 : 0;
        heard = events;
        if (
            silentTurns >= SILENT_TURNS &&
            signing() === 0 &&
            process.getActiveResourcesInfo().every((one) => WAITING.test(one))
        ) {
            silentTurns = 0;
            clock.next();
        }
        setImmediate(look);
    };
    setImmediate(look);
}

/** How many of these calls have no answer yet. Node lists threads that read files among what a process has open, not those that sign. */
function countCalls<T extends object>(of: T, names: readonly (keyof T)[]): () => number {
    let open = 0;
    for (const name of names) {
        const method = of[name] as (...args: readonly unknown[]) => Promise<unknown>;
        const counted = async (...args: readonly unknown[]): Promise<unknown> => {
            open += 1;
            try {
                return await method.apply(of, [...args]);
            } finally {
                open -= 1;
            }
        };
        Object.defineProperty(of, name, { value: counted });
    }
    return () => open;
}
