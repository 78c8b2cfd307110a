import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { cellOf } from "./grid";

const titlesFrom = (seed: number, length: number): string[] =>
    Array.from({ length }, (_, index) => cellOf(seed + index).title);

describe("the soak's grid of ordinary days", () => {
    it("has each cell once in any 200 consecutive seeds", () => {
        assert.equal(new Set(titlesFrom(137, 200)).size, 200);
    });

    it("has eight conditions and all eight changes in eight consecutive seeds", () => {
        assert.equal(new Set(titlesFrom(21, 8).flatMap((title) => title.split(" "))).size, 16);
    });
});
