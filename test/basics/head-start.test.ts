import assert from "node:assert/strict";
import { install } from "@sinonjs/fake-timers";
import { describe, it } from "mocha";
import { HeadStart } from "../../provider/basics/head-start";

/** The times at which three actions start, if the first one ends after `duration`. */
async function startTimes(duration: number, error?: Error): Promise<number[]> {
    const clock = install({ toFake: ["setTimeout", "clearTimeout", "performance"] });
    try {
        const headStart = new HeadStart(1000);
        const times: number[] = [];
        const action = async (failure?: Error) => {
            times.push(clock.now);
            await new Promise((resolve) => setTimeout(resolve, duration));
            if (failure) throw failure;
        };
        const results = Promise.allSettled([error, undefined, undefined].map((e) => headStart.run(() => action(e))));
        await clock.runAllAsync();
        const statuses = (await results).map(({ status }) => status);
        assert.deepEqual(statuses, [error ? "rejected" : "fulfilled", "fulfilled", "fulfilled"]);
        return times;
    } finally {
        clock.uninstall();
    }
}

describe("a head start", () => {
    it("runs the first action alone, and then the others together", async () => {
        assert.deepEqual(await startTimes(300), [0, 300, 300]);
    });

    it("starts the others if the first action fails", async () => {
        assert.deepEqual(await startTimes(300, new Error("lost")), [0, 300, 300]);
    });

    it("delays the others only until its limit", async () => {
        assert.deepEqual(await startTimes(60_000), [0, 1000, 1000]);
    });
});
