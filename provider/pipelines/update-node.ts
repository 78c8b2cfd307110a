/**
 * Applies any change to a running node (safety.md 36). A disruptive change runs as a "turn", this node's part of a
 * rolling update:
 *
 * check → record which health checks pass (the baseline) → hooks → drain → change → check health → uncordon → wait for
 * workloads → verify
 *
 * The turn is recorded before the drain and cleared at the end, so that an interrupted run can resume it.
 */
import { MkeError } from "../basics/errors";
import { optional } from "../basics/optional";
import { CORDON_ANNOTATION, EVICT_TAINT_ANNOTATION } from "../decide/host/names";
import { podNetworkDrift } from "../decide/host/pod-network";
import { disrupts, blockingWorkOf, withoutRepairs } from "../decide/plans/sequence";
import { markerOf } from "../decide/state/identity";
import type { NodeUpdate } from "../decide/tasks/update";
import { overrideAdvice } from "../model/health";
import { nodeNamed } from "../model/named";
import type { WorkKind } from "../model/turn";
import { checkVersions, refuseDuringVersionChange } from "../stages/checks/check-versions";
import { checkExternalAddress } from "../stages/checks/external-address";
import { waitForRotation } from "../stages/checks/rotation";
import { takeBaseline } from "../stages/health/baseline";
import { hasUpgradeHooks } from "../stages/health/node-pods";
import { hasHook, runAfterUpgrade, runBeforeUpgrade } from "../stages/hooks";
import { runVerification, waitForCommands } from "../stages/maintenance/commands";
import { completeMaintenance, recordMaintenance, rememberRemovedId } from "../stages/maintenance/progress";
import { backUpBefore, backUpBeforeUpgrade } from "../stages/membership/backup";
import { cordonNode } from "../stages/node/drain-node";
import { reconcileLabels, reconcileTaints } from "../stages/node/mark-node";
import { waitForPendingChecks } from "../stages/node/wait-for-node";
import type { HostOperation } from "../stages/operation";
import { recordTurn, releaseTurn } from "../stages/record-turn";
import { completeUpgrade, hasUnfinishedUpgrade, recordUpgrade } from "../stages/upgrade/progress";
import { checkBeforeUpdate, type UpdateContext, updateContextOf, withComparedSettings } from "./before-update";
import { changeNode } from "./change-node";
import { drain, stoppingK0s, whileUnavailable } from "./drain";
import { around, on, pipeline, step, type Steps } from "./pipeline";
import { markExisting, startsK0s } from "./reconcile-node";
import { awaitDrainedWorkloads, awaitReverted, recordWorkloads } from "../stages/workloads/recovery";
import { returnToService } from "./return-to-service";

export const updateNode = pipeline((operation: HostOperation, plan: NodeUpdate) => {
    const context = updateContextOf(plan);
    return [
        disrupts(withoutRepairs(plan.sequence), "restart") ? checkVersions : refuseDuringVersionChange,
        step(checkBeforeUpdate, context),
        pipeline<HostOperation>(() => afterChecks(operation, withComparedSettings(operation, context))),
    ];
});

function afterChecks(operation: HostOperation, context: UpdateContext): Steps<HostOperation> {
    const { maintenance, repair, changes, sequence, resumes, rollback } = context;
    const { clusterFacts, hostFacts, nodeName } = operation;
    // These kinds of work are annotated on the node, and block other nodes' updates until it has recovered.
    const blockingWork = blockingWorkOf(context, sequence);
    const repairsNetwork = podNetworkDrift(hostFacts.podNetwork, nodeNamed(clusterFacts.nodes, nodeName)).length > 0;
    const repairs = repairsNetwork || startsK0s(repair.action) || repair.lostServer !== undefined;
    const isUnavailable =
        blockingWork.length > 0 || (rollback === undefined && disrupts(withoutRepairs(sequence), "restart"));
    const needsHealthCheck = isUnavailable || resumes || repairs;
    const stops = disrupts(sequence, "restart");
    // From here on, no error may claim that nothing was changed.
    const begun = { ...operation, wasAlreadyChanged: operation.wasAlreadyChanged || needsHealthCheck || changes.files };
    const proof = needsHealthCheck
        ? { onNewNode: [step(recordTurn, blockingWork, false), context.drain && cordonNode] }
        : undefined;
    const change = [
        stoppingK0s<HostOperation>(stops ? begun : undefined, step(changeNode, context, proof)),
        step(resumeService, context),
    ];
    const turn = [
        step(prepareTurn, context),
        around<HostOperation>(
            (_, run) => withResumeAdvice(operation, blockingWork, run),
            on(begun, [
                step(openTurn, context, blockingWork),
                change,
                !context.staysInMaintenance && step(closeTurn, context, blockingWork),
            ]),
        ),
    ];
    return [
        stops && step(checkExternalAddress, "stop"),
        !needsHealthCheck && on(begun, [change, repair.uncordon && awaitReverted]),
        needsHealthCheck && (isUnavailable ? around<HostOperation>(whileUnavailable, turn) : turn),
        // `from` is the first remaining step. "nothing" means that only the Pulumi state is out of date.
        maintenance?.from === "nothing" && step(completeMaintenance, maintenance),
        () => rememberRemovedId(operation, changes.previous),
        step(markExisting, needsHealthCheck || repair.action === "wait-ready"),
    ];
}

const prepareTurn = pipeline((operation: HostOperation, { upgrade, sequence, changes }: UpdateContext) => {
    const { kind, clusterFacts } = operation;
    const runsHook = upgrade?.restart === true && isInService(operation) && hasHook(operation, "beforeUpgrade");
    const isOnlyController = kind === "controller" && clusterFacts.members.length === 1;
    return [
        step(takeBaseline, { isUpgrade: upgrade !== undefined || hasUnfinishedUpgrade(operation) }),
        // Save the baseline first, because the hook may break the node and then fail. The hook may also run for long,
        // so check for Ctrl-C again after it.
        runsHook && [step(recordTurn, [], true), runBeforeUpgrade, () => operation.throwIfStopped?.()],
        // Back up before changing the cluster, so that the backup contains no cordon and no unfinished turn.
        upgrade?.isFirst
            ? step(backUpBeforeUpgrade, changes.previous)
            : isOnlyController && disrupts(sequence, "reboot") && step(backUpBefore, "reboot"),
    ];
});

const openTurn = pipeline(
    ({ inputs, hostFacts }: HostOperation, context: UpdateContext, blockingWork: readonly WorkKind[]) => {
        const { upgrade, maintenance } = context;
        const { current } = markerOf(hostFacts)?.maintenance ?? {};
        return [
            upgrade && step(recordUpgrade, upgrade),
            maintenance?.from === "commands" && recordMaintenance,
            step(recordTurn, blockingWork, blockingWork.includes("restart")),
            // `bootId` is recorded once the commands succeed. Without it, an earlier run's commands may still be
            // running.
            blockingWork.includes("maintenance") &&
                current !== undefined &&
                current.bootId === undefined &&
                waitForCommands,
            // Record the workloads even without a drain, because a reboot stops their pods too.
            context.drain ? drain : disrupts(context.sequence, "reboot") && step(recordWorkloads, inputs.drain.enabled),
        ];
    },
);

const resumeService = pipeline((operation: HostOperation, context: UpdateContext) => {
    const { clusterFacts, hostFacts, nodeName } = operation;
    // An interrupted turn or removal may have run `beforeStop`.
    const wasInterrupted = context.resumes || markerOf(hostFacts)?.operation !== undefined;
    const { previous, labels, taints } = context.changes;
    const isTainted = nodeNamed(clusterFacts.nodes, nodeName)?.annotations[EVICT_TAINT_ANNOTATION] !== undefined;
    return [
        labels && step(reconcileLabels, previous.labels),
        taints && step(reconcileTaints, previous.taints),
        step(returnToService, {
            stopped: disrupts(context.sequence, "restart") || wasInterrupted ? operation : undefined,
            isDrained: !context.staysInMaintenance && (context.drain || context.repair.uncordon || isTainted),
        }),
    ];
});

/** Verifies the node and ends its turn. Runs after the uncordon, because these steps may wait for pods on this node. */
const closeTurn = pipeline((operation: HostOperation, context: UpdateContext, blockingWork: readonly WorkKind[]) => {
    const maintenance = blockingWork.includes("maintenance") ? context.maintenance : undefined;
    const endsUpgrade = context.upgrade !== undefined || hasUnfinishedUpgrade(operation);
    const { changes, repair } = context;
    const healthCheckSteps = (followsHook: boolean): Steps<HostOperation> => {
        const proof = step(waitForPendingChecks, { followsHook, mayDeselect: changes.labels || changes.taints });
        return context.drain || repair.uncordon ? around(cordonIfBroken, proof) : proof;
    };
    return [
        // With upgrade hooks, do not check health yet: `beforeUpgrade` may have paused something that only
        // `afterUpgrade` resumes.
        !(endsUpgrade && hasUpgradeHooks(operation)) && healthCheckSteps(hasHook(operation, "afterStart")),
        waitForRotation,
        endsUpgrade && hasHook(operation, "afterUpgrade") && [runAfterUpgrade, healthCheckSteps(true)],
        (context.drain || context.resumes || disrupts(context.sequence, "reboot")) &&
            step(awaitDrainedWorkloads, maintenance?.from !== "release"),
        endsUpgrade && completeUpgrade,
        // "release" means that the program has abandoned the maintenance, so its verification is skipped.
        maintenance && [maintenance.from !== "release" && runVerification, step(completeMaintenance, maintenance)],
        step(releaseTurn, blockingWork),
    ];
});

/** Cordons the Node again if its system pods fail the health check, so that no further pods are scheduled on it. */
async function cordonIfBroken(operation: HostOperation, run: () => Promise<void>): Promise<void> {
    try {
        await run();
    } catch (error) {
        if (error instanceof MkeError && error.topic === "system-pods")
            await optional(operation.held.assertHeld().then(() => cordonNode(operation)));
        throw error;
    }
}

/**
 * False if an interrupted upgrade left the node down or drained. `beforeUpgrade` is then skipped, because a hook that
 * waits for healthy storage, for example, could never pass.
 */
function isInService({ hostFacts, clusterFacts, nodeName }: HostOperation): boolean {
    const { annotations = {} } = nodeNamed(clusterFacts.nodes, nodeName) ?? {};
    return hostFacts.status.state === "answers" && !(CORDON_ANNOTATION in annotations);
}

const HOW_TO_UNDO =
    "Commands under a new `maintenance.id` run on this node first. Removing `maintenance` returns it to service as it is, once it is healthy.";

async function withResumeAdvice(
    operation: HostOperation,
    work: readonly WorkKind[],
    run: () => Promise<void>,
): Promise<void> {
    try {
        await run();
    } catch (cause) {
        if (!(cause instanceof MkeError)) throw cause;
        const { nodeName } = operation;
        const stopped = `The rollout has stopped at ${nodeName}. Fix the cause and run \`pulumi up\` to resume, or replace the node.`;
        let error = cause;
        if (work.includes("upgrade"))
            error = cause.withAddedAdvice(`${stopped} ${howToRevert(operation)}`, "upgrade-failed");
        else if (work.includes("maintenance"))
            error = cause.withAddedAdvice(`${stopped} ${HOW_TO_UNDO}`, "maintenance-failed");
        else if (work.includes("restart")) error = cause.withAddedAdvice(stopped);
        if (cause.topic === "workloads") throw cause.withAddedAdvice(stopped);
        throw cause.topic === "system-pods" ? error.withAddedAdvice(overrideAdvice(nodeName)) : error;
    }
}

function howToRevert({ kind, clusterFacts }: HostOperation): string {
    return kind === "controller" && clusterFacts.members.length <= 2
        ? "While this controller is down there is no API, so it must be repaired on the host first."
        : "If no other node was upgraded, reverting `k0s.version` rolls this one back, provided that its data is still compatible.";
}
