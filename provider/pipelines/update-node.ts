/**
 * Every change to a running node (safety.md 36):
 *
 *     check → record the baseline → drain → change → prove → uncordon → verify → clear the record
 */
import { MkeError } from "../basics/errors";
import { CORDON_ANNOTATION, EVICT_TAINT_ANNOTATION } from "../decide/host/names";
import { podNetworkDrift } from "../decide/host/pod-network";
import { isDisruptive } from "../decide/plans/plan-maintenance";
import { needsNoRepair } from "../decide/plans/repair-plan";
import { markerOf } from "../decide/state/identity";
import type { NodeUpdate } from "../decide/tasks/update";
import { overrideAdvice } from "../model/health";
import { nodeNamed } from "../model/named";
import type { Work } from "../model/turn";
import { checkVersions, refuseWhileVersionsMove } from "../stages/checks/check-versions";
import { checkExternalAddress } from "../stages/checks/external-address";
import { waitForRotation } from "../stages/checks/rotation";
import { takeBaseline } from "../stages/health/baseline";
import { runAfterStart, runAfterUpgrade, runBeforeUpgrade } from "../stages/hooks";
import { runVerification, waitForCommands } from "../stages/maintenance/commands";
import { completeMaintenance, recordMaintenance, rememberRemovedId } from "../stages/maintenance/progress";
import { backUpBefore } from "../stages/membership/backup";
import { cordonNode, liftOwnCordon } from "../stages/node/drain-node";
import { reconcileLabels, reconcileTaints } from "../stages/node/mark-node";
import { waitForPendingChecks } from "../stages/node/wait-for-node";
import type { HostOperation } from "../stages/operation";
import { recordTurn, releaseTurn } from "../stages/record-turn";
import { completeUpgrade, hasUnfinishedUpgrade, recordUpgrade } from "../stages/upgrade/progress";
import { checkBeforeUpdate, reinstallOf, type UpdateContext, updateContextOf } from "./before-update";
import { changeNode } from "./change-node";
import { drain, stoppingK0s, whileUnavailable } from "./drain";
import { around, on, pipeline, step, type Steps } from "./pipeline";
import { markExisting, startsK0s } from "./reconcile-node";

export const updateNode = pipeline((_: HostOperation, plan: NodeUpdate) => {
    const context = updateContextOf(plan);
    return [
        plan.disruption === "none" ? refuseWhileVersionsMove : checkVersions,
        step(checkBeforeUpdate, context),
        step(applyUpdate, context),
    ];
});

const applyUpdate = pipeline((operation: HostOperation, context: UpdateContext) => {
    const { upgrade, maintenance, repair, changes, disruption, resumes } = context;
    const { kind, clusterFacts, hostFacts, nodeName } = operation;
    const work = workOf(context);
    const repairsNetwork = podNetworkDrift(hostFacts.podNetwork, nodeNamed(clusterFacts.nodes, nodeName)).length > 0;
    const isUnavailable = work.length > 0 || reinstallOf(context)?.restart === true;
    const needsProof =
        isUnavailable || resumes || repairsNetwork || startsK0s(repair.action) || repair.lostServer !== undefined;
    const rebootsOnlyController = disruption === "reboot" && kind === "controller" && clusterFacts.members.length === 1;
    // From here on, no error may claim that nothing was changed.
    const begun = { ...operation, begunBefore: operation.begunBefore || needsProof || changes.files };
    const turn = around<HostOperation>(
        (_, run) => withNextStep(operation, work, run),
        on(begun, step(takeTurn, context, work)),
    );
    return [
        stopsK0s(context) && step(checkExternalAddress, "stop"),
        upgrade?.restart && isInService(operation) && runBeforeUpgrade,
        // Before any change, so that a restored cluster has no cordon and no turn in progress.
        upgrade?.isFirst ? step(backUpBefore, "upgrade") : rebootsOnlyController && step(backUpBefore, "reboot"),
        !needsProof && on(begun, step(changeAndUncordon, context, [])),
        needsProof && (isUnavailable ? around<HostOperation>(whileUnavailable, turn) : turn),
        maintenance?.from === "nothing" && step(completeMaintenance, maintenance),
        () => rememberRemovedId(operation, changes.previous),
        step(markExisting, needsProof || repair.action === "wait-ready"),
    ];
});

function stopsK0s(context: UpdateContext): boolean {
    const { upgrade, rollback, maintenance, repair } = context;
    const restarts = [
        upgrade?.restart,
        reinstallOf(context)?.restart,
        repair.isPreventive,
        repair.action === "restart",
    ].includes(true);
    return restarts || rollback !== undefined || isDisruptive(maintenance);
}

/** What holds the other nodes back until this turn has completed. The repair of a node that was broken before holds none back. */
function workOf(context: UpdateContext): Work[] {
    const { upgrade, maintenance, repair } = context;
    const restarts = needsNoRepair(repair) && (repair.isPreventive === true || reinstallOf(context)?.restart === true);
    const work: Work[] = [];
    if (upgrade !== undefined) work.push("upgrade");
    if (maintenance !== undefined && maintenance.from !== "nothing") work.push("maintenance");
    return work.length === 0 && restarts ? ["restart"] : work;
}

const takeTurn = pipeline((operation: HostOperation, context: UpdateContext, work: readonly Work[]) => {
    const { upgrade, staysOpen } = context;
    const maintenance = work.includes("maintenance") ? context.maintenance : undefined;
    const endsUpgrade = upgrade !== undefined || hasUnfinishedUpgrade(operation);
    const { current } = markerOf(operation.hostFacts)?.maintenance ?? {};
    return [
        step(takeBaseline, { isUpgrade: endsUpgrade }),
        upgrade && step(recordUpgrade, upgrade),
        maintenance?.from === "commands" && recordMaintenance,
        step(recordTurn, work, work.includes("restart")),
        maintenance && current !== undefined && current.bootId === undefined && waitForCommands,
        context.drain && drain,
        step(changeAndUncordon, context, [step(recordTurn, work, false), context.drain && cordonNode]),
        // These follow the uncordon, because they may wait for pods on this node.
        !staysOpen && [
            waitForPendingChecks,
            waitForRotation,
            endsUpgrade && [runAfterUpgrade, completeUpgrade],
            maintenance && [maintenance.from !== "release" && runVerification, step(completeMaintenance, maintenance)],
            step(releaseTurn, work),
        ],
    ];
});

const changeAndUncordon = pipeline(
    (operation: HostOperation, context: UpdateContext, onNewNode: Steps<HostOperation>) => {
        const { clusterFacts, hostFacts, nodeName } = operation;
        // An interrupted turn or removal may have run `beforeStop`.
        const wasInterrupted = context.resumes || markerOf(hostFacts)?.operation !== undefined;
        const { previous, labels, taints } = context.changes;
        const isTainted = nodeNamed(clusterFacts.nodes, nodeName)?.annotations[EVICT_TAINT_ANNOTATION] !== undefined;
        return [
            stoppingK0s<HostOperation>(stopsK0s(context) ? operation : undefined, step(changeNode, context, onNewNode)),
            (stopsK0s(context) || wasInterrupted) && runAfterStart,
            labels && step(reconcileLabels, previous.labels),
            taints && step(reconcileTaints, previous.taints),
            !context.staysOpen && (context.drain || context.repair.uncordon || isTainted) && liftOwnCordon,
        ];
    },
);

/** An interrupted upgrade may have left the node down or drained. A hook that waits for healthy storage could then never pass. */
function isInService({ hostFacts, clusterFacts, nodeName }: HostOperation): boolean {
    const { annotations = {} } = nodeNamed(clusterFacts.nodes, nodeName) ?? {};
    return hostFacts.status.state === "answers" && !(CORDON_ANNOTATION in annotations);
}

const HOW_TO_UNDO =
    "Commands under a new `maintenance.id` run on this node first. Removing `maintenance` returns it to service as it is, once it is healthy.";

async function withNextStep(operation: HostOperation, work: readonly Work[], run: () => Promise<void>): Promise<void> {
    try {
        await run();
    } catch (cause) {
        if (!(cause instanceof MkeError)) throw cause;
        const { nodeName } = operation;
        const stopped = `The rollout has stopped at ${nodeName}. Fix the cause and run \`pulumi up\` to resume, or replace the node.`;
        let error = cause;
        if (work.includes("upgrade")) error = cause.advising(`${stopped} ${howToRevert(operation)}`, "upgrade-failed");
        else if (work.includes("maintenance"))
            error = cause.advising(`${stopped} ${HOW_TO_UNDO}`, "maintenance-failed");
        else if (work.includes("restart")) error = cause.advising(stopped);
        throw cause.topic === "system-pods" ? error.advising(overrideAdvice(nodeName)) : error;
    }
}

function howToRevert({ kind, clusterFacts }: HostOperation): string {
    return kind === "controller" && clusterFacts.members.length <= 2
        ? "While this controller is down there is no API, so it must be repaired on the host first."
        : "If no other node was upgraded, reverting `k0s.version` rolls this one back, provided that its data is still compatible.";
}
