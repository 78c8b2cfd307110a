import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { awaitStaggered } from "../../provider/basics/await-staggered";

describe("the waiters of a shared promise", () => {
    it("resume in separate iterations of the event loop", async () => {
        let turns = 0;
        let isOver = false;
        const count = (): void => {
            turns += 1;
            if (!isOver) setImmediate(count);
        };
        setImmediate(count);
        const shared = new Promise<string>((resolve) => setImmediate(resolve, "it is there"));
        const seen = await Promise.all(
            Array.from({ length: 5 }, async () => [await awaitStaggered(shared), turns] as const),
        );
        isOver = true;
        assert.deepEqual([...new Set(seen.map(([answer]) => answer))], ["it is there"]);
        assert.equal(new Set(seen.map(([, turn]) => turn)).size, 5);
    });

    it("receive its rejection", async () => {
        await assert.rejects(awaitStaggered(Promise.reject(new Error("it is not"))), /it is not/);
    });
});
