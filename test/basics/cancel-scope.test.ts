import assert from "node:assert/strict";
import { beginChange, inCancelScope, markNodeChanged } from "../../provider/basics/cancel-scope";
import { Deadline, waitFor, type WaitOptions } from "../../provider/basics/deadline";
import { bestEffort } from "../../provider/basics/best-effort";

function afterCtrlC<T>(run: () => Promise<T>, isUnderway = false): Promise<T> {
    return inCancelScope({ host: "c1", isCancelled: () => true, isUnderway: () => isUnderway }, run);
}

function twoPolls(options: Partial<WaitOptions<string>> = {}): Promise<string> {
    let polls = 0;
    return waitFor({
        ...{ stage: "waiting", deadline: Deadline.afterSeconds(60), interval: 1, ...options },
        poll: () => Promise.resolve(++polls < 2 ? { pendingReason: "not yet" } : { done: "finished" }),
    });
}

function changeAndWait(options?: Partial<WaitOptions<string>>): Promise<string> {
    markNodeChanged();
    return twoPolls(options);
}

describe("Ctrl-C within an operation", () => {
    it("aborts the wait of an unchanged node, while a changed node finishes", async () => {
        const changed = afterCtrlC(changeAndWait);
        await assert.rejects(afterCtrlC(twoPolls), { kind: "cancelled" });
        assert.equal(await changed, "finished");
    });

    it("aborts a reversible wait after the first change", async () => {
        await assert.rejects(
            afterCtrlC(() => changeAndWait({ isReversible: true })),
            { kind: "cancelled" },
        );
    });

    it("does not abort an operation that is underway, or a wait that must finish", async () => {
        assert.equal(await afterCtrlC(twoPolls, true), "finished");
        assert.equal(await afterCtrlC(() => twoPolls({ isUninterruptible: true })), "finished");
    });

    it("prevents the first change", async () => {
        await assert.rejects(
            afterCtrlC(() => Promise.resolve("recording").then(beginChange)),
            { kind: "cancelled" },
        );
    });

    it("is not mistaken for missing optional information", async () => {
        await assert.rejects(
            afterCtrlC(() => bestEffort(twoPolls())),
            { kind: "cancelled" },
        );
    });
});
