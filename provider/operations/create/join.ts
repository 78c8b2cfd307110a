/**
 * Joins a node, or adopts one that is already in the cluster. Used by a create, by an update that resumes a failed
 * create, and by a rebuild (a removal followed by a join). A `Round` is one pass of the reconcile loop: the
 * connections, the gathered facts, the plan and the lock.
 */
import { documentPath } from "../../basics/docs-path";
import { HostChangedError, RefusedError } from "../../basics/errors";
import { parseRemovedControllers } from "../../cluster/removed-controllers";
import { resourceId } from "../../decide/host/names";
import { missingTokenFileWarning } from "../../decide/plans/bootstrap";
import type { AddPlan, SkipDeletePlan } from "../../decide/plans/plan";
import {
    removeUnreachableAdvice,
    findDownPredecessors,
    type ReplacementContext,
} from "../../decide/plans/predecessors";
import { type Refusal, refuse, toRefusedError } from "../../decide/plans/refusal";
import { livenessOf } from "../../decide/state/dead-nodes";
import { unappliedInputsWarning } from "../../decide/state/moved-node";
import { unknownTokenWarning } from "../../decide/state/unknown-token";
import { type AddPlanWithHost, decideAdd, decideAddReplacingDead, isJoin } from "../../decide/tasks/add";
import { type Facts, hasPartialChanges } from "../../decide/tasks/facts";
import type { StoredNodeSettings, Origin } from "../../model/host";
import type { ObservedOutputs } from "../../model/outputs";
import { completeYieldedJoin } from "../../pipelines/add-controller";
import { addNode } from "../../pipelines/add-node";
import { rehearseJoin } from "../../pipelines/join-checks";
import { undoJoin } from "../../pipelines/undo-join";
import type { Run } from "../../run/run";
import { refuseDuringVersionChange } from "../../stages/checks/check-versions";
import { waitForCloudInit } from "../../stages/checks/new-host";
import { warnOfMissingDefaults } from "../../stages/mke/node-defaults";
import type { HostOperation } from "../../stages/operation";
import { finishOperation, outputsOfPartialJoin } from "../observed-outputs";
import { replan } from "../reconcile/loop";
import { openOtherControllers, hostOperationOf, type RoundWithPoolLimit } from "../reconcile/operation";
import { replacementContextOf } from "../reconcile/remove-dead";
import type { Node } from "../reconcile/session";
import { machineContextOf, PROBE_STAGE } from "../reconcile/target";
import type { Round, Task } from "../reconcile/task";
import { prepareUpgradeByJoin } from "../upgrade/start-upgrade";
import { simulatePlannedJoin } from "./simulate-join";
import { warnIfOverMaxControllers } from "./controller-limit";
import type { Prefetch } from "./prefetch";

export interface JoinOptions {
    /** Builds the error to throw to Pulumi if the join fails after it has begun. */
    readonly wrapError: (operation: HostOperation, error: unknown) => unknown;
    /** The settings that an interrupted join used, if the program has changed them since. */
    readonly previousSettings?: StoredNodeSettings | undefined;
    /** Copies the k0s binary and image bundles to the host before the lock is taken. */
    readonly prefetch?: Prefetch;
    /** The node replaces a dead one, so other broken nodes do not block it. */
    readonly isRepair?: boolean;
    /**
     * Decides whether a controller that has become an etcd voter releases the cluster lock before its Node is Ready.
     * Default: never.
     */
    readonly yieldsLock?: (operation: HostOperation) => boolean;
    /** This call completes a join that released the lock early (see `yieldsLock`). */
    readonly hasYieldedLock?: true;
}

export interface JoinResult {
    readonly id: string;
    readonly outputs: ObservedOutputs;
}

export function joinTask(run: Run, options: JoinOptions): Task<AddPlanWithHost, JoinResult> {
    return {
        action: "add",
        plan: (facts) => decideAddReplacingDead(facts, replacementContextOf(run, facts)),
        onPlanned: (facts, plan) => recordJoiningMachine(run, facts, plan),
        locksMachine: () => true,
        prepare: async (round) => {
            if (isJoin(round.plan)) await replanAfterCloudInit(round);
            if (isJoin(round.plan)) await prepareUpgradeByJoin(round);
            await options.prefetch?.beforeJoin(round);
        },
        beforeRemovingDead: (round) => requireHostCanJoin(options, round),
        apply: (round) => (isJoin(round.plan) ? joinNewNode : applyAddPlan)(options, round),
    };
}

/**
 * Waits for cloud-init if it is running, then throws `HostChangedError`, which makes the reconcile loop probe and plan
 * again.
 */
export async function replanAfterCloudInit({ session: { target, inputs }, facts: { host } }: Round): Promise<void> {
    if (host?.runsCloudInit === true && (await waitForCloudInit(machineContextOf(target, inputs, host))))
        throw new HostChangedError({ stage: PROBE_STAGE, host: inputs.host, what: "cloud-init has finished" });
}

/**
 * Records a new node's machine ID, so that no delete of this run resets the machine (safety.md 30) and no clone of it
 * joins (safety.md 4).
 */
export function recordJoiningMachine(
    run: Run,
    { host, inputs }: Facts,
    plan: AddPlanWithHost | Refusal | SkipDeletePlan,
): void {
    if (host === undefined) return;
    run.program.recordMachineId(inputs, host.machineId);
    if (plan.kind === "add" && isJoin(plan)) run.inFlight.claimMachine(host);
}

/** Adds the node as part of another change, under that change's lock and on fresh facts. */
export async function addUnderHeldLock(options: JoinOptions, round: RoundWithPoolLimit): Promise<ObservedOutputs> {
    return (await applyAddPlan(options, await replanJoin(options, round))).outputs;
}

function replanJoin(options: JoinOptions, round: RoundWithPoolLimit): Promise<Round<AddPlanWithHost>> {
    return replan({ ...joinTask(round.session.run, options), plan: decideAdd }, round);
}

/**
 * Checks that the host can join before any dead node is removed to make way for it. An interrupted join has passed
 * these checks already.
 */
async function requireHostCanJoin({ prefetch }: JoinOptions, round: Round<AddPlanWithHost>): Promise<void> {
    if (round.plan.undo !== undefined) return;
    const [operation, context] = simulatePlannedJoin(round);
    await rehearseJoin({ ...operation, prefetchedBinaryPath: prefetch?.binaryPathFor(operation) }, context);
}

/**
 * Joins a new node. If it replaces a dead node, the join is a repair, which other unhealthy nodes do not block
 * (safety.md 25).
 */
async function joinNewNode(options: JoinOptions, round: Round<AddPlanWithHost>): Promise<JoinResult> {
    const { session, facts, plan } = round;
    const failedNode = session.run.failures.findBlockingNode(facts.cluster.helper.clusterId, "joins");
    if (failedNode !== undefined && facts.inputs.role !== "worker") {
        const advice = `Fix the error of ${failedNode}, then run \`pulumi up\` again.`;
        const refusal = refuse(`the rollout stopped, because ${failedNode} has not completed its join`, []);
        throw toRefusedError({ ...refusal, advice, begun: hasPartialChanges(facts) }, facts.inputs.host);
    }
    await warnIfOverMaxControllers(session, facts.cluster, plan.undo?.member);
    const replacementContext = replacementContextOf(session.run, facts);
    // Predecessors are the nodes that this one replaces. `mayRemoveUnreachable` means that the user allows removing
    // them while they are unreachable.
    const predecessors = findDownPredecessors(replacementContext, facts.cluster);
    const isRepair =
        options.isRepair === true ||
        facts.run.attemptedRemovals.length > 0 ||
        predecessors.some(({ mayRemoveUnreachable }) => mayRemoveUnreachable) ||
        (await replacesRemovedDeadNode(round, replacementContext));
    try {
        return await applyAddPlan({ ...options, isRepair }, round);
    } catch (error) {
        const deadPredecessors = predecessors
            .map(({ node }) => node)
            .filter((node) => livenessOf(node, facts.cluster).livenessState === "dead");
        const isBlocked = error instanceof RefusedError && error.topic === "unhealthy-bystander";
        if (!isBlocked || isRepair || deadPredecessors.length === 0) throw error;
        const advice = [error.details.advice, removeUnreachableAdvice(deadPredecessors, replacementContext)];
        throw new RefusedError({ ...error.details, advice });
    }
}

/**
 * True if the new node replaces a dead node that was already removed: by another join, an interrupted run or an earlier
 * delete.
 */
async function replacesRemovedDeadNode(
    { session, facts: { cluster } }: Round,
    replacementContext: ReplacementContext,
): Promise<boolean> {
    const { kind, mayRemoveUnreachable, removeUnreachableHosts, replaced } = replacementContext;
    if ((!mayRemoveUnreachable && removeUnreachableHosts.length === 0) || cluster.nodes.every(({ ready }) => ready))
        return false;
    if (replaced.some(({ node }) => livenessOf(node, cluster).livenessState === "dead")) return true;
    if (kind === "worker") return false;
    // A removal records the machine ID only if the host responded, so a record without the ID indicates a dead
    // controller.
    const latestRemoval = parseRemovedControllers(await session.cluster.kube.clusterAnnotations()).at(-1);
    return latestRemoval !== undefined && latestRemoval.machineId === undefined;
}

/**
 * Carries out the plan. If an interrupted operation of this resource has left something behind (`plan.undo`), rolls
 * that back first and plans again.
 */
async function applyAddPlan(options: JoinOptions, round: RoundWithPoolLimit<AddPlanWithHost>): Promise<JoinResult> {
    const { session, facts, plan } = round;
    const { node, run, log } = session;
    const isRepair = options.isRepair === true;
    let operation = hostOperationOf(round, { isRepair });
    const lockState = { isYielded: false };
    const yieldsLock = (): boolean => (lockState.isYielded = options.yieldsLock?.(operation) === true);
    const runPipeline = (
        hostOperation: HostOperation,
        addPlan: AddPlan,
        previousSettings?: StoredNodeSettings,
    ): Promise<void> =>
        addNode(
            { ...hostOperation, yieldsLock, mayRename: facts.isNew === true && !hostOperation.progress.hostChanged },
            addPlan,
            hostOperation.kind === "controller" ? openOtherControllers(hostOperation, run) : [],
            previousSettings,
        );
    // Refuse while an upgrade is in progress. For a join with nothing to roll back, `addNode` runs this check itself,
    // after the host checks.
    if (plan.undo !== undefined || !isJoin(plan)) await refuseDuringVersionChange(operation);
    const origin = facts.state.origin ?? originOf(plan);
    Object.assign(node.progress, { begun: true, hostChanged: plan.resumes !== undefined, origin });
    try {
        if (options.hasYieldedLock !== true) plan.notes.forEach((note) => log.line(note));
        const tokenWarning = unknownTokenWarning(plan, plan.host, [...run.tokens]);
        if (tokenWarning !== undefined) log.warn(tokenWarning);
        if (options.hasYieldedLock === true && plan.steps.kind === "continue-controller") {
            await completeYieldedJoin(operation, plan.steps.ownMember);
        } else if (plan.undo === undefined) {
            await runPipeline(
                { ...operation, prefetchedBinaryPath: options.prefetch?.binaryPathFor(operation) },
                plan,
                options.previousSettings,
            );
        } else {
            await undoJoin(operation, plan.undo);
            const replanned = await replanJoin(options, round);
            if (replanned.plan.undo !== undefined) throw notRolledBackError(node);
            operation = hostOperationOf(replanned, { isRepair });
            await runPipeline(operation, replanned.plan);
        }
        if (lockState.isYielded) return { id: resourceIdOf(operation), outputs: outputsOfPartialJoin(operation) };
        const outputs = await finishOperation(operation, run);
        if (origin === "adopted") await warnOfMissingDefaults({ ...operation, inputs: node.inputs });
        const inputsWarning =
            origin === "adopted" && plan.ownership.decision === "take-over"
                ? unappliedInputsWarning({ ...facts, host: plan.host })
                : undefined;
        if (inputsWarning !== undefined) log.warn(inputsWarning);
        // Warn if the controller lacks `--token-file`: it would create a second cluster if it lost its etcd data.
        const tokenFileWarning = missingTokenFileWarning(operation.hostFacts);
        if (tokenFileWarning !== undefined)
            log.warn(`${tokenFileWarning}; see ${documentPath("guides/first-controller.md")}`);
        return { id: resourceIdOf(operation), outputs };
    } catch (error) {
        throw options.wrapError(operation, error);
    }
}

function originOf({ steps }: AddPlan): Origin {
    return steps.kind === "adopt" || steps.kind === "wait-ready" || steps.kind === "restart" ? "adopted" : "joined";
}

export function resourceIdOf({ cluster, nodeName }: HostOperation): string {
    return resourceId(cluster.helperFacts.clusterId, nodeName);
}

function notRolledBackError({ inputs: { host } }: Node): RefusedError {
    const what = "an interrupted operation could not be rolled back";
    return new RefusedError({ stage: "planning the operation", host, what, topic: "interrupted-removal" });
}
