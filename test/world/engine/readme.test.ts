/** Keeps the example in README.md identical to a scene that the test suite runs. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import { root } from "../support/root";

describe("the README of the simulated engine", () => {
    it("shows the code of example.test.ts, apart from its indentation", () => {
        const read = (path: string): string => readFileSync(join(root, path), "utf8").replace(/^ +/gm, "");
        const [, shown] = /```ts\n(.*?)```/s.exec(read("test/world/engine/README.md")) ?? [];
        assert.equal(shown, read("test/scenes/examples/example.test.ts"));
    });
});
