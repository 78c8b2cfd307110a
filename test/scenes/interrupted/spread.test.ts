import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { spread } from "./spread";

const momentsOf = (...all: string[]) => all.map((change) => ({ change, occurrence: 1 }));
const wordsOf = (moments: readonly { readonly change: string }[]): string[] => moments.map(({ change }) => change);

describe("the changes at which `test:integration` kills operations", () => {
    it("are of every kind, whichever machine they are about, each in the first operation that makes it", () => {
        const choose = spread();
        const first = momentsOf("a", "start on w1", "etcd at 10.77.0.12", "etcd at 10.77.0.13");
        assert.deepEqual(wordsOf(choose(first)), ["a", "start on w1", "etcd at 10.77.0.12"]);
        const second = momentsOf("start on c2", "a", "etcd at 10.77.0.11", "stop on c2");
        assert.deepEqual(wordsOf(choose(second)), ["a", "stop on c2"]);
    });

    it("are some of each operation's besides, not the same ones in all", () => {
        const choose = spread();
        const same = momentsOf(...Array.from({ length: 48 }, () => "a"));
        const indexes = [0, 1, 2].map(() => choose(same).map((moment) => same.indexOf(moment)));
        assert.deepEqual(indexes, [
            [0, 36],
            [1, 37],
            [2, 38],
        ]);
    });
});
