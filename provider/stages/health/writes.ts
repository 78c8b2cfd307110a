/**
 * Tests that a changed controller accepts writes. It uses only that controller's SSH connection, because the helper's
 * API server may still have the old settings. The tests store nothing, so they need no lock.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { connectEtcd } from "../../adapters/etcd/client";
import { redactComponentMessage } from "../../adapters/k0s/redact-values";
import { connectKube } from "../../adapters/kube/client";
import { KubeError } from "../../adapters/kube/errors";
import { Deadline, waitFor } from "../../basics/deadline";
import { CommandError, MkeError } from "../../basics/errors";
import { isOutOfSpace } from "../../basics/etcd-space";
import { isHarmlessStop, isWriteOutage, REJECTION_LIMIT } from "../../decide/settings/write-outage";
import type { RestorePoint, WriteFailure, WriteWatch } from "../../model/settings/restore-point";
import type { HostContext, HostOperation } from "../operation";
import { stage } from "../stage";

type Controller = Pick<HostContext, "target" | "inputs" | "progress" | "log">;

const STAGE = "checking writes";
/** The following are milliseconds. */
const TIMEOUT = 5000;
const INTERVAL = 3000;
const RELOAD_TIME = 2000;
/** Nothing is known about a longer pause between two tests, as after a lost connection. */
const MAX_GAP = 40_000;
/** About the size of a large Node or Pod. */
const PADDING = " ".repeat(32 * 1024);
/** No key has this revision. etcd checks a transaction's size and its quota before the condition. */
const NEVER = { content: "", revision: "1" };

/** etcd also has transient errors whose codes look permanent, such as "raft proposal dropped". */
const ETCD_REJECTION = /space exceeded|too large|too many operations/;
const BUSY_STATUSES = [429, 503];

/** Call before the change, which is not to blame for what the controller rejects already. */
export async function findRejection(controller: Controller): Promise<WriteFailure["kind"] | undefined> {
    const failure = await tryWrite(controller);
    if (!failure?.kind.endsWith("rejects")) return undefined;
    const reason = redactComponentMessage(failure.reason, controller.inputs);
    controller.log.warn(`writes are only partly checked after the change, because this already fails: ${reason}`);
    return failure.kind;
}

async function tryWrite(controller: Controller, { disarms = false } = {}): Promise<WriteFailure | undefined> {
    const { target, inputs, log } = controller;
    const deadline = Deadline.after(3 * TIMEOUT);
    const startedAt = performance.now();
    let server: "etcd" | "api" = "etcd";
    try {
        const etcd = await connectEtcd(target, inputs.dataDir, deadline, { timeout: TIMEOUT });
        try {
            await etcd.compareAndSwap("write-test", PADDING, NEVER);
        } catch (error) {
            if (!disarms || !isOutOfSpace(String(error))) throw error;
            await etcd.clearSpaceAlarms();
            await etcd.compareAndSwap("write-test", PADDING, NEVER);
            log.line("disarmed the NOSPACE alarm that the change had raised", "quiet");
        } finally {
            etcd.close();
        }
        server = "api";
        const kube = await connectKube(target, inputs.dataDir, deadline, { timeout: TIMEOUT });
        await kube.testWrite().finally(() => kube.close());
        return undefined;
    } catch (error) {
        if (!(error instanceof MkeError)) throw error;
        return {
            kind: `${server}-${isRejection(error) ? "rejects" : "down"}`,
            reason: error.details.what,
            startedAt,
            at: performance.now(),
        };
    }
}

/**
 * For the polls that follow a change. Returns why writes fail at the moment, and throws once that is an outage.
 * `output` is evidence for that error.
 */
export async function checkWrites(
    controller: Controller,
    { interval = INTERVAL, output = "" } = {},
): Promise<string | undefined> {
    const { writeWatch: watch } = controller.progress;
    if (watch === undefined) return undefined;
    const pause = performance.now() - (watch.failures.at(-1)?.at ?? watch.succeededAt ?? -Infinity);
    if (pause >= interval) {
        const result = await tryWrite(controller, { disarms: watch.isRestored && !watch.point.hadSpaceAlarm });
        const failure = result?.kind === watch.point.tolerated ? undefined : result;
        watch.failures = failure === undefined ? [] : [...(pause > MAX_GAP ? [] : watch.failures), failure];
        if (failure === undefined) watch.succeededAt = performance.now();
        if (failure === undefined || failure.kind.endsWith("rejects")) watch.hasServed = true;
        watch.isOutage = isWriteOutage(watch);
    }
    const last = watch.failures.at(-1);
    if (last === undefined) return undefined;
    const what = `the controller no longer accepts writes: ${redactComponentMessage(last.reason, controller.inputs)}`;
    if (watch.isOutage !== true) return "it does not accept writes yet";
    throw new CommandError({ stage: STAGE, host: controller.target.address, what, output, topic: "k0s-settings" });
}

/** The API server reloads some files while it runs, such as that of `authorization-config`. */
export async function requireWritesAfterReload(controller: Controller): Promise<void> {
    if (controller.progress.writeWatch !== undefined) await sleep(RELOAD_TIME).then(() => requireWrites(controller));
}

/** Begins a new watch, and waits for its verdict. Returns the error if that is an outage. */
export async function findOutage(
    controller: Controller,
    point: RestorePoint,
    { isRestored }: Pick<WriteWatch, "isRestored">,
): Promise<CommandError | undefined> {
    controller.progress.writeWatch = { point, isRestored, failures: [] };
    const outcome = await requireWrites(controller).catch((error: unknown) => error);
    return outcome instanceof CommandError ? outcome : undefined;
}

/** Only settings of its own can make a joining controller reject writes that the helper controller accepts. */
export async function requireJoinerWrites(joiner: HostOperation): Promise<void> {
    const { inputs, cluster, target } = joiner;
    const settings = [inputs.k0sConfig ?? {}, inputs.installFlags, inputs.environment];
    if (settings.every((values) => Object.keys(values).length === 0)) return;
    const limit = Deadline.after(REJECTION_LIMIT);
    for (;;) {
        const failure = await tryWrite(joiner);
        if (!failure?.kind.endsWith("rejects")) return;
        // An admission policy of the cluster may reject the test through any controller.
        if (await cluster.kube.testWrite().then(() => false, isRejection)) return;
        if (limit.expired)
            throw new CommandError({
                stage: STAGE,
                host: target.address,
                what: `its settings make it reject writes: ${redactComponentMessage(failure.reason, inputs)}`,
                advice: "Correct its `k0sConfig`, `installFlags` or `environment`, and run `pulumi up`.",
                topic: "k0s-settings",
            });
        await sleep(INTERVAL);
    }
}

function isRejection(error: unknown): boolean {
    if (!(error instanceof MkeError)) throw error;
    return error instanceof KubeError ? !BUSY_STATUSES.includes(error.code) : ETCD_REJECTION.test(error.message);
}

/** Waits for a verdict, and throws in an outage. An etcd that is down without causing one is left to the other checks. */
export const requireWrites = stage(
    STAGE,
    ({ timeouts }) => timeouts.api,
    (controller: Controller, deadline: Deadline) =>
        waitFor<undefined>({
            stage: STAGE,
            host: controller.target.address,
            deadline,
            interval: 1000,
            isUninterruptible: true,
            poll: async () => {
                const pendingReason = await checkWrites(controller, { interval: 0 });
                const { writeWatch: watch } = controller.progress;
                const isLeft = watch !== undefined && isHarmlessStop(watch);
                return pendingReason === undefined || isLeft ? { done: undefined } : { pendingReason };
            },
        }),
    { runsAfterEngineExit: true },
);
