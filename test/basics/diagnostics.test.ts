import assert from "node:assert/strict";
import { afterEach, describe, it } from "mocha";
import { rowLog, sendDiagnosticsTo } from "../../provider/basics/diagnostics";
import type { Log } from "../../provider/basics/log";

function sentBy(ordinary: "status" | "info", write: (log: Log) => void): string[] {
    const sent: string[] = [];
    sendDiagnosticsTo(({ severity, message }) => void sent.push(`${severity} ${message}`));
    write(rowLog({ name: "w1", urn: "urn" }, ordinary));
    return sent;
}

describe("a resource's row", () => {
    afterEach(() => sendDiagnosticsTo(undefined));

    it("starts with the stage during an operation, and names the resource only in lasting messages", () => {
        const sent = sentBy("status", (log) => {
            log.line("draining … 10 s so far");
            log.warn("incomplete", "draining");
            log.line("deleted", "quiet");
        });
        assert.deepEqual(sent, [
            "status draining … 10 s so far",
            "warning draining … incomplete [w1]",
            "info deleted [w1]",
        ]);
    });

    it("does not turn a line into a warning because of its prefix", () => {
        assert.deepEqual(
            sentBy("status", (log) => log.line("warning: quoted output")),
            ["status warning: quoted output"],
        );
    });

    it("shows a destructive change as a warning, whatever its words", () => {
        const sent = sentBy("info", (log) => {
            log.line("will be replaced", "normal", { isDestructive: true });
            log.line("a hook printed ERASED");
        });
        assert.deepEqual(sent, ["warning w1: will be replaced", "info w1: a hook printed ERASED"]);
    });

    it("prints a warning's details once in a run, and its first line once for each resource", () => {
        const warning = "no load balancer\nAdd one.";
        const sent = sentBy("info", (log) => {
            const otherLog = rowLog({ name: "w2", urn: "other" }, "info");
            for (const each of [log, log, otherLog, otherLog]) each.warn(warning);
        });
        assert.deepEqual(sent, [`warning w1: ${warning}`, "warning w2: no load balancer\nSee the same warning of w1."]);
    });

    it("starts with the resource's name in a preview", () => {
        assert.deepEqual(
            sentBy("info", (log) => log.warn("it would be refused")),
            ["warning w1: it would be refused"],
        );
    });
});
