/** Varies the order of the engine's calls, within what the real engine can do. */
import { setTimeout as sleep } from "node:timers/promises";
import { Random } from "../sim/model/random";

/** A program serialises each resource's provider before it registers the resource, which can take this long. */
const MAX_ARRIVAL_SECONDS = 2;
const MAX_ARRIVAL_TICKS = 200;

export class CallOrder {
    private readonly random: Random;
    /** The registrations arrive far enough apart for a step to reach its host before the next `check`. */
    private readonly isSpread: boolean;

    /** Odd seeds spread the registrations over time, and even seeds only reorder them. */
    constructor(seed: number) {
        this.random = new Random(seed);
        this.isSpread = seed % 2 === 1;
    }

    /** Resolves when the registration of a resource whose dependencies exist reaches the engine. */
    async arrival(): Promise<void> {
        if (this.isSpread) return sleep(this.random.within([0, MAX_ARRIVAL_SECONDS * 1000]));
        for (let ticks = this.random.within([0, MAX_ARRIVAL_TICKS]); ticks > 0; ticks -= 1) await Promise.resolve();
    }

    /** Orders steps that the engine starts at the same time. */
    shuffled<T>(steps: readonly T[]): T[] {
        return steps
            .map((step) => ({ step, rank: this.random.next() }))
            .sort((left, right) => left.rank - right.rank)
            .map(({ step }) => step);
    }
}
