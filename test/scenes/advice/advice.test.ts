import assert from "node:assert/strict";
import { type ChildProcess, fork } from "node:child_process";
import { join } from "node:path";
import { after, describe, it } from "mocha";
import { TOPICS } from "../../../provider/model/topics";
import { CASES } from "./cases";

describe("the advice of a refusal", () => {
    let runner: ChildProcess | undefined;
    after(() => runner?.kill());

    function failureOf(index: number): Promise<string> {
        if (runner?.connected !== true)
            runner = fork(join(__dirname, "runner.js"), { stdio: ["ignore", "ignore", "inherit", "ipc"] });
        const child = runner.removeAllListeners("exit").removeAllListeners("message");
        return new Promise((resolve) => {
            child
                .once("message", resolve)
                .once("exit", () => resolve("the runner exited"))
                .send(index);
        });
    }

    it("is tested for every topic", () => {
        const untested = TOPICS.filter((topic) => !CASES.some((one) => one.topic === topic));
        assert.deepEqual(untested, [], "add a case under test/scenes/advice");
    });

    for (const [index, { topic, title }] of CASES.entries()) {
        it(`reaches the program after ${topic}: ${title} @long`, async () => {
            const failure = await failureOf(index);
            if (failure !== "") throw new Error(failure);
        });
    }
});
