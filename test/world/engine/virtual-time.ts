/** Replaces the clock and the timers of this process with virtual time. */
import { webcrypto } from "node:crypto";
import { subscribe } from "node:diagnostics_channel";
import { readFileSync } from "node:fs";
import type { Socket } from "node:net";
import { performance as realPerformance } from "node:perf_hooks";
import { install } from "@sinonjs/fake-timers";
import { useTransport } from "../sim/servers/in-memory";
import { Link } from "../sim/servers/in-memory/link";
import { skipProviderSerialization } from "./sdk-shortcuts";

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
 *
 * `withRealSsh` (Linux only) uses the real protocols instead, and also waits until every child process is asleep.
 */
export function useVirtualTime({ withRealSsh = false } = {}): void {
    useTransport(withRealSsh ? "wire" : "memory");
    skipProviderSerialization();
    const { nodeTiming } = realPerformance;
    // grpc-js does not set TCP_NODELAY, so a response in two segments would wait 40 ms for a delayed ACK.
    subscribe("net.server.socket", (message) => void (message as { readonly socket: Socket }).socket.setNoDelay(true));
    const pendingCrypto = countPendingCrypto();
    const clock = install({
        // Kubernetes truncates times to seconds, so a run only repeats if it starts at the same fraction of a second.
        now: (Math.floor(Date.now() / 1000) - DAYS_AGO * 24 * 3600) * 1000,
        toFake: ["setTimeout", "clearTimeout", "setInterval", "clearInterval", "Date", "performance"],
    });
    const hasPendingWork = (): boolean =>
        pendingCrypto() > 0 || !process.getActiveResourcesInfo().every((resource) => IDLE_RESOURCE.test(resource));
    let lastEvents = 0;
    let idleTurns = 0;
    const poll = (): void => {
        const events = nodeTiming.uvMetricsInfo.events + Link.deliveries;
        idleTurns = events === lastEvents ? idleTurns + 1 : 0;
        lastEvents = events;
        // The first of the two checks leaves time to read what a child wrote before it fell asleep.
        if (withRealSsh && idleTurns > 0 && idleTurns % (IDLE_TURNS / 2) === 0 && hasBusyChild(process.pid))
            idleTurns = 0;
        if (idleTurns >= IDLE_TURNS && !hasPendingWork()) {
            idleTurns = 0;
            clock.next();
        }
        setImmediate(poll);
    };
    setImmediate(poll);
}

function hasBusyChild(pid: number | string): boolean {
    try {
        const children = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").match(/\d+/g) ?? [];
        return children.some(
            (child) => !readFileSync(`/proc/${child}/stat`, "utf8").includes(") S ") || hasBusyChild(child),
        );
    } catch (error) {
        // A descendant has just exited.
        if (pid !== process.pid) return true;
        throw error;
    }
}

/** Returns a function that counts the pending Web Crypto calls, which Node.js does not list as active resources. */
function countPendingCrypto(): () => number {
    const { subtle } = webcrypto;
    let pending = 0;
    for (const name of ["sign", "verify", "digest", "generateKey", "importKey", "exportKey"] as const) {
        const method = subtle[name].bind(subtle) as (...args: unknown[]) => Promise<unknown>;
        const counted = (...args: unknown[]): Promise<unknown> => {
            pending += 1;
            return method(...args).finally(() => (pending -= 1));
        };
        Object.defineProperty(subtle, name, { value: counted });
    }
    return () => pending;
}
