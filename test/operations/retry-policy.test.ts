import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { ConnectionError, RefusedError } from "../../provider/basics/errors";
import { refuse } from "../../provider/decide/plans/refusal";
import { type Again, type End, untilDone } from "../../provider/operations/retry-policy";
import type { Purpose } from "../../provider/operations/session";

const lost = new ConnectionError({ stage: "asking", what: "it went away" });
const itself = new RefusedError({ stage: "looking", what: "it is this machine" });

/** Runs rounds that end like these, one after the other, and then well. */
async function rounds(ends: readonly Again[], purpose: Purpose = "change") {
    const left: End<string>[] = [...ends];
    const lines: string[] = [];
    const known: (readonly string[])[] = [];
    const asker = { host: "10.0.0.1", log: { line: (text: string) => void lines.push(text) } };
    const done = await untilDone(asker, purpose, async (found) => {
        known.push([...found]);
        return left.shift() ?? { done: "well" };
    });
    return { done, lines, known };
}

const times = (count: number, again: Again): Again[] => Array.from({ length: count }, () => again);

describe("the patience of an operation", () => {
    it("is for three more controllers before a change, for one more where it only looks, and then its failure is told", async () => {
        const again: Again = { again: "helper-lost", error: lost };
        const { done, lines } = await rounds(times(3, again));
        assert.equal(done, "well");
        assert.deepEqual(lines, Array(3).fill("looking for a controller again: asking: it went away"));
        await assert.rejects(rounds(times(4, again)), lost);
        await rounds(times(1, again), "read");
        await assert.rejects(rounds(times(2, again), "read"), lost);
    });

    it("has no end for controllers that this run takes away, and none of them counts as lost", async () => {
        const removed: Again = { again: "helper-removed", error: lost };
        const leaving: Again = { again: "helpers-leaving", error: lost };
        const { lines } = await rounds([
            ...times(9, removed),
            ...times(9, leaving),
            ...times(3, { again: "helper-lost", error: lost }),
        ]);
        assert.equal(lines.length, 12);
    });

    it("ends with a helper that is the node itself, once it has been found so", async () => {
        const own = (of: string): Again => ({ again: "helper-is-target", of, error: itself });
        const { known, lines } = await rounds([own("a"), own("b")]);
        assert.deepEqual(known, [[], ["a"], ["a", "b"]]);
        assert.deepEqual(lines, []);
        await assert.rejects(rounds([own("a"), own("a")]), itself);
    });

    it("starts the only controller there is once", async () => {
        let starts = 0;
        const alone: Again = {
            again: "started-alone",
            error: itself,
            first: async () => void (starts += 1),
        };
        await assert.rejects(rounds(times(2, alone)), itself);
        assert.equal(starts, 1);
    });

    it("waits before the next round, tells what came of it, and fails with what the wait fails with", async () => {
        const order: string[] = [];
        const first = async (): Promise<ConnectionError> => {
            order.push("waited");
            return lost;
        };
        const { lines } = await rounds([{ again: "helper-removed", first }]);
        assert.deepEqual([order, lines], [["waited"], ["looking for a controller again: asking: it went away"]]);
        const failing = (): Promise<undefined> => Promise.reject(itself);
        await assert.rejects(rounds([{ again: "others-first", first: failing }]), itself);
    });

    it("says of a refusal for what this run changed meanwhile that it was decided again", async () => {
        const { lines } = await rounds(times(2, { again: "others-changed", error: itself }));
        assert.deepEqual(lines, Array(2).fill("planning again, because this run has changed the cluster's workers"));
    });

    it("is none for a refusal", async () => {
        const asker = { host: "10.0.0.1", log: { line: () => assert.fail("nothing is told") } };
        const refused = { refused: refuse("two members", []) };
        await assert.rejects(
            untilDone(asker, "change", async () => refused),
            /^RefusedError: planning the operation on 10\.0\.0\.1: two members\nNothing was changed on this node\.$/,
        );
    });
});
