/**
 * Pulumi does not know an abandoned join, but may terminate its machine at the end of a successful run. So the run's
 * first operation removes the node, and the run fails if the node stays (safety.md 41).
 */
import { isAbout } from "../../basics/concerns";
import { formatMessage } from "../../basics/message";
import { setTimeout as sleep } from "node:timers/promises";
import { Deadline } from "../../basics/deadline";
import { isFailure, reasonOf, REFUSAL } from "../../basics/errors";
import { readCachedCluster } from "../../cluster/snapshot-cache";
import {
    blocksControllerChanges,
    describeUndecidedJoin,
    refuseOverObstacle,
} from "../../decide/inventory/abandoned-joins";
import type { UnstoredJoin } from "../../decide/inventory/unstored-joins";
import { toRefusedError } from "../../decide/plans/refusal";
import type { NodeInputs } from "../../model/inputs";
import type { Action } from "../../run/in-flight";
import type { Run } from "../../run/run";
import { READ_CLUSTER_SECONDS } from "../reconcile/probe-host";
import type { RetryRequest } from "../reconcile/retry-policy";
import type { Session } from "../reconcile/session";
import { stackLog } from "../reconcile/stored-outputs";
import { logOf } from "../reconcile/target";
import { removeAbandonedJoin } from "./remove-abandoned";
import { listKnownJoins, readUnstoredJoins, type RemovalFailure, type UnstoredJoins } from "./unstored-joins";
import { mayBeServing } from "../../decide/dead-nodes/dead-nodes";

/** How long a run waits for the program to declare a node after all, for example behind an `await`. */
const PROGRAM_SECONDS = 30;
const PROGRAM_POLL_MS = 500;
/** The refusals that a join or a repair of the same run may resolve. */
const RESOLVABLE = ["workloads", "quorum", "unhealthy-bystander", "stranded-workers"] as const;

/** The `runsFirst` of the tasks that Pulumi's calls start. */
export async function removeAbandonedFirst(session: Session, action: Action): Promise<RetryRequest | undefined> {
    const { node, run, inputs, state, cluster } = session;
    if (node.hasSettledJoins === true || node.isUnderway === true) return undefined;
    const { clusterId } = cluster.helperControllerFacts;
    const joins = await readUnstoredJoins(run, { owner: inputs.owner, clusterId }, cluster.kube);
    const { abandoned, undecided } = joins.selectUndeclared();
    if (abandoned.length + undecided.length === 0) return undefined;
    const deadline = Deadline.afterSeconds(READ_CLUSTER_SECONDS);
    // The delete of a broken node goes ahead, because that node can be what blocks the removal.
    const erasesHealthyNode = action === "remove" && mayBeServing(state, await readCachedCluster(cluster, deadline));
    const changesVoters = inputs.role !== "worker" && (action === "add" || erasesHealthyNode);
    node.hasSettledJoins = true;
    const settle = async (): Promise<undefined> => {
        await waitForProgram(run, joins);
        reportObstacles(joins, inputs, changesVoters);
        // A delete follows the run's joins, so it tries again.
        const failure = await removeAll(run, joins, inputs, { retries: action === "remove" });
        if (failure === undefined) return;
        const { error } = failure;
        const isResolvable = isFailure(error, REFUSAL) && isAbout(error, ...RESOLVABLE);
        if (erasesHealthyNode || (changesVoters && !isResolvable)) throw error;
    };
    return { retryReason: "others-first", beforeRetry: () => run.inFlight.untracked(node, settle) };
}

/** Call when no create, update or delete is running. Throws if a removal that had to wait for them still fails. */
export async function retryAbandonedJoins(run: Run): Promise<void> {
    for (const joins of await listKnownJoins(run)) {
        const { failure } = joins;
        if (failure === undefined) continue;
        const remaining = await removeAll(run, joins, failure.via, { retries: isFailure(failure.error, REFUSAL) });
        if (remaining !== undefined) throw remaining.error;
    }
}

/** A resource that is missing from the manifests so far is dropped for certain only when Pulumi begins to delete. */
async function waitForProgram(run: Run, joins: UnstoredJoins): Promise<void> {
    const deadline = (joins.programDeadline ??= Deadline.afterSeconds(PROGRAM_SECONDS));
    const { program } = run;
    const mayChange = (): boolean => {
        const { abandoned, undecided } = joins.selectUndeclared();
        const isMissing = ({ kind, owner, obstacle }: UnstoredJoin): boolean =>
            obstacle === undefined && program.resourceOf({ role: kind, owner }) === undefined;
        return undecided.length > 0 || abandoned.some(isMissing);
    };
    while (program.batchCount > 0 && !program.isComplete && !run.isCancelled && !deadline.expired && mayChange())
        await sleep(PROGRAM_POLL_MS);
}

/** Warns once of each join that must or may stay. Throws if the caller would add or remove a voter beside one that must. */
export function reportObstacles(joins: UnstoredJoins, via: NodeInputs, changesVoters: boolean): void {
    for (const join of joins.selectUndeclared().abandoned.filter(({ obstacle }) => obstacle !== undefined)) {
        const refusal = refuseOverObstacle(join);
        if (changesVoters && blocksControllerChanges(join)) throw toRefusedError(refusal, via.host);
        if (joins.isFirst("warning", join)) stackLog(via.owner, join.nodeName).warn(formatMessage(refusal));
    }
    for (const join of joins.selectMissing())
        if (joins.isFirst("missing", join)) stackLog(via.owner, join.nodeName).warn(describeUndecidedJoin(join));
}

/**
 * Returns the first failure, which the next caller's retry may clear from `joins` at once. One removal can permit
 * another, so it repeats while any succeeds.
 */
function removeAll(
    run: Run,
    joins: UnstoredJoins,
    via: NodeInputs,
    { retries }: { retries: boolean },
): Promise<RemovalFailure | undefined> {
    return joins.removals.run(async () => {
        for (let isWorthTrying = retries || joins.failure === undefined; isWorthTrying;) {
            const { length } = joins.all;
            joins.failure = undefined;
            for (const join of joins.selectUndeclared().abandoned.filter(({ obstacle }) => obstacle === undefined)) {
                try {
                    await removeAbandonedJoin(run, joins, join, via);
                    joins.forget(join);
                } catch (error) {
                    const evidence = isFailure(error, REFUSAL) ? error.diagnosis.evidence : undefined;
                    logOf(via).line(
                        formatMessage({ what: `${join.nodeName} stays for now: ${reasonOf(error)}`, evidence }),
                    );
                    joins.failure ??= { error, via };
                    if (!isFailure(error, REFUSAL)) return joins.failure;
                }
            }
            isWorthTrying = joins.failure !== undefined && joins.all.length < length;
        }
        return joins.failure;
    });
}
