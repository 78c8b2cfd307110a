import { PLANNING_UPGRADE } from "../decide/plans/plan-upgrade";
import { isRefusal, type Refusal } from "../decide/plans/refusal";
import { WOBBLE_MS } from "../decide/state/cluster-health";
import { mostAway } from "../decide/state/pool";
import { NO_LOCK } from "../lock/no-lock";
import { type NodeInputs, type PoolInputs } from "../model/inputs";
import { NO_OTHER_HOSTS, type OtherHosts, prepareUpgrade } from "../pipelines/prepare-upgrade";
import { upgradeNode } from "../pipelines/upgrade-node";
import { recordResource } from "../stages/membership/record-resource";
import type { HostOperation, Operation } from "../stages/operation";
import type { FoundOutputs, NodeOutputs } from "../state/outputs";
import { controllers } from "./add-node";
import { reconcile, repeat } from "./reconcile/loop";
import { withAbandonedUpgrade } from "./apply-update";
import { knowledgeOf } from "./decide";
import { decideUpgrade, departingNodes, type UpgradePlan } from "./decide-upgrade";
import { foundReady } from "./found";
import { look, type Situation } from "./look";
import { planWithoutDead, successionOf } from "./remove-dead";
import type { End } from "./retry-policy";
import type { Node, Session } from "./session";
import { type Decided, settled, type Passing } from "./settled";
import { dependentsToUpgrade } from "./start-upgrade";
import { ifStillUnreachable } from "./store-while-down";
import { onHost, operationOf, type LockedSession } from "./under-lock";
import type { UpdatePlan } from "./decide-update";

/** Workers without `maxUnavailable` are upgraded, or restarted by `restartTriggers`, one at a time. */
const DEFAULT_POOL: PoolInputs = { name: "upgrade", maxUnavailable: 1 };

/** API servers can fail their health check briefly after another controller's restart. */
const RECOVERY_SECONDS = 10;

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
export function prepare(node: Node, olds: NodeOutputs): Promise<Prepared | NotDue> {
    // If the cluster is down, the ordinary update decides whether to fail or to store the inputs.
    const notDue = (): NotDue => ({ version: undefined });
    return repeat(node, "change", (session) => checkAndStage(node, olds, session), notDue).catch(
        ifStillUnreachable(olds, notDue),
    );
}

async function checkAndStage(node: Node, olds: NodeOutputs, session: Session): Promise<End<Prepared | NotDue>> {
    const decided = await settled(
        session,
        () => look(session, olds),
        (situation) => {
            const plan = decideUpgrade(session, situation, knowledgeOf(olds), olds);
            // Whichever operation follows waits for transient states itself.
            return { ...plan, lookAgain: false };
        },
    );
    if ("again" in decided) return decided;
    const { plan, situation } = decided;
    if (plan.kind === "refuse" && plan.stage === PLANNING_UPGRADE) return { refused: plan };
    if (plan.kind !== "upgrade") return { done: { version: situation.host?.binary?.version } };
    const operation = upgradeOperation(node, olds, { plan, situation }, { session, held: NO_LOCK });
    await prepareUpgrade(operation, plan, plan.isFirst ? await otherHosts(session, operation) : NO_OTHER_HOSTS);
    if (operation.kind === "controller") return { done: { group: "controllers", limit: 1 } };
    const { pool = DEFAULT_POOL } = node.inputs;
    return {
        done: { group: `pool ${pool.name}`, limit: mostAway(pool, situation.nodeName, situation.cluster.nodes) },
    };
}

async function otherHosts(session: Session, operation: HostOperation): Promise<OtherHosts> {
    const dependents = await dependentsToUpgrade(session, operation.clusterFacts);
    const covered = new Set(dependents.map(({ machine }) => machine.inputs.host));
    return {
        dependents,
        controllers: controllers(operation, session.run).filter(({ address }) => !covered.has(address)),
    };
}

/** Upgrades a prepared node under its lock, unless something blocks it. */
export async function upgrade(node: Node, olds: NodeOutputs): Promise<UpgradeOutcome> {
    const failures: unknown[] = [];
    const outcome = await attemptUpgrade(node, olds, (error) => failures.push(error)).catch((error: unknown) => {
        throw failures.at(-1) ?? error;
    });
    // A retry that cannot resume must not report that nothing was changed, or that the node merely waits.
    if ("deferred" in outcome && failures.length > 0) throw failures.at(-1);
    return outcome;
}

function attemptUpgrade(node: Node, olds: NodeOutputs, onFailure: (error: unknown) => void): Promise<UpgradeOutcome> {
    const { inputs, run } = node;
    return reconcile<UpgradePlan | Blocked, UpgradeOutcome>(node, {
        action: "upgrade",
        remembered: olds,
        plan: (session, seen) => {
            const plan = (situation: Situation): UpgradePlan | Blocked | Refusal =>
                orBlocked(decideUpgrade(session, situation, knowledgeOf(olds, seen.record), olds));
            if (inputs.role === "worker") return plan(seen.situation);
            return planWithoutDead(node, seen.situation, successionOf(session, seen), {
                plan,
                isBlocked: ({ kind }) => kind === "upgrade",
            });
        },
        apply: async ({ situation, plan }, locked) => {
            if (plan.kind === "blocked") return { deferred: plan.what };
            const operation = upgradeOperation(node, olds, { situation, plan }, locked);
            Object.assign(node.progress, { begun: true, isResumable: true });
            try {
                await upgradeNode(operation, plan);
            } catch (error) {
                onFailure(error);
                throw error;
            }
            node.progress.isResumable = false;
            const found = await foundReady(operation, run);
            await recordResource(operation, found.memberId, run.program.lifecycleOf(inputs.owner));
            return { upgraded: withAbandonedUpgrade(operation, inputs, { ...found, k0sVersion: plan.to }) };
        },
    });
}

/** Decided again under the lock, where no other controller is joining or leaving. */
interface Blocked extends Passing {
    readonly kind: "blocked";
    readonly what: string;
}

function orBlocked(plan: UpgradePlan | UpdatePlan | Refusal): UpgradePlan | Blocked | Refusal {
    if (isRefusal(plan)) return plan;
    if (plan.kind !== "upgrade")
        return {
            kind: "blocked",
            what: plan.drift.join("; ") || "the node changed while it was queued",
            lookAgain: true,
        };
    const { blockers } = plan;
    if (blockers.length === 0) return plan;
    const what = blockers.map((blocker) => blocker.what).join("; ");
    const isTransient = blockers.every(({ transient }) => transient);
    const lookAgain = blockers.every(({ transient, topic }) => transient || topic === "unhealthy-bystander");
    return { kind: "blocked", what, lookAgain, lookAgainFor: isTransient ? WOBBLE_MS / 1000 : RECOVERY_SECONDS };
}

/** An upgrade never continues after a failed drain, and always limits how many workers are unavailable. */
function upgradeOperation(
    node: Node,
    olds: NodeOutputs,
    { situation, plan }: Decided<UpgradePlan>,
    locked: LockedSession,
): HostOperation {
    const inputs: NodeInputs = { ...node.inputs, drain: { ...node.inputs.drain, onFailure: "fail" } };
    const departing = departingNodes(locked.session, situation.cluster).nodeNames;
    return onHost(
        { ...pooledOperation(node, { ...locked, departing }, situation, olds), inputs },
        locked.session,
        plan.host,
    );
}

/** An operation in which a worker without `maxUnavailable` waits for the other such workers. */
export function pooledOperation(node: Node, locked: LockedSession, situation: Situation, olds: NodeOutputs): Operation {
    const { inputs } = locked.session;
    const pooled = inputs.role === "worker" ? { ...inputs, pool: inputs.pool ?? DEFAULT_POOL } : inputs;
    const session = { ...locked.session, inputs: pooled };
    return { ...operationOf(node, { ...locked, session }, situation, olds), inputs };
}
