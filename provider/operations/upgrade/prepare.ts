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
import { publishIds } from "../../stages/maintenance/progress";
import type { HostOperation } from "../../stages/operation";
import type { NodeOutputs } from "../../state/outputs";
import { gatherFacts } from "../reconcile/facts";
import { repeat } from "../reconcile/loop";
import { controllersOf } from "../reconcile/operation";
import type { RoundOutcome } from "../reconcile/retry-policy";
import type { Session, StoredNode } from "../reconcile/session";
import { ifStillUnreachable } from "../update/on-host";
import { editOf } from "../update/repair";
import { queueOf, turnOperationOf } from "../update/turn";
import { dependentsToUpgrade } from "./start-upgrade";

/** The node is up to date, or needs an ordinary update first. */
interface NotDue {
    /** The version of the k0s binary on the host, if known. */
    readonly version: string | undefined;
}

/**
 * Checks the node, copies the new k0s binary to it, and returns the rollout queue that it must wait in. The first
 * controller to be upgraded also prepares the nodes that depend on it.
 */
export function prepare(node: StoredNode): Promise<TurnQueue | NotDue> {
    // If the cluster is down, the ordinary update decides whether to fail or to store the inputs.
    const notDue = (): NotDue => ({ version: undefined });
    return repeat(node, "change", (session) => checkAndStage(session, node.state), notDue).catch(
        ifStillUnreachable(node.state, notDue),
    );
}

/**
 * Plans once, without waiting for transient cluster states to pass. The upgrade or update that follows does that
 * waiting.
 */
async function checkAndStage(session: Session, olds: NodeOutputs): Promise<RoundOutcome<TurnQueue | NotDue>> {
    const facts = await gatherFacts(session, "upgrade");
    const plan = decideUpdate(facts, editOf(olds, facts.inputs));
    if (plan.kind === "refuse" && [PLANNING_UPGRADE, PLANNING_MAINTENANCE].includes(plan.stage ?? ""))
        return { refused: plan };
    if (plan.kind !== "repair" || !hasScheduledWork(plan)) return { done: { version: facts.host?.binary?.version } };
    const round = { session, facts, plan, held: NO_LOCK };
    const operation = turnOperationOf(round);
    await prepareUpgrade(
        operation,
        plan,
        plan.upgrade?.isFirst ? await otherHosts(session, operation) : NO_OTHER_HOSTS,
    );
    if (plan.maintenance?.from === "commands") await publishIds(operation, plan.maintenance);
    return { done: queueOf(round) };
}

async function otherHosts(session: Session, operation: HostOperation): Promise<OtherHosts> {
    const dependents = await dependentsToUpgrade(session, operation.clusterFacts);
    const covered = new Set(dependents.map(({ machine }) => machine.inputs.host));
    return {
        dependents,
        controllers: controllersOf(operation, session.run).filter(({ address }) => !covered.has(address)),
    };
}
