/**
 * Prepares a node for its upgrade or maintenance. Runs without a lock, before the rollout takes any node out of
 * service.
 */
import { PLANNING_MAINTENANCE } from "../../decide/plans/plan-maintenance";
import { hasScheduledWork } from "../../decide/plans/plan-turn";
import { PLANNING_UPGRADE } from "../../decide/plans/plan-upgrade";
import { decideUpdate } from "../../decide/tasks/update";
import { NO_LOCK } from "../../lock/no-lock";
import { NO_OTHER_HOSTS, type OtherHosts, prepareUpgrade } from "../../pipelines/prepare-upgrade";
import type { TurnQueue } from "../../run/rollout";
import { publishMaintenanceIds } from "../../stages/maintenance/progress";
import type { HostOperation } from "../../stages/operation";
import type { NodeOutputs } from "../../state/outputs";
import { gatherFacts } from "../reconcile/facts";
import { runRounds } from "../reconcile/loop";
import { openOtherControllers } from "../reconcile/operation";
import type { RoundOutcome } from "../reconcile/retry-policy";
import type { Session, StoredNode } from "../reconcile/session";
import { catchStillUnreachable } from "../update/update-attempt";
import { inputEditOf } from "../update/repair";
import { rolloutQueueOf, turnOperationOf } from "../update/rollout-turn";
import { planDependentUpgrades } from "./start-upgrade";

/** The node is up to date, or needs an ordinary update first. */
interface NothingToPrepare {
    /** The version of the k0s binary on the host, if known. */
    readonly version: string | undefined;
}

/**
 * Checks the node, copies the new k0s binary to it, and returns the rollout queue that it must wait in. The first
 * controller to be upgraded also prepares the nodes that depend on it.
 */
export function prepareForRollout(node: StoredNode): Promise<TurnQueue | NothingToPrepare> {
    // If the cluster is down, the ordinary update decides whether to fail or to store the inputs.
    const nothingToPrepare = (): NothingToPrepare => ({ version: undefined });
    return runRounds(node, "change", (session) => checkAndStage(session, node.state), nothingToPrepare).catch(
        catchStillUnreachable(node.state, nothingToPrepare),
    );
}

/**
 * Plans once, without waiting for transient cluster states to pass. The upgrade or update that follows does that
 * waiting.
 */
async function checkAndStage(session: Session, olds: NodeOutputs): Promise<RoundOutcome<TurnQueue | NothingToPrepare>> {
    const facts = await gatherFacts(session, "upgrade");
    const plan = decideUpdate(facts, inputEditOf(olds, facts.inputs));
    // Fail only if the upgrade or maintenance itself is refused. The ordinary update handles other refusals.
    if (plan.kind === "refuse" && [PLANNING_UPGRADE, PLANNING_MAINTENANCE].includes(plan.stage ?? ""))
        return { refused: plan };
    if (plan.kind !== "repair" || !hasScheduledWork(plan)) return { done: { version: facts.host?.binary?.version } };
    const round = { session, facts, plan, held: NO_LOCK };
    const operation = turnOperationOf(round);
    await prepareUpgrade(
        operation,
        plan,
        plan.upgrade?.isFirstController ? await openOtherHosts(session, operation) : NO_OTHER_HOSTS,
    );
    if (plan.maintenance?.nextStep === "commands") await publishMaintenanceIds(operation, plan.maintenance);
    return { done: rolloutQueueOf(round) };
}

async function openOtherHosts(session: Session, operation: HostOperation): Promise<OtherHosts> {
    const dependents = await planDependentUpgrades(session, operation.clusterFacts);
    const dependentHosts = new Set(dependents.map(({ machine }) => machine.inputs.host));
    return {
        dependents,
        controllers: openOtherControllers(operation, session.run).filter(({ address }) => !dependentHosts.has(address)),
    };
}
