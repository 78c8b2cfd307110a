import { type Deadline, waitFor } from "../../basics/deadline";
import { omitUndefined } from "../../basics/omit-undefined";
import { reasonOf, RefusedError } from "../../basics/errors";
import { LoneControllerError } from "../../cluster/no-helper";
import { type StoredController, mayAbandon, planLoneStart } from "../../decide/plans/lone-controller";
import { isRefusal } from "../../decide/plans/refusal";
import type { HostContext } from "../../stages/operation";
import { milestone, stage } from "../../stages/stage";
import { COMMAND_SECONDS } from "../../stages/timing";
import type { RoundOutcome } from "./retry-policy";
import { type Node, withSession } from "./session";
import { machineContextOf, openTarget, probeTarget } from "./target";
import type { AbandonClusterHandler } from "./task";

/**
 * Handles a single-controller cluster whose API is down. If starting k0s is proven safe, tells the reconcile loop to
 * start it and retry. No lock is taken, because the lock is a Lease in that cluster. Otherwise throws, or calls
 * `abandon` if the program permits giving up the cluster.
 */
export async function startOnlyController<T>(
    node: Node,
    storedController: StoredController,
    error: LoneControllerError,
    abandon: AbandonClusterHandler<T> | undefined,
): Promise<RoundOutcome<T>> {
    const target = openTarget(node);
    const host = await probeTarget(target, node);
    const plan = planLoneStart(host, storedController);
    if (isRefusal(plan)) {
        const refusal = new RefusedError({
            ...error.details,
            what: `${error.details.what}; it is not started: ${plan.what}`,
            advice: plan.advice ?? error.details.advice,
            ...omitUndefined({ topic: plan.topic }),
        });
        if (abandon === undefined || !mayAbandon(node.inputs, plan)) throw refusal;
        return { done: await abandon(refusal) };
    }
    const machine = machineContextOf(target, node.inputs, host);
    const startAndWait = async (): Promise<undefined> => {
        if (plan.kind === "start") await startWithoutLock(machine);
        await waitUntilUsable(machine, node);
    };
    return { retryReason: "started-alone", error, beforeRetry: startAndWait };
}

const startWithoutLock = milestone(
    "starting k0s",
    COMMAND_SECONDS,
    async ({ target }: HostContext, deadline: Deadline) => {
        await target.service("enable", "controller", deadline);
        await target.service("start", "controller", deadline);
    },
);

const waitUntilUsable = stage(
    "waiting for k0s",
    ({ timeouts }) => timeouts.api,
    async (_: HostContext, node: Node, deadline: Deadline) => {
        const poll = (): Promise<{ done: true } | { seen: string }> =>
            withSession(node, () => ({ done: true }) as const).catch((error: unknown) => {
                if (error instanceof LoneControllerError) return { seen: reasonOf(error) };
                throw error;
            });
        await waitFor<true>({ stage: "waiting for k0s", host: node.inputs.host, deadline, poll });
    },
);
