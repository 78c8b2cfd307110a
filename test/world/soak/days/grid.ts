/** Selects the cell of the grid, and its variation, for a seed. */
import assert from "node:assert/strict";
import { isWorkerName } from "../../engine/queries";
import { type Reaction, REACTIONS } from "../invariants/recovery";
import type { TrialRandom } from "../random";
import { drawSetup } from "../setup";
import { type Change, type ChangeName, CHANGES } from "./changes";
import { type Condition, CONDITIONS } from "./conditions";
import type { Variation } from "./day";

export interface Cell {
    readonly title: string;
    readonly condition: Condition;
    readonly change: Change;
    readonly mayPass: boolean;
    readonly mayBeRefused: boolean;
    readonly isRefusedWithoutBalancer: boolean;
}

const ROWS = Object.entries(CONDITIONS);
const COLUMNS = Object.keys(CHANGES) as ChangeName[];
const STANDARD: Variation = {
    controllers: "c1 c2 c3",
    workers: "w1 w2 w3",
    ageSeconds: 600,
    delaySeconds: 0,
    killWithinSteps: 60,
};
const ORDERS = ["1 2 3", "1 3 2", "2 1 3", "2 3 1", "3 1 2", "3 2 1"];

/** The grid is walked diagonally, so that neighbouring seeds differ in both condition and change. */
const CELLS = Array.from({ length: ROWS.length * COLUMNS.length }, (_, index): Cell => {
    const [row, condition] = ROWS[index % ROWS.length] ?? assert.fail();
    const column = COLUMNS[((index % ROWS.length) + Math.floor(index / ROWS.length)) % COLUMNS.length] ?? assert.fail();
    const { refused = [], either = [], refusedWithoutBalancer = [] } = condition;
    return {
        title: `${row} ${column}`,
        condition,
        change: CHANGES[column],
        mayPass: !refused.includes(column),
        mayBeRefused: [...refused, ...either].includes(column),
        isRefusedWithoutBalancer: refusedWithoutBalancer.includes(column),
    };
});

/** Returns what follows a killed run of the cell's change. It is a retry if the condition may forbid anything else. */
export function cellAfterKill(cell: Cell, reaction: Reaction, random: TrialRandom): Cell {
    const { title, condition, change } = cell;
    const mustPass = CELLS.filter(
        (other) => other.condition === condition && !other.mayBeRefused && !other.isRefusedWithoutBalancer,
    );
    const inverse = mustPass.find((other) => change.inverse !== undefined && other.change === CHANGES[change.inverse]);
    if (reaction === "retry" || inverse === undefined) return cell;
    const others = mustPass.filter((other) => other !== cell && other.change.inverse !== undefined);
    if (reaction === "other" && others.length > 0) return random.pick(others);
    const isApplied: Change["isApplied"] = (host) => isWorkerName(host.name) || change.isApplied?.(host) !== true;
    return { ...cell, title: `${title}, reverted`, change: { edit: () => ({}), isApplied } };
}

/** `only` is a regular expression that selects cells by title. */
export function cellOf(seed: number, only = ""): Cell {
    const cells = CELLS.filter(({ title }) => new RegExp(only).test(title));
    return cells[seed % cells.length] ?? assert.fail(`no cell matches ${only}; a title looks like "dead-worker add"`);
}

/** The first pass through the grid has no variation. */
export function variationOf(seed: number, random: TrialRandom): Variation {
    if (seed <= CELLS.length) return { ...STANDARD, ...(seed % 3 === 0 && { afterKill: "retry" }) };
    const shuffled = (letter: string): string => random.pick(ORDERS).replace(/\d/g, `${letter}$&`);
    return {
        ...STANDARD,
        ...(random.step() && { controllers: shuffled("c"), workers: shuffled("w") }),
        // The range of ages covers one cycle of a crash loop.
        ...(random.step() && {
            ageSeconds: STANDARD.ageSeconds + random.below(360),
            delaySeconds: random.below(random.pick([5, 60])),
        }),
        ...(random.step() && drawSetup(random)),
        ...(random.step(0.6) && { afterKill: random.pick(REACTIONS), killWithinSteps: random.pick([20, 60, 160]) }),
    };
}
