/** Replaces the clock and the timers of this process with virtual time. */
import { webcrypto } from "node:crypto";
import { subscribe } from "node:diagnostics_channel";
import type { Socket } from "node:net";
import { performance as realPerformance } from "node:perf_hooks";
import { install } from "@sinonjs/fake-timers";
import { useTransport } from "../sim/servers/in-memory";
import { Link } from "../sim/servers/in-memory/link";

/** The resources that stay open while the process only waits for a timer. Any other resource has pending work. */
const IDLE_RESOURCE = /^(TCP|Pipe|TTY|Timeout|Tick|Process|Signal|HTTP2)/i;
/** The process is idle after this many event loop turns without I/O. A write is readable in the next turn. */
const IDLE_TURNS = 10;
/** Virtual time starts in the past, because OpenSSL validates new certificates against the real clock. */
const DAYS_AGO = 30;

/**
 * From now on, the clock jumps to the next timer whenever the process is idle. Long waits take no real time, and a busy
 * machine causes no timeouts. The provider and the simulated servers must all run in this process to share the clock,
 * and their connections are therefore in memory.
 */
export function useVirtualTime(): void {
    useTransport("memory");
    const { nodeTiming } = realPerformance;
    // grpc-js does not set TCP_NODELAY, so a response in two segments would wait 40 ms for a delayed ACK.
    subscribe("net.server.socket", (message) => void (message as { readonly socket: Socket }).socket.setNoDelay(true));
    const pendingCrypto = countCalls(webcrypto.subtle, [
        "sign",
        "verify",
        "digest",
        "generateKey",
        "importKey",
        "exportKey",
    ]);
    const clock = install({
        now: Date.now() - DAYS_AGO * 24 * 3600 * 1000,
        toFake: ["setTimeout", "clearTimeout", "setInterval", "clearInterval", "Date", "performance"],
    });
    let lastEvents = 0;
    let idleTurns = 0;
    const poll = (): void => {
        const events = nodeTiming.uvMetricsInfo.events + Link.deliveries;
        idleTurns = events === lastEvents ? idleTurns + 1 : 0;
        lastEvents = events;
        if (
            idleTurns >= IDLE_TURNS &&
            pendingCrypto() === 0 &&
            process.getActiveResourcesInfo().every((resource) => IDLE_RESOURCE.test(resource))
        ) {
            idleTurns = 0;
            clock.next();
        }
        setImmediate(poll);
    };
    setImmediate(poll);
}

/** Returns a function that counts the pending calls of these methods. Node.js does not list them as active resources. */
function countCalls<T extends object>(target: T, names: readonly (keyof T)[]): () => number {
    let open = 0;
    for (const name of names) {
        const method = target[name] as (...args: readonly unknown[]) => Promise<unknown>;
        const counted = async (...args: readonly unknown[]): Promise<unknown> => {
            open += 1;
            try {
                return await method.apply(target, [...args]);
            } finally {
                open -= 1;
            }
        };
        Object.defineProperty(target, name, { value: counted });
    }
    return () => open;
}
