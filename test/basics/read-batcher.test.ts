import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { ReadBatcher } from "../../provider/basics/read-batcher";

/** Rounds that end when the test wants it. */
function heldRounds(patience?: number) {
    const begun: { readonly asked: readonly string[]; readonly end: (error?: Error) => void }[] = [];
    const find = (asked: readonly string[]): Promise<string> =>
        new Promise((resolve, reject) => {
            const number = begun.length + 1;
            const end = (error?: Error): void => (error === undefined ? resolve(`round ${number}`) : reject(error));
            begun.push({ asked, end });
        });
    return { begun, rounds: new ReadBatcher(find, patience) };
}

const turns = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

describe("batching reads in rounds", () => {
    it("serves concurrent callers with one read", async () => {
        const { begun, rounds } = heldRounds();
        const answers = ["a", "b", "c"].map((question) => rounds.read(question));
        await turns();
        const [round] = begun;
        assert.deepEqual(round?.asked, ["a", "b", "c"]);
        round.end();
        assert.deepEqual(await Promise.all(answers), ["round 1", "round 1", "round 1"]);
        assert.equal(begun.length, 1);
    });

    it("never returns a read that started before the call", async () => {
        const { begun, rounds } = heldRounds();
        const first = rounds.read("a");
        await turns();
        const later = ["b", "c"].map((question) => rounds.read(question));
        await turns();
        assert.equal(begun.length, 1, "one round at a time");
        begun[0]?.end();
        await turns();
        const [, second] = begun;
        assert.deepEqual(second?.asked, ["b", "c"]);
        second.end();
        assert.deepEqual([await first, await Promise.all(later)], ["round 1", ["round 2", "round 2"]]);
    });

    it("reports a failure only to that round's callers, and continues", async () => {
        const { begun, rounds } = heldRounds();
        const failing = rounds.read("a");
        await turns();
        const next = rounds.read("b");
        begun[0]?.end(new Error("no answer"));
        await assert.rejects(failing, /no answer/);
        await turns();
        begun[1]?.end();
        assert.equal(await next, "round 2");
    });

    it("pauses for a round's duration only if that round had several callers", async () => {
        const { begun, rounds } = heldRounds();
        const took = async (questions: readonly string[]): Promise<number> => {
            const answers = questions.map((question) => rounds.read(question));
            const number = begun.length;
            while (begun.length === number) await turns();
            const began = performance.now();
            while (performance.now() - began < 20) await turns();
            const ended = performance.now();
            begun[number]?.end();
            await Promise.all(answers);
            return ended;
        };
        const waited = async (since: number): Promise<number> => {
            const number = begun.length;
            const answer = rounds.read("next");
            while (begun.length === number) await turns();
            const waited = performance.now() - since;
            begun[number]?.end();
            await answer;
            return waited;
        };
        assert.ok((await waited(await took(["a", "b"]))) >= 19);
        await took(["a"]);
        const next = rounds.read("b");
        await turns();
        begun.at(-1)?.end();
        await next;
    });

    it("does not wait for a round that hangs", async () => {
        const { begun, rounds } = heldRounds(1);
        const hanging = rounds.read("a");
        await turns();
        const next = rounds.read("b");
        while (begun.length < 2) await turns();
        begun[1]?.end();
        assert.equal(await next, "round 2");
        begun[0]?.end();
        assert.equal(await hanging, "round 1");
    });
});
