/** The seeded random choices of a trial. */
import { Random } from "../sim/model/random";

/** Without this multiplier, consecutive seeds would start with similar numbers. */
const SEED_MULTIPLIER = 0x9e3779b1;

/**
 * Groups the choices into numbered steps, each with its own random stream. Skipping a step therefore leaves the choices of
 * the other steps unchanged, which lets `minimize` shorten a failing trial.
 */
export class TrialRandom {
    /** The number of steps so far. */
    steps = 0;
    private random: Random;

    /** `stream` selects the random stream that is used before the first step. */
    constructor(
        private readonly options: { readonly seed: number; readonly skipped?: ReadonlySet<number> },
        stream = 0,
    ) {
        this.random = this.streamOf(stream);
    }

    /** Starts the next step, and returns whether to perform it. */
    step(probability = 1): boolean {
        this.steps += 1;
        this.random = this.streamOf(this.steps);
        return this.chance(probability) && this.options.skipped?.has(this.steps) !== true;
    }

    next(): number {
        return this.random.next();
    }

    /** Returns a whole number from 0 to `limit - 1`. */
    below(limit: number): number {
        return Math.floor(this.next() * limit);
    }

    chance(probability: number): boolean {
        return this.next() < probability;
    }

    pick<T>(choices: readonly T[]): T {
        return choices[this.below(choices.length)] as T;
    }

    word(length: number): string {
        return this.random.word(length);
    }

    private streamOf(stream: number): Random {
        return new Random(Math.imul(this.options.seed, SEED_MULTIPLIER) ^ Math.imul(stream, SEED_MULTIPLIER >>> 1));
    }
}
