/** Shortens a failing trial by skipping the random steps that its violation does not need. */
import type { Report } from "./driver";

/** Tries to skip half of the steps at a time first, and single steps last. */
export async function minimize(
    report: Report,
    rerun: (skipped: ReadonlySet<number>) => Promise<Report>,
): Promise<{ readonly report: Report; readonly skipped: ReadonlySet<number> }> {
    let best = { report, skipped: new Set<number>() };
    for (let size = Math.ceil(report.steps / 2); size >= 1; size = Math.floor(size / 2)) {
        for (let first = 1; first <= best.report.steps; first += size) {
            const skipped = new Set([...best.skipped, ...Array.from({ length: size }, (_, at) => first + at)]);
            if (skipped.size === best.skipped.size) continue;
            const shorter = await rerun(skipped);
            if (shorter.violations.length > 0) best = { report: shorter, skipped };
        }
    }
    return best;
}
