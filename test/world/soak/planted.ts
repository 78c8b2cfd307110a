/** `--planted` tests the invariant checker: it plants one bug at a time in the provider, and runs trials until one detects it. */
import { type Mode, runConcurrently } from "./driver";
import { daysMode } from "./modes/days";
import { faultsMode } from "./modes/faults";
import { historiesMode } from "./modes/manifest-histories";
import { manifestsMode } from "./modes/manifests";
import { plantedMistakesMode } from "./modes/mistakes";
import { operatorMode } from "./modes/operator";
import { undeclaredMode } from "./modes/undeclared";
import { type Focus, PLANTED_FAULTS, type PlantedFault } from "./planted-faults";

interface PlantedOptions {
    /** A bug counts as missed after this many operations. */
    readonly operations: number;
    readonly seed: number | undefined;
    /** The number of trials that run concurrently. */
    readonly lanes: number;
    /** A regular expression that selects the bugs by title. */
    readonly only: string | undefined;
}

const FOCUSED_MODES = {
    manifests: manifestsMode,
    histories: historiesMode,
    undeclared: undeclaredMode,
    operator: operatorMode,
} as const;

function modeFor({ edits, days, mode }: Focus): Mode {
    if (mode !== undefined) return FOCUSED_MODES[mode];
    if (days !== undefined) return (options) => daysMode({ ...options, only: days });
    return edits === undefined ? faultsMode : plantedMistakesMode;
}

/** Returns whether every selected bug was detected. */
export async function runPlanted(options: PlantedOptions, print: (text: string) => void): Promise<boolean> {
    const { only } = options;
    const selected = PLANTED_FAULTS.filter(({ title, caughtBy }) =>
        only === undefined ? caughtBy === undefined : new RegExp(only).test(title),
    );
    let subnet = 0;
    let detected = 0;
    const search = async (planted: PlantedFault): Promise<string> => {
        const mode = modeFor(planted.focus);
        const totals = { operations: 0 };
        // The seeds do not depend on the other bugs, so that `--only` repeats the same trials.
        for (let seed = options.seed ?? planted.seed ?? 1; totals.operations < options.operations; seed += 1) {
            const report = await mode({ seed, subnet: subnet++, totals, planted });
            const [violation] = report.violations;
            if (violation === undefined) continue;
            detected += 1;
            const summary = violation.replaceAll("\n", " | ").slice(0, 300);
            return `found  ${planted.title} (seed ${seed}, ${totals.operations} operations): ${summary}`;
        }
        return `MISSED ${planted.title} (${totals.operations} operations)`;
    };
    const queue = [...selected];
    await runConcurrently(options.lanes, async () => {
        for (let next = queue.shift(); next !== undefined; next = queue.shift()) print(await search(next));
    });
    const untried = PLANTED_FAULTS.length - selected.length;
    print(`${detected} of ${selected.length} planted faults were found; ${untried} were not tried`);
    return detected === selected.length;
}
