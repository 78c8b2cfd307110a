/** Counts the API requests and bytes of a removal. `npm run bench -- removal` has more cases, in larger clusters. */
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { formatFigures } from "../../world/bench/figures";
import { benchRemovals } from "../../world/bench/removal";
import type { RemovalName } from "../../world/bench/removal-cases";

const CASES: readonly RemovalName[] = [
    "the pods of five operators",
    "a budget with a wide expression",
    "a volume that moves in a full cluster",
];

describe("a removal in a cluster that is ten times larger", function () {
    this.timeout("5m");
    for (const name of CASES)
        it(`needs at most twice the requests and bytes for ${name}`, async () => {
            const figures = await benchRemovals(40, [name]);
            assert.deepEqual(
                figures.map(({ isMet }) => isMet),
                [true, true],
                formatFigures(figures),
            );
        });
});
