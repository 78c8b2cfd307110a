import { install } from "@sinonjs/fake-timers";
import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { type Log, LOG_VARIABLE, readLogLevel, prefixedLog } from "../../provider/basics/log";
import type { LogLevel } from "../../provider/basics/log-levels";
import { loggedStage, nothingToDo, type Outcome, stage, withWarning } from "../../provider/stages/stage";
import { buildOperation } from "../world/support/fake-operation";
import { setLogLevel } from "../world/support/environment";

const TIME = / after \d+\.\d s$/;

/** Lines of what the action does, at a level, without times. */
async function told(level: LogLevel, action: (log: Log) => Promise<void>): Promise<string[]> {
    const lines: string[] = [];
    await action(prefixedLog("c2", (line) => void lines.push(line.replace(TIME, "")), level));
    return lines;
}

const { inputs } = buildOperation().operation;
const run = (log: Log, name: string, outcome?: Outcome): Promise<void> =>
    loggedStage(name, 60, () => Promise.resolve(outcome))({ log, inputs });

async function operation(log: Log): Promise<void> {
    await stage("pre-flight", 60, () => Promise.resolve())({ log, inputs });
    await run(log, "labelling for SELinux", nothingToDo("the host has no SELinux"));
    await run(log, "joining etcd", "voter");
    await run(log, "cleaning folders", withWarning("could not remove /var/lib/k0s"));
    log.line("took the lock", "quiet");
    const drain = stage("draining", 60, () => Promise.reject(new Error("stuck")));
    await drain({ log, inputs }).catch(() => undefined);
    log.line("its cluster has ended");
}

describe("the level of the log", () => {
    it("shows milestones, warnings and failures at normal, but no routine or skipped stages", async () => {
        assert.deepEqual(await told("normal", operation), [
            "c2: joining etcd … voter",
            "c2: cleaning folders … warning: could not remove /var/lib/k0s",
            "c2: took the lock",
            "c2: draining … failed",
            "c2: its cluster has ended",
        ]);
        const words = await told("normal", (log) => run(log, "copying registry settings", "nothing to copy"));
        assert.deepEqual(words, ["c2: copying registry settings … nothing to copy"], "words do not decide");
    });

    it("shows only warnings and failures at quiet", async () => {
        assert.deepEqual(await told("quiet", operation), [
            "c2: cleaning folders … warning: could not remove /var/lib/k0s",
            "c2: took the lock",
            "c2: draining … failed",
        ]);
    });

    it("shows everything at debug", async () => {
        assert.deepEqual(await told("debug", operation), [
            "c2: pre-flight …",
            "c2: pre-flight … done",
            "c2: labelling for SELinux …",
            "c2: labelling for SELinux … skipped: the host has no SELinux",
            "c2: joining etcd …",
            "c2: joining etcd … voter",
            "c2: cleaning folders …",
            "c2: cleaning folders … warning: could not remove /var/lib/k0s",
            "c2: took the lock",
            "c2: draining …",
            "c2: draining … failed",
            "c2: its cluster has ended",
        ]);
    });

    it("shows the end of a routine stage whose progress it has shown", async () => {
        const clock = install({ toFake: ["setTimeout", "clearTimeout", "performance"] });
        const slow = (log: Log): Promise<void> =>
            stage("pre-flight", 60, () => Promise.resolve(void clock.tick(10_000)))({ log, inputs });
        try {
            assert.deepEqual(await told("normal", slow), ["c2: pre-flight … 10 s so far", "c2: pre-flight … done"]);
            assert.deepEqual(await told("quiet", slow), []);
        } finally {
            clock.uninstall();
        }
    });

    it("is read from the environment when the log is created, and defaults to normal", () => {
        for (const level of ["quiet", "normal", "debug"]) assert.equal(readLogLevel({ [LOG_VARIABLE]: level }), level);
        assert.equal(readLogLevel({}), "normal");
        assert.equal(readLogLevel({ [LOG_VARIABLE]: "" }), "normal");
        assert.equal(readLogLevel({ [LOG_VARIABLE]: "loud" }), undefined);
        const lines: string[] = [];
        const back = setLogLevel();
        try {
            prefixedLog("c2", (line) => void lines.push(line)).line("a detail", "debug");
        } finally {
            back();
        }
        prefixedLog("c2", (line) => void lines.push(line)).line("another detail", "debug");
        assert.deepEqual(lines, ["c2: a detail"]);
    });

    it("falls back to normal for an invalid value, which is reported once without being quoted", () => {
        const lines: string[] = [];
        const back = setLogLevel("hunter2");
        try {
            for (const name of ["c2", "c3"]) {
                const log = prefixedLog(name, (line) => void lines.push(line));
                log.line("a line");
                log.line("a detail", "debug");
            }
        } finally {
            back();
        }
        assert.deepEqual(lines, [
            "c2: PULUMI_MKE_LOG must be one of quiet, normal, debug; using normal",
            "c2: a line",
            "c3: a line",
        ]);
    });
});
