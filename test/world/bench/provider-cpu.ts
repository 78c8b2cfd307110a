/** Separates the provider's CPU time from the simulation's, when both run in one process. */
import type { Profiler } from "node:inspector";
import { Session } from "node:inspector/promises";
import { startStopwatch } from "./measure";

const SAMPLING_MICROSECONDS = 2000;

/** Returns the process's CPU time in milliseconds, multiplied by the provider's share of a sampling profile. */
export async function providerCpuMilliseconds(action: () => Promise<void>): Promise<number> {
    const session = new Session();
    session.connect();
    try {
        await session.post("Profiler.enable");
        await session.post("Profiler.setSamplingInterval", { interval: SAMPLING_MICROSECONDS });
        await session.post("Profiler.start");
        const readStopwatch = startStopwatch();
        await action();
        const { cpuSeconds } = readStopwatch();
        const { profile } = await session.post("Profiler.stop");
        return cpuSeconds * 1000 * providerShare(profile);
    } finally {
        session.disconnect();
    }
}

/**
 * Returns the fraction of samples whose innermost frame from this package is provider code rather than test code.
 * Samples without such a frame, such as garbage collection, do not count as the provider's.
 */
function providerShare({ nodes, samples = [] }: Profiler.Profile): number {
    const providerFrames = new Set<number>();
    // The profile lists callers before their callees, so a frame inherits from its caller unless its own file decides.
    for (const { id, callFrame, children = [] } of nodes) {
        if (callFrame.url.includes("/dist/provider/")) providerFrames.add(id);
        if (callFrame.url.includes("/dist/test/")) providerFrames.delete(id);
        if (providerFrames.has(id)) for (const child of children) providerFrames.add(child);
    }
    return samples.filter((id) => providerFrames.has(id)).length / samples.length;
}
