import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { TrialRandom } from "../random";
import { cellAfterKill, cellOf, variationOf } from "./grid";

const titlesFrom = (seed: number, length: number): string[] =>
    Array.from({ length }, (_, index) => cellOf(seed + index).title);

describe("the soak's grid of ordinary days", () => {
    it("has each cell once in any 200 consecutive seeds", () => {
        assert.equal(new Set(titlesFrom(137, 200)).size, 200);
    });

    it("has eight conditions and all eight changes in eight consecutive seeds", () => {
        assert.equal(new Set(titlesFrom(21, 8).flatMap((title) => title.split(" "))).size, 16);
    });

    it("combines every form with every balancer and every reaction to a kill in later seeds", () => {
        const seeds = Array.from({ length: 400 }, (_, index) => 201 + index);
        const killed = seeds
            .map((seed) => variationOf(seed, new TrialRandom({ seed })))
            .filter(({ afterKill }) => afterKill);
        assert.equal(
            new Set(killed.map(({ form, balancer, afterKill }) => [form, balancer, afterKill].join())).size,
            27,
        );
    });

    it("retries after a kill if the condition forbids the revert", () => {
        const random = new TrialRandom({ seed: 1 });
        const titleAfter = (only: string): string => cellAfterKill(cellOf(0, only), "revert", random).title;
        assert.deepEqual(["^none add", "^pdb-single add"].map(titleAfter), ["none add, reverted", "pdb-single add"]);
    });
});
