/** Shortens a failing trial by skipping the random steps that its violation does not need. */
import type { Report } from "./driver";

/** Tries to skip half of the steps at a time first, and single steps last. Returns the shortest failing trial. */
export async function minimize(report: Report, rerun: (skipped: ReadonlySet<number>) => Promise<Report>) {
    let best = { report, skipped: new Set<number>() };
    for (let blockSize = Math.ceil(report.steps / 2); blockSize >= 1; blockSize = Math.floor(blockSize / 2)) {
        for (let first = 1; first <= best.report.steps; first += blockSize) {
            const block = Array.from({ length: blockSize }, (_, offset) => first + offset);
            const skipped = new Set([...best.skipped, ...block]);
            if (skipped.size === best.skipped.size) continue;
            const shorter = await rerun(skipped);
            if (shorter.violations.length > 0) best = { report: shorter, skipped };
        }
    }
    return best;
}
