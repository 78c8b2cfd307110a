/**
 * An operation changes other nodes in expectation of their turn, which may never come: after a failure or Ctrl-C, or
 * under `--target`. Pulumi does not announce the end of a run, so these effects are settled whenever no call is open.
 */
import { formatMessage } from "../basics/message";
import { Deadline } from "../basics/deadline";
import { reasonOf } from "../basics/errors";
import { readCluster } from "../cluster/cluster-view";
import { DEPARTING_TAINT } from "../decide/host/taints";
import type { Occasion } from "../decide/tables/settlement";
import type { HeldLock } from "../lock/held-lease";
import { NO_LOCK } from "../lock/no-lock";
import { recoveryCommand } from "../model/program/preview-mode";
import type { TrackedNode } from "../run/in-flight";
import type { Run } from "../run/run";
import { buildFacts } from "./reconcile/facts";
import { withOperationLock } from "./reconcile/locks";
import { runRounds } from "./reconcile/loop";
import { settleClusterEffects } from "./reconcile/operation";
import type { RoundOutcome } from "./reconcile/retry-policy";
import { type Session, newNode } from "./reconcile/session";
import { logOf } from "./reconcile/target";

/** Never throws, because the operations' own results stand. */
export async function settleIdleRun(run: Run): Promise<void> {
    const hasStopped = run.isCancelled || run.failures.all.length > 0;
    for (const node of [...run.inFlight.lastEnded.values()]) {
        const { clusterId = "" } = node.state;
        if (hasStopped && node.inputs.role !== "worker" && run.withdrawalsOf(clusterId).size > 0)
            await settleAfter(run, node, "stopped", "controllers may stay out of their load balancer");
        if ([...run.drainMemoryOf(clusterId).softTaints.values()].includes(true))
            await settleAfter(run, node, "idle", `Nodes may keep the taint ${DEPARTING_TAINT.key}`);
    }
}

/** Connects again, because the operation has ended. If that fails, it only warns about the `leftover`. */
async function settleAfter(
    run: Run,
    { inputs, state }: TrackedNode,
    occasion: Occasion,
    leftover: string,
): Promise<void> {
    const { nodeName = "", peerAddress = inputs.host } = state;
    const settle = async (session: Session, held: HeldLock): Promise<RoundOutcome<undefined>> => {
        const cluster = await readCluster(
            session.cluster,
            { subject: { nodeName, host: inputs.host } },
            Deadline.afterSeconds(inputs.timeouts.api),
        );
        const facts = buildFacts(session, { host: undefined, cluster, nodeName, peerAddress });
        await settleClusterEffects({ session, facts, held }, occasion);
        return { done: undefined };
    };
    try {
        await runRounds({ ...newNode(run, inputs, state), isUnderway: true }, "read", (session) =>
            occasion === "stopped"
                ? withOperationLock(session, nodeName, undefined, (held) => settle(session, held))
                : settle(session, NO_LOCK),
        );
    } catch (error) {
        logOf(inputs).warn(
            formatMessage({ what: `${leftover} until the next ${recoveryCommand(inputs)}`, evidence: reasonOf(error) }),
        );
    }
}
