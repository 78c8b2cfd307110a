/**
 * A k0s upgrade or a host maintenance runs as a rolling update (the "rollout"), in which each node waits in a queue for
 * its "turn". This file does the work that needs no turn and no lock: checking the node and copying files to it.
 * Problems are therefore found before the rollout takes any node out of service.
 *
 * An "ordinary update" below is an update that applies other inputs and repairs drift, without upgrade or maintenance.
 */
import { hasUpgradeOrMaintenance } from "../../decide/rollout/plan-node-update";
import type { Refusal } from "../../decide/plans/refusal";
import type { Facts } from "../../decide/tasks/facts";
import { decideUpdate, type UpdatePlan } from "../../decide/tasks/update";
import { NO_LOCK } from "../../lock/no-lock";
import { NO_OTHER_HOSTS, type OtherHosts, prepareUpgrade } from "../../pipelines/prepare-upgrade";
import { publishMaintenanceIds } from "../../stages/maintenance/progress";
import type { HostOperation } from "../../stages/operation";
import type { NodeOutputs } from "../../state/outputs";
import { gatherFacts } from "../reconcile/facts";
import { runRounds } from "../reconcile/loop";
import { openOtherControllers } from "../reconcile/operation";
import { planUntilStable } from "../reconcile/plan-until-stable";
import type { RoundOutcome } from "../reconcile/retry-policy";
import type { Session, NodeWithState } from "../reconcile/session";
import { catchStillUnreachable } from "../update/update-attempt";
import { inputChangesOf } from "../update/repair";
import { type QueuedTurn, rolloutQueueOf, turnOperationOf } from "../update/rollout-turn";
import { findFollowerHold, type FollowerHold } from "./follower-hold";
import { checkRemainingHosts } from "./remaining-hosts";
import { planDependentUpgrades } from "./start-upgrade";

/** The node is up to date, or needs an ordinary update first. */
interface NothingToPrepare {
    readonly kind: "nothing-to-prepare";
    /** The version of the k0s binary on the host, if known. */
    readonly version: string | undefined;
}

/**
 * Checks the node, copies any new k0s binary to its host, and returns the queue in which the node must wait. The first
 * controller to be upgraded also prepares its "dependents": the nodes that Pulumi updates only after that controller.
 */
export function prepareForRollout(
    node: NodeWithState,
    { followsRepair = false, isFollower = false } = {},
): Promise<QueuedTurn | NothingToPrepare | FollowerHold> {
    // The fallback if the only controller cannot start, or if a node that was unreachable is still unreachable. The
    // ordinary update then decides whether to fail or to just save the new inputs.
    const nothingToPrepare = (): NothingToPrepare => ({ kind: "nothing-to-prepare", version: undefined });
    // `runRounds` connects to the cluster and calls `checkAndStage`, with retries. "change" means not read-only.
    return runRounds(
        node,
        "change",
        (session) => checkAndStage(session, node.state, { followsRepair, isFollower }),
        nothingToPrepare,
    ).catch(catchStillUnreachable(node.state, nothingToPrepare));
}

/**
 * Plans once, without waiting for transient cluster states to pass. The upgrade or update that follows does that
 * waiting. After a repair, however, k0s may still be starting, and no update follows.
 */
async function checkAndStage(
    session: Session,
    olds: NodeOutputs,
    { followsRepair, isFollower }: Readonly<Record<"followsRepair" | "isFollower", boolean>>,
): Promise<RoundOutcome<QueuedTurn | NothingToPrepare | FollowerHold>> {
    const gather = (): Promise<Facts> => gatherFacts(session, "upgrade");
    const decide = (found: Facts): UpdatePlan | Refusal => decideUpdate(found, inputChangesOf(olds, found.inputs));
    const { facts, plan } = followsRepair
        ? await planUntilStable(session, gather, decide)
        : await gather().then((found) => ({ facts: found, plan: decide(found) }));
    const hold = isFollower ? await findFollowerHold(session, facts) : undefined;
    if (hold !== undefined) return { done: hold };
    // Fail only if the upgrade or maintenance itself is refused. The ordinary update handles other refusals.
    if (plan.kind === "refuse" && plan.refusesTurn === true) return { refused: plan };
    if (plan.kind !== "update-in-place" || !hasUpgradeOrMaintenance(plan))
        return { done: { kind: "nothing-to-prepare", version: facts.host?.binary?.version } };
    const round = { session, facts, plan, held: NO_LOCK };
    const operation = turnOperationOf(round);
    await prepareUpgrade(
        operation,
        plan,
        plan.upgrade?.isFirstController ? await openOtherHosts(session, operation) : NO_OTHER_HOSTS,
    );
    if (plan.upgrade?.isFirstController && plan.upgrade.restart)
        await checkRemainingHosts(session, operation, plan.upgrade);
    // If the maintenance commands have yet to run, record the node's history of maintenance IDs in an annotation. A
    // node that joins later uses that history to recognise a revert to an older ID.
    if (plan.maintenance?.nextStep === "commands") await publishMaintenanceIds(operation, plan.maintenance);
    return { done: { kind: "queued", queue: rolloutQueueOf(round) } };
}

/** Returns the hosts that the first upgraded controller checks: its dependents, and the remaining controllers. */
async function openOtherHosts(session: Session, operation: HostOperation): Promise<OtherHosts> {
    const dependents = await planDependentUpgrades(session, operation.clusterFacts);
    const dependentHosts = new Set(dependents.map(({ machine }) => machine.inputs.host));
    return {
        dependents,
        controllers: openOtherControllers(operation, session.run).filter(({ address }) => !dependentHosts.has(address)),
    };
}
