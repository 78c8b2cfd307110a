/** Watches a changed controller: feeds the results of test writes to the state machine, and reports its verdict. */
import { setTimeout as sleep } from "node:timers/promises";
import { type Deadline, type PollResult, waitFor } from "../../basics/deadline";
import { CommandError } from "../../basics/errors";
import { listUnaffectedPeers } from "../../decide/settings/write-outage";
import { advance, expire } from "../../decide/settings/write-watch";
import type { WriteFailureKind } from "../../model/settings/restore-point";
import type { Outage, Verdict, WriteWatch } from "../../model/settings/write-watch";
import { stage, stageValue } from "../stage";
import { type Controller, testWrite, tryWrite } from "./test-write";

export const STAGE = "checking writes";
/** The following are milliseconds. */
export const TEST_INTERVAL = 3000;
const RELOAD_TIME = 2000;

/** Call before the change, which is not to blame for a test that is slow or fails already. */
export async function findExistingFailure(controller: Controller): Promise<WriteFailureKind | undefined> {
    const attempt = await tryWrite(controller);
    if (attempt.type === "starting" || (attempt.type === "accepted" && !attempt.isSlow)) return undefined;
    const why = attempt.type === "failed" ? `this already fails: ${attempt.reason}` : "they are already slow";
    controller.log.warn(`writes are only partly checked after the change, because ${why}`);
    return attempt.type === "failed" && !attempt.mayBeOverload ? attempt.kind : "api-down";
}

/** Runs one test, and stores the watch's new state. */
async function observe(controller: Controller, watch: WriteWatch): Promise<WriteWatch> {
    const { point, isRestored } = watch;
    const startedAt = performance.now();
    const finding = await testWrite(controller, {
        disarms: isRestored && !point.hadSpaceAlarm,
        unaffectedPeers: isRestored ? [] : listUnaffectedPeers(point),
        secrets: point.secrets ?? [],
    });
    // A concurrent wait may have advanced the watch meanwhile.
    const latest = controller.progress.writeWatch ?? watch;
    return (controller.progress.writeWatch = advance(latest, { ...finding, startedAt, endedAt: performance.now() }));
}

/** `output` is the error's evidence if the outage has none of its own. */
export function outageError(
    { target }: Controller,
    { reason, evidence, isUnreadable }: Outage,
    output = "",
): CommandError {
    return new CommandError({
        stage: STAGE,
        host: target.address,
        what: `the controller no longer ${isUnreadable ? "reads Secrets" : "accepts writes"}: ${reason}`,
        evidence: evidence.join("\n") || output,
        concern: "k0s-settings",
    });
}

/** For the polls that follow a change. Returns why the caller should keep waiting, and throws in an outage. */
export async function checkWrites(
    controller: Controller,
    { interval = TEST_INTERVAL, output = "" } = {},
): Promise<string | undefined> {
    const { writeWatch: watch } = controller.progress;
    if (watch === undefined) return undefined;
    const isDue = performance.now() - (watch.last?.endedAt ?? -Infinity) >= interval;
    const { verdict } = isDue ? await observe(controller, watch) : watch;
    if (verdict.result === "outage") throw outageError(controller, verdict, output);
    return verdict.result === "unknown" && verdict.cause !== "as-before" ? verdict.reason : undefined;
}

/** The API server reloads some files while it runs, such as that of `authorization-config`. */
export async function requireWritesAfterReload(controller: Controller): Promise<void> {
    if (controller.progress.writeWatch !== undefined) await sleep(RELOAD_TIME).then(() => requireWrites(controller));
}

/** Makes `watch` the controller's watch, and tests until there is a verdict. After `timeouts.api`, that may be "unknown". */
export const judgeWrites = stage(
    STAGE,
    ({ timeouts }) => timeouts.api,
    async (controller: Controller, watch: WriteWatch, deadline: Deadline) => {
        controller.progress.writeWatch = watch;
        const verdict = await waitForVerdict(controller, deadline, async () => {
            const latest = await observe(controller, watch);
            if (!deadline.expired) return toPollResult(latest);
            controller.progress.writeWatch = expire(latest);
            return { done: controller.progress.writeWatch.verdict };
        });
        return stageValue(verdict);
    },
    { runsAfterEngineExit: true },
);

/** Throws in an outage, and if there is no verdict within `timeouts.api`. Passes if no test can decide. */
export const requireWrites = stage(
    STAGE,
    ({ timeouts }) => timeouts.api,
    async (controller: Controller, deadline: Deadline) => {
        const { writeWatch: watch } = controller.progress;
        if (watch === undefined) return;
        const verdict = await waitForVerdict(controller, deadline, () => observe(controller, watch).then(toPollResult));
        if (verdict.result === "outage") throw outageError(controller, verdict);
    },
    { runsAfterEngineExit: true },
);

function waitForVerdict(
    { target }: Controller,
    deadline: Deadline,
    poll: () => Promise<PollResult<Verdict>>,
): Promise<Verdict> {
    return waitFor({ stage: STAGE, host: target.address, deadline, interval: 1000, isUninterruptible: true, poll });
}

function toPollResult({ verdict }: WriteWatch): PollResult<Verdict> {
    const isPending = verdict.result === "unknown" && verdict.cause === "pending";
    return isPending ? { pendingReason: verdict.reason } : { done: verdict };
}
