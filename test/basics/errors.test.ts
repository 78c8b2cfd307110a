import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it } from "mocha";
import {
    ApiError,
    CommandError,
    ConnectionError,
    InputError,
    isFailure,
    LockError,
    NO_ACCESS,
    recover,
    UNREACHABLE,
} from "../../provider/basics/errors";
import { messageOf, RefusedError, TimeoutError, nothingChangedNote } from "../../provider/basics/errors";
import { root } from "../world/support/root";

const details = { stage: "joining etcd", host: "10.0.0.3", what: "k0s does not stay up" };

describe("an error's message", () => {
    it("has the stage, host, failure and exit code, then the output, then the advice", () => {
        const error = new CommandError({ ...details, exitCode: 2, evidence: "one\ntwo\n", advice: "Do this." });
        assert.equal(error.message, "joining etcd on 10.0.0.3: k0s does not stay up (exit 2)\n  one\n  two\nDo this.");
    });

    it("omits absent parts", () => {
        assert.equal(new InputError({ stage: "checking", what: "no host" }).message, "checking: no host");
    });

    it("keeps the first two and the last twelve non-empty lines of output, and counts the others", () => {
        const output = [...Array(20).keys()].map((number) => `line ${number}  \n\n`).join("");
        const lines = new CommandError({ ...details, evidence: output }).message.split("\n").slice(1);
        assert.deepEqual(lines.slice(0, 4), ["  line 0", "  line 1", "  … 6 more lines", "  line 8"]);
        assert.deepEqual([lines.length, lines.at(-1)], [15, "  line 19"]);
    });

    it("shows the exit code 0 as well", () => {
        assert.match(new CommandError({ ...details, exitCode: 0 }).message, /\(exit 0\)/);
    });

    it("names the section of the runbook after the advice", () => {
        const error = new RefusedError({ ...details, advice: "Mend it.", topic: "ghost-member" });
        assert.equal(error.topic, "ghost-member");
        assert.match(error.message, /\nMend it\.\nRunbook: docs\/runbook\.md#ghost-member$/);
        assert.match(
            new RefusedError({ ...details, topic: "quorum" }).message,
            /up\nRunbook: docs\/runbook\.md#quorum$/,
        );
    });

    it("states what was changed in its message, but not in the diagnosis that a dry run reports", () => {
        const advice = ["Fix it.", nothingChangedNote(false)];
        const error = new RefusedError({ ...details, evidence: "one\ntwo\n", advice }).withAddedAdvice("Run again.");
        assert.match(error.message, /\nFix it\.\nNothing was changed on this node\.\nRun again\.$/);
        const { stage, what } = details;
        assert.deepEqual(error.diagnosis, { stage, what, evidence: ["one", "two"], advice: "Fix it.\nRun again." });
    });

    it("gives a runbook path that is valid from the program's directory", () => {
        const before = process.cwd();
        const folder = mkdtempSync(join(tmpdir(), "program-"));
        try {
            process.chdir(folder);
            const { message } = new RefusedError({ ...details, topic: "quorum" });
            assert.ok(message.endsWith(`\nRunbook: ${join(root, "docs", "runbook.md")}#quorum`), message);
        } finally {
            process.chdir(before);
            rmSync(folder, { recursive: true });
        }
    });

    it("is extracted from any thrown value", () => {
        assert.equal(messageOf(new Error("broken")), "broken");
        assert.equal(messageOf("broken"), "broken");
        assert.equal(messageOf(new SyntaxError("unexpected \u001b[2J")), "unexpected ");
    });
});

describe("the kind of a failure", () => {
    it("selects the failure, alone or in a set, and never selects a bug", () => {
        const closed = new ConnectionError({ ...details, kind: "port-closed" });
        assert.deepEqual(
            [isFailure(closed), isFailure(closed, "timeout", UNREACHABLE), isFailure(closed, "dropped", NO_ACCESS)],
            [true, true, false],
        );
        assert.equal(isFailure(Object.assign(new TypeError("a bug"), { kind: "timeout" }), "timeout"), false);
    });

    it("survives added advice, but does not pass to an error that reuses the details", () => {
        const closed = new ConnectionError({ ...details, kind: "port-closed" });
        assert.equal(closed.withAddedAdvice("Start it.").kind, "port-closed");
        assert.equal(new ConnectionError(closed.details).kind, "no-response");
    });

    it("lets `recover` answer for the named kinds only", async () => {
        const answer = (error: Error): Promise<string> => recover(Promise.reject(error), ["timeout"], () => "slow");
        assert.equal(await answer(new TimeoutError(details)), "slow");
        for (const error of [new LockError(details), new TypeError("a bug")])
            await assert.rejects(answer(error), error);
    });

    it('lets `recover` answer for every failure with "any", but not for a bug', async () => {
        const answer = (error: Error): Promise<string> => recover(Promise.reject(error), "any", ({ kind }) => kind);
        assert.equal(await answer(new LockError(details)), "lock");
        await assert.rejects(answer(new TypeError("a bug")), TypeError);
    });

    it("is stored with the cause and the API's code", () => {
        const cause = new Error("socket hang up");
        const error = new ApiError({ ...details, code: 409, cause });
        assert.equal(error.cause, cause);
        assert.equal(error.code, 409);
    });
});
