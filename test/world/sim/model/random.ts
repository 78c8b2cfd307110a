/** A seeded pseudo-random number generator. */

/** A duration in `TIMING` (../timing.ts): a fixed value or a range. */
export type Range = number | readonly [min: number, max: number];

/** The same seed produces the same sequence, and therefore the same cluster. */
export class Random {
    constructor(private state: number) {}

    /** Returns a number in [0, 1), using the mulberry32 algorithm. */
    next(): number {
        this.state = (this.state + 0x6d2b79f5) | 0;
        let mixed = Math.imul(this.state ^ (this.state >>> 15), 1 | this.state);
        mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed;
        return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
    }

    within(range: Range): number {
        if (typeof range === "number") return range;
        const [min, max] = range;
        return min + this.next() * (max - min);
    }

    hex(digits: number): string {
        return Array.from({ length: digits }, () => Math.floor(this.next() * 16).toString(16)).join("");
    }

    /** Returns a string of lower-case letters and digits. */
    word(length: number): string {
        return Array.from({ length }, () => Math.floor(this.next() * 36).toString(36)).join("");
    }

    uuid(): string {
        return [8, 4, 4, 4, 12].map((digits) => this.hex(digits)).join("-");
    }

    /** Returns an etcd member or cluster ID: an unsigned 64-bit number other than 0. */
    id(): bigint {
        return BigInt(`0x${this.hex(16)}`) || 1n;
    }
}
