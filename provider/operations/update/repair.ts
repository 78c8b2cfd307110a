/**
 * The reconcile task of an update. It applies changed inputs and repairs drift, or rebuilds the node: removes it and
 * joins it again. An update that disrupts a healthy node must wait for its "turn" in the rolling update.
 */
import { MkeError, RefusedError } from "../../basics/errors";
import { hasScheduledWork } from "../../decide/plans/plan-turn";
import type { RebuildRemoval } from "../../decide/plans/rebuild";
import type { Refusal } from "../../decide/plans/refusal";
import { livenessOf } from "../../decide/state/dead-nodes";
import { isOtherMachine } from "../../decide/state/identity";
import type { InputChanges } from "../../decide/tasks/changes";
import type { Facts, Plan } from "../../decide/tasks/facts";
import { UNREACHABLE_DRIFT, withDrift } from "../../decide/tasks/refresh";
import { decideUpdate, nameAfterRebuild, type UpdatePlan } from "../../decide/tasks/update";
import type { NodeInputs } from "../../model/inputs";
import type { ObservedOutputs, KnownNode } from "../../model/outputs";
import type { TurnKind } from "../../model/rollout-turn";
import { rehearseJoin } from "../../pipelines/join-checks";
import { mayRemoveDead } from "../../run/permissions";
import type { TurnQueue } from "../../run/rollout";
import { recordResourceOptions } from "../../stages/membership/record-resource";
import { changedInputs, isStateOnlyChange, requestsRestart } from "../../state/diff";
import { inputsFromOutputs, type NodeOutputs } from "../../state/outputs";
import { simulateRebuildJoin } from "../create/simulate-join";
import { addUnderHeldLock, replanAfterCloudInit, type JoinOptions } from "../create/join";
import { pickObservedOutputs } from "../observed-outputs";
import { operationOf, type RoundWithPoolLimit, withPoolSlot } from "../reconcile/operation";
import { replacementContextOf } from "../reconcile/remove-dead";
import { removeNode } from "../reconcile/remove-node";
import type { StoredNode } from "../reconcile/session";
import type { Round, Task } from "../reconcile/task";
import { prepareUpgradeByJoin } from "../upgrade/start-upgrade";
import { applyTurn, blockedTurnOf, type BlockedTurn, rolloutQueueOf } from "./rollout-turn";

/** Changes of these inputs need the cluster, but not the host. */
const CLUSTER_ONLY_INPUTS = ["cluster", "lifecycle"];

/** `store` only saves the new inputs, because the host is unreachable. `BlockedTurn` defers the update. */
export type RepairPlan = UpdatePlan | BlockedTurn | (Plan & { readonly kind: "store" });

/**
 * `renamed` holds the state of a worker that a rebuild has removed. The caller must join it under its new name, which
 * has a different lock.
 */
export type RepairResult = ObservedOutputs | { readonly renamed: KnownNode } | BlockedTurn | TurnQueue;

export interface UpdateAttempt {
    /**
     * The work that this attempt skips. Empty if this attempt performs an upgrade or maintenance that has been
     * prepared.
     */
    readonly postponed: readonly TurnKind[];
    /**
     * True if the rollout has admitted this node. Otherwise a plan that disrupts a healthy node only returns the queue
     * to wait in.
     */
    readonly hasTurn: boolean;
}

export function repairTask(
    node: StoredNode,
    options: JoinOptions,
    attempt: UpdateAttempt,
    onFailedTurn: (error: unknown) => void,
): Task<RepairPlan, RepairResult> {
    const { run, state: olds } = node;
    // A "voluntary" disruption comes from a change to the program rather than from a fault, so it can wait.
    const findRequiredQueue = ({ plan, ...round }: Round<RepairPlan>): TurnQueue | undefined =>
        plan.kind === "repair" && plan.isVoluntary && !attempt.hasTurn && !node.progress.begun
            ? rolloutQueueOf({ ...round, plan })
            : undefined;
    return {
        action: attempt.postponed.length === 0 ? "upgrade" : "update",
        plan: (facts) => planAttempt(node, facts, attempt),
        onPlanned: (_, plan) => {
            node.mayRebuild = plan.kind === "rebuild" || plan.kind === "refuse";
            node.awaitsJoin = plan.kind === "blocked" && plan.awaitsJoin === true;
        },
        resultWithoutLock: findRequiredQueue,
        // Do not lock the machine of a worker that will be renamed. Its join takes the lock for the new name first, and
        // then the machine's.
        locksMachine: (facts) => nameAfterRebuild(facts) === facts.nodeName,
        prepare: async (round) => {
            if (round.plan.kind !== "rebuild") return;
            await replanAfterCloudInit(round);
            await prepareUpgradeByJoin(round);
        },
        apply: async ({ plan, ...round }) => {
            if (plan.kind === "blocked") return plan;
            if (plan.kind === "finish") return addUnderHeldLock(options, { ...round, plan });
            if (plan.kind === "rebuild") return rebuild(options, { ...round, plan });
            if (plan.kind === "repair") {
                try {
                    return findRequiredQueue({ ...round, plan }) ?? (await applyTurn({ ...round, plan }));
                } catch (error) {
                    if (plan.isVoluntary || plan.resumes) onFailedTurn(error);
                    throw error;
                }
            }
            await recordResourceOptions(operationOf(round), olds.memberId, run.program.lifecycleOf(node.inputs));
            const reason = round.facts.unreachableReason ?? UNREACHABLE_DRIFT;
            round.session.log.warn(`${reason}; its settings are stored, and the drift remains`);
            return { ...withDrift(pickObservedOutputs(olds), "unreachable", [UNREACHABLE_DRIFT]), origin: undefined };
        },
    };
}

function planAttempt(
    { run, state }: StoredNode,
    facts: Facts,
    { postponed, hasTurn }: UpdateAttempt,
): RepairPlan | Refusal {
    const edit = { ...inputEditOf(state, facts.inputs), postponed };
    const isPrepared = postponed.length === 0;
    if (!isPrepared && canUpdateWithoutHost(facts, edit)) return { kind: "store", shouldRecheck: false };
    const plan = decideUpdate(
        facts,
        edit,
        facts.inputs.role === "worker" ? undefined : replacementContextOf(run, facts),
    );
    if (plan.kind === "refuse" || !hasTurn) return plan;
    if (plan.kind === "repair" && (!isPrepared || hasScheduledWork(plan))) return blockedTurnOf(plan) ?? plan;
    // If an upgrade or maintenance was prepared but the new plan no longer includes it, defer it.
    const reason = plan.drift.join("; ") || "the node changed while it was queued";
    return isPrepared ? { kind: "blocked", what: reason, shouldRecheck: true } : plan;
}

export function inputEditOf(olds: NodeOutputs, inputs: NodeInputs): InputChanges {
    const previous = inputsFromOutputs(olds);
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
export function canUpdateWithoutHost(facts: Facts, { changed }: InputChanges): boolean {
    if (facts.host !== undefined || facts.otherHostKey === true || facts.loginRejected === true) return false;
    if (changed.length > 0) return isStateOnlyChange(changed.filter((input) => !CLUSTER_ONLY_INPUTS.includes(input)));
    return mayRemoveDead(facts.inputs) && livenessOf(facts.state, facts.cluster).livenessState === "dead";
}

/**
 * Removes what is left of the node and joins its host again, under the same lock (safety.md 12). If the run is killed
 * in between, the next update finds a blank host and joins it. A worker whose name changes releases its lock before the
 * join, because two workers that swapped names would otherwise deadlock.
 */
async function rebuild(
    { wrapError }: JoinOptions,
    round: Round<UpdatePlan & { readonly kind: "rebuild" }>,
): Promise<RepairResult> {
    const { session, facts, plan } = round;
    await checkRebuild(round);
    const { host, state: oldState } = facts;
    const { token = "", clusterId, caFingerprint } = oldState;
    const retainedState =
        host !== undefined && isOtherMachine(host, oldState) ? { token, clusterId, caFingerprint } : oldState;
    const state: KnownNode = {
        ...retainedState,
        memberId: undefined,
        machineId: undefined,
        hostKey: host?.hostKey,
        origin: "rebuilt",
    };
    const remove = (removalRound: RoundWithPoolLimit): Promise<void> => {
        session.log.line(`rebuild: ${plan.drift.join("; ")}`, "quiet");
        return removeNode({ ...removalRound, plan: plan.removal }, { recordAs: "rebuild" });
    };
    if (nameAfterRebuild(facts) !== facts.nodeName) return remove(round).then(() => ({ renamed: state }));
    return withPoolSlot(round, async () => {
        await remove({ ...round, hasSlot: true });
        return addUnderHeldLock(
            { wrapError, isRepair: true },
            { ...round, session: { ...session, state }, hasSlot: true },
        );
    });
}

/** A rebuild removes nothing unless the host could join again (safety.md 12). */
async function checkRebuild(round: Round<RebuildRemoval>): Promise<void> {
    const { host } = round.facts;
    if (host === undefined) return;
    try {
        await rehearseJoin(...simulateRebuildJoin(round, host));
    } catch (error) {
        if (!(error instanceof MkeError) || error.retryable) throw error;
        throw new RefusedError({ ...error.details, what: `it cannot be added again: ${error.details.what}` });
    }
}
