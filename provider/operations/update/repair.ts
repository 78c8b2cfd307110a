/** The task that repairs or rebuilds a node, and applies what the program has changed. */
import { RefusedError } from "../../basics/errors";
import { awaitsJoin, type Blocked, blockForPendingJoins } from "../../decide/plans/pending-joins";
import type { Refusal } from "../../decide/plans/refusal";
import type { Repair } from "../../decide/plans/repair-plan";
import { abandonedUpgrade } from "../../decide/state/abandoned-upgrade";
import { livenessOf } from "../../decide/state/dead";
import { isOtherMachine } from "../../decide/state/identity";
import { type Edit, expectsRestart } from "../../decide/tasks/changes";
import { type Facts, type Plan, withoutDead } from "../../decide/tasks/facts";
import { UNREACHABLE, withDrift } from "../../decide/tasks/refresh";
import {
    decideUpdate,
    nameAfterRebuild,
    needsAllVoters,
    type NodeUpdate,
    type UpdatePlan,
} from "../../decide/tasks/update";
import type { HostFacts } from "../../model/host";
import type { NodeInputs } from "../../model/inputs";
import type { FoundOutputs, KnownNode } from "../../model/outputs";
import { updateNode } from "../../pipelines/update-node";
import { mayRemoveDead } from "../../run/permissions";
import type { Rollout } from "../../run/rollout";
import { recordResource } from "../../stages/membership/record-resource";
import type { HostOperation } from "../../stages/operation";
import { changedInputs, isStoredOnly, requestsRestart } from "../../state/diff";
import { inputsOf, type NodeOutputs, withAddedDrift } from "../../state/outputs";
import { addUnder, type JoinOptions } from "../create/join";
import { finishOperation, foundIn } from "../found";
import { hostOperationOf, operationOf, type PoolRound, whileAway } from "../reconcile/operation";
import { successionOf } from "../reconcile/remove-dead";
import { removeNode } from "../reconcile/remove-node";
import { isConnectionLost } from "../reconcile/retry-policy";
import type { StoredNode } from "../reconcile/session";
import type { Round, Task } from "../reconcile/task";
import { prepareUpgradeByJoin } from "../upgrade/start-upgrade";
import { awaitFirstRestart } from "./first-restart";
import { checkRebuild } from "./check-rebuild";

/** Changes of these inputs need the cluster, but not the host. */
const CLUSTER_SIDE = ["cluster", "lifecycle"];

export type RepairPlan = UpdatePlan | Blocked | (Plan & { readonly kind: "store" });

/** `renamed`: the state of a worker that a rebuild has removed, and that must join under another name and lock. */
export type Repaired = FoundOutputs | { readonly renamed: KnownNode } | Blocked;

export function repairTask(node: StoredNode, options: JoinOptions): Task<RepairPlan, Repaired> {
    const { run, state: olds } = node;
    return {
        action: "update",
        plan: (facts) => planRepair(node, facts),
        onPlanned: (_, plan) => {
            node.mayRebuild = plan.kind === "rebuild" || plan.kind === "refuse";
            node.awaitsJoin = awaitsJoin(plan);
        },
        // The join of a renamed worker locks its new name before the machine.
        locksMachine: (facts) => nameAfterRebuild(facts) === facts.nodeName,
        prepare: async (round) => {
            if (round.plan.kind === "rebuild") await prepareUpgradeByJoin(round);
            if (round.plan.kind === "repair" && restartsHealthyNode(round.facts, round.plan))
                await awaitFirstRestart(node);
        },
        apply: async ({ plan, ...round }) => {
            if (plan.kind === "blocked") return plan;
            if (plan.kind === "finish") return addUnder(options, { ...round, plan });
            if (plan.kind === "rebuild") return rebuild(options, { ...round, plan });
            if (plan.kind === "repair") return repair({ ...round, plan });
            await recordResource(operationOf(round), olds.memberId, run.program.lifecycleOf(node.inputs));
            const why = round.facts.unreachable ?? UNREACHABLE;
            round.session.log.line(`warning: ${why}; its settings are stored, and the drift remains`, "quiet");
            return { ...withDrift(foundIn(olds), "unreachable", [UNREACHABLE]), origin: undefined };
        },
    };
}

function planRepair({ run, state }: StoredNode, facts: Facts): RepairPlan | Refusal {
    const edit = editOf(state, facts.inputs);
    if (mayStoreWhileDown(facts, edit)) return { kind: "store", lookAgain: false };
    if (facts.inputs.role === "worker" || facts.host === undefined) return decideUpdate(facts, edit);
    const plan = withoutDead(facts, successionOf(run, facts), (assumed) => decideUpdate(assumed, edit), needsAllVoters);
    const isOptional = plan.kind === "repair" && restartsHealthyNode(facts, plan);
    return isOptional ? (blockForPendingJoins(facts, plan) ?? plan) : plan;
}

function restartsHealthyNode({ inputs }: Facts, plan: NodeUpdate & { readonly host: HostFacts }): boolean {
    const { repair, rollback, host, changes } = plan;
    return needsNoRepair(repair) && rollback === undefined && expectsRestart(inputs, host, changes);
}

function needsNoRepair({ action, isPreventive }: Repair): boolean {
    return isPreventive === true || action === "nothing" || action === "adopt";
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
 * An update of an unreachable host succeeds if none of its changes needs the host. With no change at all, it succeeds only for a dead
 * node and a user who permits removing dead nodes: a failure would stop the engine before it repairs the others.
 */
export function mayStoreWhileDown(facts: Facts, { changed }: Edit): boolean {
    if (facts.host !== undefined || facts.otherHostKey === true || facts.loginRejected === true) return false;
    if (changed.length > 0) return isStoredOnly(changed.filter((input) => !CLUSTER_SIDE.includes(input)));
    return mayRemoveDead(facts.inputs) && livenessOf(facts.state, facts.cluster).life === "dead";
}

/**
 * Removes what is left of the node and joins its host again, under the same lock (safety.md 12). After a kill in between, the next
 * update finds a blank host and joins it. Two workers may have swapped names, so a renamed one releases its lock first.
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
    const remove = (pooled: PoolRound): Promise<void> => {
        session.log.line(`rebuild: ${plan.drift.join("; ")}`, "quiet");
        return removeNode({ ...pooled, plan: plan.removal }, { recordAs: "rebuild" });
    };
    if (nameAfterRebuild(facts) !== facts.nodeName) return remove(round).then(() => ({ renamed: state }));
    return whileAway(round, async () => {
        await remove({ ...round, hasSlot: true });
        return addUnder({ failed, isRepair: true }, { ...round, session: { ...session, state }, hasSlot: true });
    });
}

async function repair(round: Round<NodeUpdate & { readonly host: HostFacts }>): Promise<FoundOutputs> {
    const { session, facts, plan } = round;
    const operation = hostOperationOf({
        ...round,
        isPooled: plan.changes.restart || plan.repair.isPreventive === true,
    });
    const rollout = session.run.rolloutOf(facts.cluster.helper.clusterId);
    // The helper's own k0s may restart meanwhile.
    Object.assign(operation.progress, { begun: true, isResumable: true });
    const whileAway: HostOperation["whileAway"] = (restart) =>
        operation.whileAway(() => inRollout(rollout, operation, plan.repair, restart));
    await updateNode({ ...operation, whileAway }, plan);
    return withAbandonedUpgrade(operation, facts.requested, await finishOperation(operation, session.run));
}

/** `inputs`: as requested, with the program's `k0s.version`. */
export function withAbandonedUpgrade(operation: HostOperation, inputs: NodeInputs, found: FoundOutputs): FoundOutputs {
    const abandoned = abandonedUpgrade(operation.clusterFacts, inputs, { ...operation, version: found.k0sVersion });
    if (abandoned === undefined) return found;
    operation.log.line(`warning: ${abandoned}`, "quiet");
    return withAddedDrift(found, abandoned);
}

/**
 * Runs inside the node's lock and pool slot, so the next node sees a failure before it starts. A node that is already down is never held
 * back, and a refusal stops nobody: another node's update may be the fix.
 */
async function inRollout<T>(
    rollout: Rollout,
    { nodeName, target, progress }: HostOperation,
    repair: Repair,
    restart: () => Promise<T>,
): Promise<T> {
    const { failedAt = nodeName } = rollout;
    if (failedAt !== nodeName && needsNoRepair(repair)) {
        throw new RefusedError({
            stage: "restarting k0s",
            host: target.address,
            what: `the rollout stopped at ${failedAt}`,
            advice: `k0s was not restarted. Fix the error of ${failedAt} or revert the change, then run \`pulumi up\` again.`,
        });
    }
    try {
        const result = await restart();
        progress.hasRestarted = true;
        return result;
    } catch (error) {
        const hasRestarted = repair.isPreventive === true || progress.marked?.record?.kind === "reinstall";
        if (hasRestarted && !isConnectionLost(error)) rollout.stopAt(nodeName);
        throw error;
    }
}
