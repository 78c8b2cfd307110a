/** Shows the run's obstacles (run/obstacles.ts) what the live preview has found. */
import { MkeError } from "../basics/errors";
import { findPersistentProblems } from "../decide/plans/initial-checks";
import { findObstacles, type RefusedObstacle } from "../decide/plans/obstacles";
import { toRefusedError } from "../decide/plans/refusal";
import type { Facts } from "../decide/tasks/facts";
import type { NodeInputs } from "../model/inputs";
import type { NodeOutputs } from "../state/outputs";
import { requireOtherWorkerChanges } from "../operations/update/skipped-worker";
import { type LivePreviewContext, type LiveReport, OTHER_RESOURCES_ADVICE } from "./live-report";

export function reportObstacles(
    { run, report }: LivePreviewContext,
    { cluster, inputs }: Facts,
    found: readonly RefusedObstacle[],
): void {
    const { obstacles } = run.rolloutOf(cluster.helperController.clusterId);
    for (const obstacle of found) {
        const error = toRefusedError(obstacle.refusal, inputs.host).withAddedAdvice(OTHER_RESOURCES_ADVICE);
        failOnError(report, () => obstacles.add(obstacle, error));
    }
}

/** Call for a join that the cluster's health check has refused, or for a working node whose successor must join first. */
export function reportJoinObstacles(
    context: LivePreviewContext,
    facts: Facts,
    step: "join" | "replacement" = "join",
): void {
    const { nodeName, run } = facts;
    const problems = findPersistentProblems(
        { ...facts, departures: run.departures },
        { nodeNames: [nodeName], memberIds: [] },
    );
    reportObstacles(context, facts, findObstacles(facts, `the ${step} of ${nodeName}`, problems));
}

/** Call for an update that only stores its inputs, because the host is unreachable. */
export function reportSkippedHost(
    { run, report }: LivePreviewContext,
    inputs: NodeInputs,
    old: NodeOutputs,
    missesTurn: boolean,
): void {
    report.info("the host is unreachable, so the new settings are only stored");
    failOnError(report, () => {
        run.rolloutOf(old.clusterId).obstacles.recordUnchanged(old);
        if (missesTurn) requireOtherWorkerChanges(run, old, inputs);
    });
}

/** An error that a live check throws would only be reported as "not checked". */
function failOnError(report: LiveReport, action: () => void): void {
    try {
        action();
    } catch (error) {
        if (!(error instanceof MkeError)) throw error;
        report.failure ??= error;
    }
}
