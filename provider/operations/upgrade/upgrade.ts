/** The two halves of one node's upgrade: the preparation, and the restart under its lock. */
import { awaitsJoin, type Blocked, blockForPendingJoins } from "../../decide/plans/pending-joins";
import { isDisruptive, PLANNING_MAINTENANCE } from "../../decide/plans/plan-maintenance";
import { PLANNING_UPGRADE } from "../../decide/plans/plan-upgrade";
import type { Refusal } from "../../decide/plans/refusal";
import { mostAway } from "../../decide/state/pool";
import { type Facts, withoutDead } from "../../decide/tasks/facts";
import { decideTurn, decideUpgrade, departingNodes, type UpgradePlan } from "../../decide/tasks/upgrade";
import { NO_LOCK } from "../../lock/no-lock";
import type { NodeInputs } from "../../model/inputs";
import { NO_OTHER_HOSTS, type OtherHosts, prepareUpgrade } from "../../pipelines/prepare-upgrade";
import { upgradeNode } from "../../pipelines/upgrade-node";
import type { HostOperation } from "../../stages/operation";
import type { FoundOutputs, NodeOutputs } from "../../state/outputs";
import { finishOperation } from "../found";
import { gatherFacts } from "../reconcile/facts";
import { reconcile, repeat } from "../reconcile/loop";
import { controllersOf, DEFAULT_POOL, hostOperationOf } from "../reconcile/operation";
import { successionOf } from "../reconcile/remove-dead";
import type { End } from "../reconcile/retry-policy";
import type { Session, StoredNode } from "../reconcile/session";
import type { Round } from "../reconcile/task";
import { ifStillUnreachable } from "../update/on-host";
import { editOf, withAbandonedUpgrade } from "../update/repair";
import { dependentsToUpgrade } from "./start-upgrade";

/** The nodes that a prepared node queues with, and how many of them are upgraded at a time. */
export interface Prepared {
    readonly group: string;
    readonly limit: number;
}

/** The node is up to date, or needs an ordinary update first. */
interface NotDue {
    readonly version: string | undefined;
}

export type UpgradeOutcome = { readonly upgraded: FoundOutputs } | { readonly deferred: string };

/** Checks the node and stages the binary. The first controller does so for the nodes that wait for it, too. */
export function prepare(node: StoredNode): Promise<Prepared | NotDue> {
    // If the cluster is down, the ordinary update decides whether to fail or to store the inputs.
    const notDue = (): NotDue => ({ version: undefined });
    return repeat(node, "change", (session) => checkAndStage(session, node.state), notDue).catch(
        ifStillUnreachable(node.state, notDue),
    );
}

/** Does not wait for transient states, because whichever operation follows does. */
async function checkAndStage(session: Session, olds: NodeOutputs): Promise<End<Prepared | NotDue>> {
    const facts = await gatherFacts(session, "upgrade");
    const plan = decideUpgrade(facts, editOf(olds, facts.inputs));
    if (plan.kind === "refuse" && [PLANNING_UPGRADE, PLANNING_MAINTENANCE].includes(plan.stage ?? ""))
        return { refused: plan };
    if (plan.kind !== "upgrade") return { done: { version: facts.host?.binary?.version } };
    const operation = upgradeOperation({ session, facts, plan, held: NO_LOCK });
    await prepareUpgrade(operation, plan, plan.isFirst ? await otherHosts(session, operation) : NO_OTHER_HOSTS);
    if (operation.kind === "controller") return { done: { group: "controllers", limit: 1 } };
    const { pool = DEFAULT_POOL } = facts.inputs;
    return { done: { group: `pool ${pool.name}`, limit: mostAway(pool, facts.nodeName, facts.cluster.nodes) } };
}

async function otherHosts(session: Session, operation: HostOperation): Promise<OtherHosts> {
    const dependents = await dependentsToUpgrade(session, operation.clusterFacts);
    const covered = new Set(dependents.map(({ machine }) => machine.inputs.host));
    return {
        dependents,
        controllers: controllersOf(operation, session.run).filter(({ address }) => !covered.has(address)),
    };
}

/** Upgrades a prepared node under its lock, unless something blocks it. */
export async function upgrade(node: StoredNode): Promise<UpgradeOutcome> {
    const { inputs, run } = node;
    const failures: unknown[] = [];
    const outcome = await reconcile<UpgradePlan | Blocked, UpgradeOutcome>(node, {
        action: "upgrade",
        plan: (facts) => planTurn(node, facts),
        onPlanned: (_, plan) => void (node.awaitsJoin = awaitsJoin(plan)),
        apply: async ({ plan, ...round }) => {
            if (plan.kind === "blocked") return { deferred: plan.what };
            const operation = upgradeOperation({ ...round, plan });
            Object.assign(node.progress, { begun: true, isResumable: true });
            await upgradeNode(operation, plan).catch((error: unknown) => {
                failures.push(error);
                throw error;
            });
            node.progress.isResumable = false;
            const found = await finishOperation(operation, run);
            return { upgraded: withAbandonedUpgrade(operation, inputs, { ...found, k0sVersion: plan.to }) };
        },
    }).catch((error: unknown) => {
        throw failures.at(-1) ?? error;
    });
    // A retry that cannot resume must not report that nothing was changed, or that the node merely waits.
    if ("deferred" in outcome && failures.length > 0) throw failures.at(-1);
    return outcome;
}

function planTurn({ run, state }: StoredNode, current: Facts): UpgradePlan | Blocked | Refusal {
    const decide = (facts: Facts): UpgradePlan | Blocked | Refusal => decideTurn(facts, editOf(state, facts.inputs));
    if (current.inputs.role === "worker") return decide(current);
    const succession = successionOf(run, current);
    const plan = withoutDead<UpgradePlan | Blocked>(current, succession, decide, ({ kind }) => kind === "upgrade");
    const stopsK0s = plan.kind === "upgrade" && (plan.restart || isDisruptive(plan.maintenance));
    return stopsK0s ? (blockForPendingJoins(current, plan) ?? plan) : plan;
}

/** An upgrade never continues after a failed drain, and always limits how many workers are unavailable. */
function upgradeOperation(round: Round<UpgradePlan>): HostOperation {
    const { requested } = round.facts;
    const inputs: NodeInputs = { ...requested, drain: { ...requested.drain, onFailure: "fail" } };
    return hostOperationOf({ ...round, isPooled: true, departing: departingNodes(round.facts).nodeNames }, { inputs });
}
