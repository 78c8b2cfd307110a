import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { textLog } from "../../provider/basics/log";
import { ConnectionError, LockError, RefusedError } from "../../provider/basics/errors";
import { type RetryRequest, RetryTracker, toRetryOrThrow } from "../../provider/operations/reconcile/retry-policy";
import type { SessionPurpose } from "../../provider/operations/reconcile/session";
import { newProgress } from "../../provider/stages/operation";
import { testRetryScope } from "../world/support/retry-scope";

const lost = new ConnectionError({ stage: "asking", what: "it went away" });
const itself = new RefusedError({ stage: "looking", what: "it is this machine" });

async function rounds(ends: readonly RetryRequest[], purpose: SessionPurpose = "change") {
    const lines: string[] = [];
    const retries = new RetryTracker(purpose, testRetryScope({ log: textLog((text) => void lines.push(text)) }));
    for (const end of ends) await retries.wait(end);
    return { lines, known: retries.ownAddresses };
}

const times = (count: number, retryReason: RetryRequest): RetryRequest[] =>
    Array.from({ length: count }, () => retryReason);

describe("the retries of an operation", () => {
    it("allow a change to lose three helpers and a read one, then throw the last error", async () => {
        const retryReason: RetryRequest = { retryReason: "helper-lost", error: lost };
        const { lines } = await rounds(times(3, retryReason));
        assert.deepEqual(lines, Array(3).fill("looking for a controller again: asking: it went away"));
        await assert.rejects(rounds(times(4, retryReason)), lost);
        await rounds(times(1, retryReason), "read");
        await assert.rejects(rounds(times(2, retryReason), "read"), lost);
    });

    it("are unlimited for helpers that this run removes, which do not count as lost", async () => {
        const removed: RetryRequest = { retryReason: "helper-removed", error: lost };
        const leaving: RetryRequest = { retryReason: "helpers-leaving", error: lost };
        const { lines } = await rounds([
            ...times(9, removed),
            ...times(9, leaving),
            ...times(3, { retryReason: "helper-lost", error: lost }),
        ]);
        assert.equal(lines.length, 12);
    });

    it("skip each address of the node itself once", async () => {
        const own = (ownAddress: string): RetryRequest => ({
            retryReason: "helper-is-target",
            ownAddress,
            error: itself,
        });
        const { known, lines } = await rounds([own("a"), own("b")]);
        assert.deepEqual(known, ["a", "b"]);
        assert.deepEqual(lines, []);
        await assert.rejects(rounds([own("a"), own("a")]), itself);
    });

    it("start a lone controller only once", async () => {
        let starts = 0;
        const alone: RetryRequest = {
            retryReason: "started-alone",
            error: itself,
            beforeRetry: async () => void (starts += 1),
        };
        await assert.rejects(rounds(times(2, alone)), itself);
        assert.equal(starts, 1);
    });

    it("wait before the next round, log the reason, and fail if the wait fails", async () => {
        const order: string[] = [];
        const beforeRetry = async (): Promise<ConnectionError> => {
            order.push("waited");
            return lost;
        };
        const { lines } = await rounds([{ retryReason: "helper-removed", beforeRetry }]);
        assert.deepEqual([order, lines], [["waited"], ["looking for a controller again: asking: it went away"]]);
        const failing = (): Promise<undefined> => Promise.reject(itself);
        await assert.rejects(rounds([{ retryReason: "others-first", beforeRetry: failing }]), itself);
    });

    it("log that a refusal caused by this run is planned again", async () => {
        const { lines } = await rounds(times(2, { retryReason: "others-changed", error: itself }));
        assert.deepEqual(lines, Array(2).fill("planning again, because this run has changed the cluster's workers"));
    });

    it("follow a lost connection before the first change, and afterwards only if the change is resumable", () => {
        const begun = { ...newProgress(), hasStartedChanges: true };
        assert.equal(toRetryOrThrow(lost, { progress: newProgress() }, false).retryReason, "helper-lost");
        assert.equal(toRetryOrThrow(lost, { progress: newProgress() }, true).retryReason, "helper-removed");
        assert.equal(
            toRetryOrThrow(lost, { progress: { ...begun, isResumable: true } }, false).retryReason,
            "helper-lost",
        );
        assert.throws(() => toRetryOrThrow(lost, { progress: begun }, false), lost);
        assert.equal(toRetryOrThrow(lost, { progress: begun, isRemoving: true }, false).retryReason, "outage");
    });

    it("never follow a refusal or a lock error", () => {
        for (const error of [itself, new LockError({ stage: "locking", what: "it is held" })])
            assert.throws(() => toRetryOrThrow(error, { progress: newProgress(), isRemoving: true }, false), error);
    });
});
