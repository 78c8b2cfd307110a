import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { deepPrintable, formatCount, firstLine, printable, shortList } from "../../provider/basics/text";

describe("a list in a message", () => {
    it("is complete if it is short", () => {
        assert.equal(shortList([]), "");
        assert.equal(shortList(["w1", "w2", "w3", "w4", "w5"]), "w1, w2, w3, w4, w5");
    });

    it("is truncated with a count of the omitted items", () => {
        assert.equal(shortList(["w1", "w2", "w3", "w4", "w5", "w6", "w7"]), "w1, w2, w3, w4, w5, 2 more");
        assert.equal(shortList(["a is late", "b is late", "c is late"], 1, "; "), "a is late; 2 more");
    });
});

describe("a number of things", () => {
    it("is singular for one", () => {
        assert.equal(formatCount(0, "path"), "0 paths");
        assert.equal(formatCount(1, "path"), "1 path");
        assert.equal(formatCount(3, "healthy member"), "3 healthy members");
    });
});

describe("the first line of a text", () => {
    it("is the whole text if that has only one line", () => {
        assert.equal(firstLine("one\ntwo\nthree"), "one");
        assert.equal(firstLine("one"), "one");
        assert.equal(firstLine(""), "");
    });
});

describe("printable text", () => {
    it("keeps letters, tabs and line breaks", () => {
        const text = "Ünïcode 漢字 👍\n\tindented";
        assert.equal(printable(text), text);
    });

    it("has no colours, cursor movements, window titles, bells or bidirectional controls", () => {
        assert.equal(printable("\u001b[31mred\u001b[0m, one\r\ntwo"), "red, one\ntwo");
        for (const evil of [
            "\u001b[\u001b[2J2J",
            "a\rb",
            "a\bb",
            "\u009b2J",
            "a\u0007",
            "\u0000",
            "\u007f",
            "\u202eexe.txt",
        ]) {
            assert.doesNotMatch(printable(evil), /[^\P{Cc}\n\t]|\u202e/u, JSON.stringify(evil));
        }
    });

    it("replaces every string and key in plain data, and nothing else", () => {
        const data = { "a\u001b": ["\u001b[2Jx", 1n, null, { b: undefined, c: true }] };
        assert.deepEqual(deepPrintable(data), { "a\ufffd": ["x", 1n, null, { b: undefined, c: true }] });
    });
});
