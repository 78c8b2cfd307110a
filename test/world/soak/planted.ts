import { EDITS_WITH_INCIDENTS } from "./incident-catalogue";
import { Life, type LifeReport, type Lot } from "./life";
import { operatorLife } from "./operator/life";
import { PLANTED, type Planted } from "./planted-faults";
import { SLIPS } from "./slip-catalogue";
import { SlipLife } from "./slips";

/** How one planted fault fared. */
interface Trial {
    readonly what: string;
    readonly operations: number;
    /** The first violation; undefined: it was never seen. */
    readonly seen: string | undefined;
}

/**
 * `npm run -s soak -- --planted`: is the judge any good? Breaks the provider in one way at a time, and lets random clusters live with it
 * until something is seen, or for so many operations. `only`: a regular expression for those that are tried. Answers how many were missed.
 */
export async function runPlanted(
    {
        operations,
        seed,
        lanes,
        only,
    }: { operations: number; seed: number | undefined; lanes: number; only?: string | undefined },
    say: (text: string) => void,
): Promise<number> {
    const tried = PLANTED.filter(({ what, caughtBy }) =>
        only === undefined ? caughtBy === undefined : new RegExp(only).test(what),
    );
    const left = [...tried];
    let place = 0;
    let missed = 0;
    const tryOne = async (planted: Planted): Promise<Trial> => {
        const { what } = planted;
        const first = seed ?? planted.seed ?? 1;
        const lives = { planted, operations: 0 };
        const { slips, protection } = planted.in;
        const live = (lot: Lot): Promise<LifeReport> => {
            if (protection !== undefined) return operatorLife({ ...lot, protection }, lives);
            return slips === undefined
                ? Life.live(lot, lives)
                : SlipLife.live(lot, lives, [...SLIPS, ...EDITS_WITH_INCIDENTS]);
        };
        // The seeds do not depend on the other faults, so that `--only` repeats a trial.
        for (let at = 0; lives.operations < operations; at += 1) {
            const { violations } = await live({ seed: first + at, place: place++ });
            if (violations.length > 0)
                return { what, operations: lives.operations, seen: `${violations[0]} (seed ${first + at})` };
        }
        return { what, operations: lives.operations, seen: undefined };
    };
    const lane = async (): Promise<void> => {
        for (let next = left.shift(); next !== undefined; next = left.shift()) {
            const { what, operations: count, seen } = await tryOne(next);
            if (seen === undefined) missed += 1;
            const told = seen?.replaceAll("\n", " | ").slice(0, 300) ?? "";
            say(`${seen === undefined ? "MISSED" : "seen  "} ${String(count).padStart(4)} ${what}: ${told}`);
        }
    };
    await Promise.all(Array.from({ length: lanes }, lane));
    say(
        `${tried.length - missed} of ${tried.length} planted faults were seen; ${PLANTED.length - tried.length} were not tried`,
    );
    return missed;
}
