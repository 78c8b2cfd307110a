import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { Deadline, waitFor } from "../../provider/basics/deadline";
import { type Log, textLog, silentLog } from "../../provider/basics/log";
import { logThrottle, withProgressLog } from "../../provider/basics/progress";

const soon = (): Deadline => Deadline.afterSeconds(60);

/** A log that lets a test wait for its lines. */
function listening(): { readonly log: Log; readonly next: () => Promise<string> } {
    const waiting: ((line: string) => void)[] = [];
    return {
        log: textLog((text) => waiting.splice(0).forEach((hear) => hear(text))),
        next: () => new Promise((resolve) => waiting.push(resolve)),
    };
}

describe("the progress of a long wait", () => {
    it("is logged repeatedly with the last observed state, until the wait ends", async () => {
        const { log, next } = listening();
        let state = "no member at its address yet";
        let isOver = false;
        const wait = withProgressLog(
            log,
            "joining etcd",
            soon(),
            (deadline) =>
                waitFor<string>({
                    stage: "joining etcd",
                    deadline,
                    interval: 1,
                    maxInterval: 1,
                    poll: async () => (isOver ? { done: "voter" } : { pendingReason: state }),
                }),
            20,
        );
        assert.match(await next(), /^joining etcd … \d+ s so far: no member at its address yet$/);
        state = "member f03 is a learner\nand more";
        const told: string[] = [];
        while (told.at(-1)?.includes("learner") !== true) told.push(await next());
        assert.match(told.at(-1) ?? "", /^joining etcd … \d+ s so far: member f03 is a learner$/);
        isOver = true;
        assert.equal(await wait, "voter");
    });

    it("is logged without an observed state, as during a copy", async () => {
        const { log, next } = listening();
        const line = next();
        await withProgressLog(log, "staging k0s", soon(), () => line, 5);
        assert.match(await line, /^staging k0s … \d+ s so far$/);
    });

    it("is not logged for a short wait, or after a failure", async () => {
        const lines: string[] = [];
        const log = textLog((text) => void lines.push(text));
        assert.equal(await withProgressLog(log, "stopping k0s", soon(), () => Promise.resolve("done"), 1), "done");
        await assert.rejects(
            withProgressLog(log, "stopping k0s", soon(), () => Promise.reject(new Error("broken")), 1),
            /broken/,
        );
        // A timer that was left would be heard before this one.
        await withProgressLog(silentLog, "waiting", soon(), () => new Promise((resolve) => setTimeout(resolve, 5)));
        assert.deepEqual(lines, []);
    });

    it("includes the observations of waits with a derived deadline", async () => {
        const { log, next } = listening();
        const line = next();
        await withProgressLog(
            log,
            "leaving etcd",
            soon(),
            async (deadline) => {
                deadline.within(1000).reportStatus("member f03 is still in etcd");
                await line;
            },
            5,
        );
        assert.match(await line, /^leaving etcd … \d+ s so far: member f03 is still in etcd$/);
    });
});

describe("the log lines of a polling loop", () => {
    it("appear immediately, then at growing intervals of up to a minute", () => {
        let now = 0;
        const isTime = logThrottle(() => now);
        const due = Array.from({ length: 300 }, (_, second) => second).filter((second) => {
            now = second * 1000;
            return isTime();
        });
        assert.deepEqual(due, [0, 10, 30, 70, 130, 190, 250]);
    });
});
