/**
 * Joins a node, or adopts one that is already in the cluster. Used by a create, by an update that resumes a failed
 * create, and by a rebuild (a removal followed by a join). A `Round` is one pass of the reconcile loop: the
 * connections, the gathered facts, the plan and the lock.
 */
import { documentPath } from "../../basics/documents";
import { HostChangedError, RefusedError } from "../../basics/errors";
import { removedIn } from "../../cluster/removed-controllers";
import { resourceId } from "../../decide/host/names";
import { unsealedWarning } from "../../decide/plans/bootstrap";
import type { AddPlan, SkipDeletePlan } from "../../decide/plans/plan";
import { permissionAdvice, predecessorsOf, type Succession } from "../../decide/plans/predecessors";
import { type Refusal, refuse, refusedBy } from "../../decide/plans/refusal";
import { livenessOf } from "../../decide/state/dead";
import { unappliedWarning } from "../../decide/state/moved-node";
import { unknownTokenWarning } from "../../decide/state/unknown-token";
import { type AddOnHost, decideAdd, decideSuccession, isJoin } from "../../decide/tasks/add";
import { type Facts, hasBegun } from "../../decide/tasks/facts";
import type { KnownSettings, Origin } from "../../model/host";
import type { FoundOutputs } from "../../model/outputs";
import { completeController } from "../../pipelines/add-controller";
import { addNode } from "../../pipelines/add-node";
import { checkAheadOfJoin } from "../../pipelines/before-join";
import { undoJoin } from "../../pipelines/undo-join";
import type { Run } from "../../run/run";
import { refuseDuringVersionChange } from "../../stages/checks/check-versions";
import { waitForCloudInit } from "../../stages/checks/new-host";
import { warnOfMissingDefaults } from "../../stages/mke/node-defaults";
import type { HostOperation } from "../../stages/operation";
import { finishOperation, outputsOfPartialJoin } from "../found";
import { replan } from "../reconcile/loop";
import { controllersOf, hostOperationOf, type RoundWithPoolLimit } from "../reconcile/operation";
import { successionOf } from "../reconcile/remove-dead";
import type { Node } from "../reconcile/session";
import { machineOn, PROBE_STAGE } from "../reconcile/target";
import type { Round, Task } from "../reconcile/task";
import { prepareUpgradeByJoin } from "../upgrade/start-upgrade";
import { plannedJoin } from "./candidate";
import { warnOfTightLimit } from "./controller-limit";
import type { Prefetch } from "./prefetch";

export interface JoinOptions {
    /** Builds the error to throw to Pulumi if the join fails after it has begun. */
    readonly failed: (operation: HostOperation, error: unknown) => unknown;
    /** The settings that an interrupted join used, if the program has changed them since. */
    readonly given?: KnownSettings | undefined;
    readonly prefetch?: Prefetch;
    /** The node replaces a dead one, so other broken nodes do not block it. */
    readonly isRepair?: boolean;
    /**
     * Decides whether a controller that has become an etcd voter releases the cluster lock before its Node is Ready.
     * Default: never.
     */
    readonly yieldsLock?: (operation: HostOperation) => boolean;
    /** This call completes a join that released the lock early (see `yieldsLock`). */
    readonly hasYielded?: true;
}

export interface Joined {
    readonly id: string;
    readonly found: FoundOutputs;
}

export function joinTask(run: Run, options: JoinOptions): Task<AddOnHost, Joined> {
    return {
        action: "add",
        plan: (facts) => decideSuccession(facts, successionOf(run, facts)),
        onPlanned: (facts, plan) => recordAdd(run, facts, plan),
        locksMachine: () => true,
        prepare: async (round) => {
            if (isJoin(round.plan)) await awaitFirstBoot(round);
            if (isJoin(round.plan)) await prepareUpgradeByJoin(round);
            await options.prefetch?.beforeJoin(round);
        },
        beforeRemovingDead: (round) => checkSuccessor(options, round),
        apply: (round) => (isJoin(round.plan) ? joinNewNode : add)(options, round),
    };
}

/**
 * Waits for cloud-init if it is running, then throws `HostChangedError`, which makes the reconcile loop probe and plan
 * again.
 */
export async function awaitFirstBoot({ session: { target, inputs }, facts: { host } }: Round): Promise<void> {
    if (host?.runsCloudInit === true && (await waitForCloudInit(machineOn(target, inputs, host))))
        throw new HostChangedError({ stage: PROBE_STAGE, host: inputs.host, what: "cloud-init has finished" });
}

/**
 * Records a new node's machine ID, so that no delete of this run resets the machine (safety.md 30) and no clone of it
 * joins (safety.md 4).
 */
export function recordAdd(run: Run, { host, inputs }: Facts, plan: AddOnHost | Refusal | SkipDeletePlan): void {
    if (host === undefined) return;
    run.program.reached(inputs, host.machineId);
    if (plan.kind === "add" && isJoin(plan)) run.inFlight.claimMachine(host);
}

/** Adds the node as part of another change, under that change's lock and on fresh facts. */
export async function addUnderHeldLock(options: JoinOptions, round: RoundWithPoolLimit): Promise<FoundOutputs> {
    return (await add(options, await planAgain(options, round))).found;
}

function planAgain(options: JoinOptions, round: RoundWithPoolLimit): Promise<Round<AddOnHost>> {
    return replan({ ...joinTask(round.session.run, options), plan: decideAdd }, round);
}

/**
 * Checks that the host can join before any dead node is removed to make way for it. An interrupted join has passed
 * these checks already.
 */
async function checkSuccessor({ prefetch }: JoinOptions, round: Round<AddOnHost>): Promise<void> {
    if (round.plan.undo !== undefined) return;
    const [operation, context] = plannedJoin(round);
    await checkAheadOfJoin({ ...operation, prefetched: prefetch?.pathFor(operation) }, context);
}

/**
 * Joins a new node. If it replaces a dead node, the join is a repair, which other unhealthy nodes do not block
 * (safety.md 25).
 */
async function joinNewNode(options: JoinOptions, round: Round<AddOnHost>): Promise<Joined> {
    const { session, facts, plan } = round;
    const failedJoin = session.run.failures.stoppedBy(facts.cluster.helper.clusterId, "joins");
    if (failedJoin !== undefined && facts.inputs.role !== "worker") {
        const advice = `Fix the error of ${failedJoin}, then run \`pulumi up\` again.`;
        const refusal = refuse(`the rollout stopped, because ${failedJoin} has not completed its join`, []);
        throw refusedBy({ ...refusal, advice, begun: hasBegun(facts) }, facts.inputs.host);
    }
    await warnOfTightLimit(session, facts.cluster, plan.undo?.member);
    const succession = successionOf(session.run, facts);
    const predecessors = predecessorsOf(succession, facts.cluster);
    const isRepair =
        options.isRepair === true ||
        facts.run.removedFirst.length > 0 ||
        predecessors.some(({ isPermitted }) => isPermitted) ||
        (await followsDeadNode(round, succession));
    try {
        return await add({ ...options, isRepair }, round);
    } catch (error) {
        const dead = predecessors
            .map(({ node }) => node)
            .filter((node) => livenessOf(node, facts.cluster).livenessState === "dead");
        const isBlocked = error instanceof RefusedError && error.topic === "unhealthy-bystander";
        if (!isBlocked || isRepair || dead.length === 0) throw error;
        const advice = [error.details.advice, permissionAdvice(dead, succession)];
        throw new RefusedError({ ...error.details, advice });
    }
}

/**
 * True if the new node replaces a dead node that was already removed: by another join, an interrupted run or an earlier
 * delete.
 */
async function followsDeadNode({ session, facts: { cluster } }: Round, succession: Succession): Promise<boolean> {
    const { kind, isPermitted, named, replaced } = succession;
    if ((!isPermitted && named.length === 0) || cluster.nodes.every(({ ready }) => ready)) return false;
    if (replaced.some(({ node }) => livenessOf(node, cluster).livenessState === "dead")) return true;
    if (kind === "worker") return false;
    // A removal records the machine ID only if the host responded, so a record without the ID indicates a dead
    // controller.
    const latest = removedIn(await session.cluster.kube.clusterAnnotations()).at(-1);
    return latest !== undefined && latest.machineId === undefined;
}

/** If an interrupted operation of this resource has left something behind, rolls that back first and plans again. */
async function add(options: JoinOptions, round: RoundWithPoolLimit<AddOnHost>): Promise<Joined> {
    const { session, facts, plan } = round;
    const { node, run, log } = session;
    const isRepair = options.isRepair === true;
    let operation = hostOperationOf(round, { isRepair });
    const lockState = { isYielded: false };
    const yieldsLock = (): boolean => (lockState.isYielded = options.yieldsLock?.(operation) === true);
    const runPipeline = (subject: HostOperation, steps: AddPlan, given?: KnownSettings): Promise<void> =>
        addNode(
            { ...subject, yieldsLock, mayRename: facts.isNew === true && !subject.progress.hostChanged },
            steps,
            subject.kind === "controller" ? controllersOf(subject, run) : [],
            given,
        );
    // Refuse while an upgrade is in progress. A join with nothing to roll back skips this check here, because its
    // pipeline runs it after the host checks.
    if (plan.undo !== undefined || !isJoin(plan)) await refuseDuringVersionChange(operation);
    const origin = facts.state.origin ?? originOf(plan);
    Object.assign(node.progress, { begun: true, hostChanged: plan.resumes !== undefined, origin });
    try {
        if (options.hasYielded !== true) plan.notes.forEach((note) => log.line(note));
        const warning = unknownTokenWarning(plan, plan.host, [...run.tokens]);
        if (warning !== undefined) log.warn(warning);
        if (options.hasYielded === true && plan.steps.kind === "continue-controller") {
            await completeController(operation, plan.steps.own);
        } else if (plan.undo === undefined) {
            await runPipeline({ ...operation, prefetched: options.prefetch?.pathFor(operation) }, plan, options.given);
        } else {
            await undoJoin(operation, plan.undo);
            const replanned = await planAgain(options, round);
            if (replanned.plan.undo !== undefined) throw notRolledBackError(node);
            operation = hostOperationOf(replanned, { isRepair });
            await runPipeline(operation, replanned.plan);
        }
        if (lockState.isYielded) return { id: idOf(operation), found: outputsOfPartialJoin(operation) };
        const found = await finishOperation(operation, run);
        if (origin === "adopted") await warnOfMissingDefaults({ ...operation, inputs: node.inputs });
        const unapplied =
            origin === "adopted" && plan.ownership.decision === "take-over"
                ? unappliedWarning({ ...facts, host: plan.host })
                : undefined;
        if (unapplied !== undefined) log.warn(unapplied);
        // Warn if the controller lacks `--token-file`: it would create a second cluster if it lost its etcd data.
        const unsealed = unsealedWarning(operation.hostFacts);
        if (unsealed !== undefined) log.warn(`${unsealed}; see ${documentPath("guides/first-controller.md")}`);
        return { id: idOf(operation), found };
    } catch (error) {
        throw options.failed(operation, error);
    }
}

function originOf({ steps }: AddPlan): Origin {
    return steps.kind === "adopt" || steps.kind === "wait-ready" || steps.kind === "restart" ? "adopted" : "joined";
}

export function idOf({ cluster, nodeName }: HostOperation): string {
    return resourceId(cluster.helperFacts.clusterId, nodeName);
}

function notRolledBackError({ inputs: { host } }: Node): RefusedError {
    const what = "an interrupted operation could not be rolled back";
    return new RefusedError({ stage: "planning the operation", host, what, topic: "interrupted-removal" });
}
