import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import { MATRIX } from "../../provider/decide/tables/matrix";
import { VERDICTS } from "../../provider/decide/tables/verdicts";
import { root } from "../world/support/root";

describe("docs/development/node-matrix.md", () => {
    it("lists every scenario and verdict that inspect reports", () => {
        const page = readFileSync(join(root, "docs/development/node-matrix.md"), "utf8");
        assert.deepEqual(
            [...page.matchAll(/^\| (\d+) +\| (.*?) +\|/gm)].map(([, number, title]) => [number, title]),
            Object.entries(MATRIX).map(([number, { title }]) => [number, title]),
        );
        assert.deepEqual(page.match(/(?<=^\| `)Verdict\w+/gm), VERDICTS);
    });
});
