/**
 * The reconcile task of an update. It applies changed inputs and repairs drift, or rebuilds the node: removes it and
 * joins it again.
 */
import { MkeError, RefusedError } from "../../basics/errors";
import { hasScheduledWork } from "../../decide/plans/plan-turn";
import type { RebuildRemoval } from "../../decide/plans/rebuild";
import type { Refusal } from "../../decide/plans/refusal";
import { livenessOf } from "../../decide/state/dead";
import { isOtherMachine } from "../../decide/state/identity";
import type { Edit } from "../../decide/tasks/changes";
import type { Facts, Plan } from "../../decide/tasks/facts";
import { UNREACHABLE, withDrift } from "../../decide/tasks/refresh";
import { decideUpdate, nameAfterRebuild, type UpdatePlan } from "../../decide/tasks/update";
import type { NodeInputs } from "../../model/inputs";
import type { FoundOutputs, KnownNode } from "../../model/outputs";
import type { WorkKind } from "../../model/turn";
import { checkAheadOfJoin } from "../../pipelines/before-join";
import { mayRemoveDead } from "../../run/permissions";
import type { TurnQueue } from "../../run/rollout";
import { recordResource } from "../../stages/membership/record-resource";
import { changedInputs, isStoredOnly, requestsRestart } from "../../state/diff";
import { inputsOf, type NodeOutputs } from "../../state/outputs";
import { joinAfterRebuild } from "../create/candidate";
import { addUnderHeldLock, awaitFirstBoot, type JoinOptions } from "../create/join";
import { observedOutputsIn } from "../found";
import { operationOf, type RoundWithPoolLimit, withPoolSlot } from "../reconcile/operation";
import { successionOf } from "../reconcile/remove-dead";
import { removeNode } from "../reconcile/remove-node";
import type { StoredNode } from "../reconcile/session";
import type { Round, Task } from "../reconcile/task";
import { prepareUpgradeByJoin } from "../upgrade/start-upgrade";
import { applyTurn, blockedBy, type BlockedTurn, queueOf } from "./turn";

/** Changes of these inputs need the cluster, but not the host. */
const CLUSTER_SIDE = ["cluster", "lifecycle"];

/** `store` only saves the new inputs, because the host is unreachable. `BlockedTurn` defers the update. */
export type RepairPlan = UpdatePlan | BlockedTurn | (Plan & { readonly kind: "store" });

/**
 * `renamed` holds the state of a worker that a rebuild has removed. The caller must join it under its new name, which
 * has a different lock.
 */
export type Repaired = FoundOutputs | { readonly renamed: KnownNode } | BlockedTurn | TurnQueue;

export interface Attempt {
    /**
     * The work that this attempt skips. Empty if this attempt performs an upgrade or maintenance that has been
     * prepared.
     */
    readonly postponed: readonly WorkKind[];
    /**
     * True if the rollout has admitted this node. Otherwise a plan that disrupts a healthy node only returns the queue
     * to wait in.
     */
    readonly hasTurn: boolean;
}

export function repairTask(
    node: StoredNode,
    options: JoinOptions,
    attempt: Attempt,
    onFailedTurn: (error: unknown) => void,
): Task<RepairPlan, Repaired> {
    const { run, state: olds } = node;
    const queue = ({ plan, ...round }: Round<RepairPlan>): TurnQueue | undefined =>
        plan.kind === "repair" && plan.isVoluntary && !attempt.hasTurn && !node.progress.begun
            ? queueOf({ ...round, plan })
            : undefined;
    return {
        action: attempt.postponed.length === 0 ? "upgrade" : "update",
        plan: (facts) => planAttempt(node, facts, attempt),
        onPlanned: (_, plan) => {
            node.mayRebuild = plan.kind === "rebuild" || plan.kind === "refuse";
            node.awaitsJoin = plan.kind === "blocked" && plan.awaitsJoin === true;
        },
        resultWithoutLock: queue,
        // Do not lock the machine of a worker that will be renamed. Its join takes the lock for the new name first, and
        // then the machine's.
        locksMachine: (facts) => nameAfterRebuild(facts) === facts.nodeName,
        prepare: async (round) => {
            if (round.plan.kind !== "rebuild") return;
            await awaitFirstBoot(round);
            await prepareUpgradeByJoin(round);
        },
        apply: async ({ plan, ...round }) => {
            if (plan.kind === "blocked") return plan;
            if (plan.kind === "finish") return addUnderHeldLock(options, { ...round, plan });
            if (plan.kind === "rebuild") return rebuild(options, { ...round, plan });
            if (plan.kind === "repair") {
                try {
                    return queue({ ...round, plan }) ?? (await applyTurn({ ...round, plan }));
                } catch (error) {
                    if (plan.isVoluntary || plan.resumes) onFailedTurn(error);
                    throw error;
                }
            }
            await recordResource(operationOf(round), olds.memberId, run.program.lifecycleOf(node.inputs));
            const why = round.facts.unreachable ?? UNREACHABLE;
            round.session.log.warn(`${why}; its settings are stored, and the drift remains`);
            return { ...withDrift(observedOutputsIn(olds), "unreachable", [UNREACHABLE]), origin: undefined };
        },
    };
}

function planAttempt({ run, state }: StoredNode, facts: Facts, { postponed, hasTurn }: Attempt): RepairPlan | Refusal {
    const edit = { ...editOf(state, facts.inputs), postponed };
    const isPrepared = postponed.length === 0;
    if (!isPrepared && mayStoreWhileDown(facts, edit)) return { kind: "store", shouldRecheck: false };
    const plan = decideUpdate(facts, edit, facts.inputs.role === "worker" ? undefined : successionOf(run, facts));
    if (plan.kind === "refuse" || !hasTurn) return plan;
    if (plan.kind === "repair" && (!isPrepared || hasScheduledWork(plan))) return blockedBy(plan) ?? plan;
    const what = plan.drift.join("; ") || "the node changed while it was queued";
    return isPrepared ? { kind: "blocked", what, shouldRecheck: true } : plan;
}

export function editOf(olds: NodeOutputs, inputs: NodeInputs): Edit {
    const previous = inputsOf(olds);
    return {
        previous,
        changed: changedInputs({ ...olds }, { ...inputs }),
        requestsRestart: requestsRestart(previous, inputs),
    };
}

/**
 * True if an update can succeed while the host is unreachable, because none of the changed inputs needs the host. If no
 * input changed, this is true only for a dead node that the user permits removing. Failing that node's update would
 * stop Pulumi before it repairs the other nodes.
 */
export function mayStoreWhileDown(facts: Facts, { changed }: Edit): boolean {
    if (facts.host !== undefined || facts.otherHostKey === true || facts.loginRejected === true) return false;
    if (changed.length > 0) return isStoredOnly(changed.filter((input) => !CLUSTER_SIDE.includes(input)));
    return mayRemoveDead(facts.inputs) && livenessOf(facts.state, facts.cluster).livenessState === "dead";
}

/**
 * Removes what is left of the node and joins its host again, under the same lock (safety.md 12). If the run is killed
 * in between, the next update finds a blank host and joins it. A worker whose name changes releases its lock before the
 * join, because two workers that swapped names would otherwise deadlock.
 */
async function rebuild(
    { failed }: JoinOptions,
    round: Round<UpdatePlan & { readonly kind: "rebuild" }>,
): Promise<Repaired> {
    const { session, facts, plan } = round;
    await checkRebuild(round);
    const { host, state: old } = facts;
    const { token = "", clusterId, caFingerprint } = old;
    const kept = host !== undefined && isOtherMachine(host, old) ? { token, clusterId, caFingerprint } : old;
    const state: KnownNode = {
        ...kept,
        memberId: undefined,
        machineId: undefined,
        hostKey: host?.hostKey,
        origin: "rebuilt",
    };
    const remove = (pooled: RoundWithPoolLimit): Promise<void> => {
        session.log.line(`rebuild: ${plan.drift.join("; ")}`, "quiet");
        return removeNode({ ...pooled, plan: plan.removal }, { recordAs: "rebuild" });
    };
    if (nameAfterRebuild(facts) !== facts.nodeName) return remove(round).then(() => ({ renamed: state }));
    return withPoolSlot(round, async () => {
        await remove({ ...round, hasSlot: true });
        return addUnderHeldLock(
            { failed, isRepair: true },
            { ...round, session: { ...session, state }, hasSlot: true },
        );
    });
}

/** A rebuild removes nothing unless the host could join again (safety.md 12). */
async function checkRebuild(round: Round<RebuildRemoval>): Promise<void> {
    const { host } = round.facts;
    if (host === undefined) return;
    try {
        await checkAheadOfJoin(...joinAfterRebuild(round, host));
    } catch (error) {
        if (!(error instanceof MkeError) || error.retryable) throw error;
        throw new RefusedError({ ...error.details, what: `it cannot be added again: ${error.details.what}` });
    }
}
