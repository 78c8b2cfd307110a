import assert from "node:assert/strict";
import fc from "fast-check";
import { describe, it } from "mocha";
import { reasonOf, RefusedError } from "../../provider/basics/errors";
import { isOutOfSpace } from "../../provider/basics/etcd-space";
import { prefixedLog } from "../../provider/basics/log";
import { adviceToPaste, fitSummary, formatMessage, formatProblems } from "../../provider/basics/message";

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

    it("continues a long summary on the next line, at the end of a sentence or else of a clause", () => {
        assert.equal(fitSummary(`${CLAUSE}. Start c2: ${CLAUSE}\nmore`), `${CLAUSE}.\n  Start c2: ${CLAUSE}\nmore`);
        assert.equal(fitSummary(`${CLAUSE}: c2 and c3 ${CLAUSE}`, " [c1]"), `${CLAUSE}: [c1]\n  c2 and c3 ${CLAUSE}`);
    });

    it("keeps any summary of words within 160 characters, and loses no word", () => {
        const word = fc.stringMatching(/^[A-Za-z(]{1,70}[.:,]?$/);
        fc.assert(
            fc.property(fc.array(word, { minLength: 1, maxLength: 80, size: "max" }), (words) => {
                const [summary = "", ...rest] = fitSummary(words.join(" "), " [c1]").split("\n");
                assert.ok(summary.length <= 160, summary);
                assert.deepEqual([summary.replace(/ \[c1\]$/, ""), ...rest].join(" ").split(/ +/), words);
            }),
            { seed: 1 },
        );
    });

    it("does not end a summary before a parenthesis after which the sentence continues", () => {
        for (const rest of ["(timeouts.connect): no response", "(c2 (a learner)) is down", "(c2) `k0s` is down"]) {
            const [summary] = fitSummary(`${CLAUSE} ${rest}, ${CLAUSE}`).split("\n");
            assert.ok(summary?.startsWith(`${CLAUSE} (`), summary);
        }
    });

    it("does not end a summary inside a command", () => {
        const command = `\`NAMES=${"a".repeat(50)} pulumi up --refresh\``;
        assert.equal(fitSummary(`${CLAUSE} unless ${command}`), `${CLAUSE} unless\n  ${command}`);
    });

    it("does not cut a word that exceeds the limit", () => {
        const path = `/${"a".repeat(200)}`;
        assert.equal(fitSummary(`cannot read ${path}`), `cannot read\n  ${path}`);
        assert.equal(fitSummary(path), path);
    });

    it("lets etcd's lack of space be recognised wherever the summary ends", () => {
        for (let length = 90; length < 150; length += 1) {
            const what = `failed (${"x".repeat(length)}: mvcc: database space exceeded)`;
            const { message } = new RefusedError({ stage: "writing", what });
            assert.ok(isOutOfSpace(message), message);
        }
    });

    it("applies the limit to errors and warnings, but quotes an error's whole summary as a reason", () => {
        const what = `${CLAUSE}: ${CLAUSE}`;
        const error = new RefusedError({ stage: "leaving", host: "10.0.0.1", what, advice: ["Wait.", "Or repair."] });
        assert.equal(error.message, `leaving on 10.0.0.1: ${CLAUSE}:\n  ${CLAUSE}\nWait.\nOr repair.`);
        assert.equal(reasonOf(error), `leaving on 10.0.0.1: ${what}`);
        const lines: string[] = [];
        prefixedLog("c1", (line) => void lines.push(line), "quiet").warn(what);
        assert.deepEqual(lines, [`c1: warning: ${CLAUSE}:\n  ${CLAUSE}`]);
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
