import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { reasonOf, RefusedError } from "../../provider/basics/errors";
import { prefixedLog } from "../../provider/basics/log";
import { adviceToPaste, formatMessage, formatProblems } from "../../provider/basics/message";

const CLAUSE = "etcd would have two healthy members of four, which is no majority of its voters";

describe("the shape of a message", () => {
    it("prints the summary, the evidence, and each way on, with the inputs to paste on their own lines", () => {
        const message = formatMessage({
            what: "a volume would be lost",
            evidence: ["claim a/b", undefined, "claim a/c\non w1"],
            advice: [adviceToPaste("To move it, add:", "drain: {", "}"), "", "Or keep the node."],
        });
        assert.deepEqual(message.split("\n"), [
            "a volume would be lost",
            "  claim a/b",
            "  claim a/c",
            "  on w1",
            "To move it, add:",
            "    drain: {",
            "    }",
            "Or keep the node.",
        ]);
    });

    it("lists at most 20 lines of evidence or problems, but everything to paste", () => {
        const items = Array.from({ length: 30 }, (_, index) => `item${index}`);
        const message = formatMessage({ what: "many", evidence: items, advice: adviceToPaste("Add:", items) });
        assert.match(message, /^many\n( {2}item\d+\n){20} {2}10 more\nAdd:(\n {4}item\d+){30}$/);
        assert.match(formatProblems(items), /^item0 \(and 29 more\)\n( {2}item\d+\n){19} {2}10 more$/);
    });

    it("prints a summary as its author wrote it, in errors, warnings and quotations", () => {
        const what = `${CLAUSE}: ${CLAUSE}`;
        const error = new RefusedError({ stage: "leaving", host: "10.0.0.1", what, advice: ["Wait.", "Or repair."] });
        assert.equal(error.message, `leaving on 10.0.0.1: ${what}\nWait.\nOr repair.`);
        assert.equal(reasonOf(error), `leaving on 10.0.0.1: ${what}`);
        const lines: string[] = [];
        prefixedLog("c1", (line) => void lines.push(line), "quiet").warn(what);
        assert.deepEqual(lines, [`c1: warning: ${what}`]);
    });
});

describe("formatProblems", () => {
    it("leaves a single problem as it is", () => {
        assert.equal(formatProblems(["swap is on"]), "swap is on");
    });

    it("counts further problems in the summary, and gives each a line", () => {
        assert.equal(formatProblems(["a\nFix a.", "b", "c"]), "a (and 2 more)\nFix a.\n  b\n  c");
    });
});
