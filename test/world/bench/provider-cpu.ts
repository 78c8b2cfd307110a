/** Separates the provider's CPU time from the simulation's, when both run in one process. */
import type { Profiler } from "node:inspector";
import { Session } from "node:inspector/promises";

const SAMPLING_MICROSECONDS = 2000;

/** Milliseconds: the process's CPU time, times the provider's share of a sampling profile. */
export async function providerCpu(work: () => Promise<void>): Promise<number> {
    const session = new Session();
    session.connect();
    try {
        await session.post("Profiler.enable");
        await session.post("Profiler.setSamplingInterval", { interval: SAMPLING_MICROSECONDS });
        await session.post("Profiler.start");
        const before = process.cpuUsage();
        await work();
        const { user, system } = process.cpuUsage(before);
        const { profile } = await session.post("Profiler.stop");
        return ((user + system) / 1000) * providerShare(profile);
    } finally {
        session.disconnect();
    }
}

/** A sample belongs to its innermost frame of this package. The garbage collector has none, so its time is left out. */
function providerShare({ nodes, samples = [] }: Profiler.Profile): number {
    const owned = new Set<number>();
    // Callers precede their callees.
    for (const { id, callFrame, children = [] } of nodes) {
        if (callFrame.url.includes("/dist/provider/")) owned.add(id);
        if (callFrame.url.includes("/dist/test/")) owned.delete(id);
        if (owned.has(id)) for (const child of children) owned.add(child);
    }
    return samples.filter((id) => owned.has(id)).length / samples.length;
}
