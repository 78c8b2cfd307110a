import { requireEngine } from "../basics/engine";
import { ConnectionError } from "../basics/errors";
import type { LeaveAlone, RemovePlan } from "../decide/plans/plan";
import { isRefusal, type Refusal } from "../decide/plans/refusal";
import { checkRunGuards, type DeleteInRun, refuseEndOfCluster } from "../decide/plans/run-guards";
import { tracesOf } from "../decide/state/dead";
import { memberIdToHex } from "../model/cluster";
import type { NodeInputs } from "../model/inputs";
import { keyIn } from "../model/intent";
import { endCluster } from "../pipelines/end-cluster";
import type { Component } from "../run/program";
import type { Run } from "../run/run";
import { refuseWhileVersionsMove } from "../stages/checks/check-versions";
import { skippedHooks } from "../stages/hooks";
import { newProgress } from "../stages/operation";
import { inputsOf, type NodeOutputs } from "../state/outputs";
import { removedAfterEnd, resetAlone } from "./after-end";
import { withStateDeleteAdvice } from "./cluster-gone";
import { decideDelete, type EndOfCluster, isLastController, knowledgeOf } from "./decide";
import { beforeSuccessor } from "./delete-first";
import { withWorkingLogin } from "./fallback-login";
import type { Situation } from "./look";
import { reconcile } from "./reconcile/loop";
import type { Seen, Task } from "./reconcile/task";
import { refusedBy } from "./refused";
import { planWithoutDead, successionOf } from "./remove-dead";
import type { Node, Session } from "./session";
import { notReset, takeOut } from "./take-out";
import { type LockedSession, operationOf, withHost } from "./under-lock";

type DeletePlan = RemovePlan | EndOfCluster;
type StoredNode = Omit<Node, "inputs"> & { inputs: NodeInputs; readonly state: NodeOutputs };

/**
 * Removes a node from its cluster and resets its host. It fails before any change if the cluster would not survive the removal, and
 * can be run again after a failure at any point.
 */
export async function remove(run: Run, state: NodeOutputs): Promise<void> {
    await requireEngine("delete");
    const inputs = run.removalInputs(state, inputsOf(state));
    const node: StoredNode = { inputs, run, state, progress: newProgress(state.installedBinary) };
    await beforeSuccessor(run, state, () => run.inFlight.track(node, "remove", () => removeNode(node)));
}

async function removeNode(node: StoredNode): Promise<void> {
    node.inputs = await withWorkingLogin(node);
    if (await removedAfterEnd(node, node.state)) return;
    try {
        await reconcile(node, removal(node));
    } catch (error) {
        const hasPlanned = node.blockedBy !== undefined;
        const isClusterSilent = !hasPlanned && error instanceof ConnectionError && error.retryable;
        throw isClusterSilent ? withStateDeleteAdvice(error, node.state) : error;
    }
}

function removal(node: StoredNode): Task<DeletePlan, void> {
    const { state } = node;
    return {
        action: "remove",
        remembered: { ...state, leaves: true },
        plan: (session, seen) => planDelete(node, session, seen),
        onPlanned: ({ situation }) => void (node.blockedBy = blockersOf(state, situation)),
        apply: async ({ situation, plan }, locked) => {
            if (plan.kind === "end-cluster") return destroyCluster(node, situation, locked);
            await takeOut(node, state, { situation, plan }, locked);
            if (plan.doubt !== undefined) throw notReset(node.inputs.host, plan.doubt);
        },
        abandon: (refusal) => {
            const guarded = refuseEndOfCluster(deleteInRun(node));
            if (guarded !== undefined) throw refusedBy(guarded, state.host);
            return resetAlone(node, state, refusal);
        },
    };
}

/**
 * A healthy controller first removes the dead ones that were dropped with it: they block it, and the engine does not
 * start their deletes while it depends on them.
 */
function planDelete(node: StoredNode, session: Session, seen: Seen): DeletePlan | LeaveAlone | Refusal {
    const { run, state } = node;
    const plan = (situation: Situation): DeletePlan | LeaveAlone | Refusal => {
        const own = decideDelete(session, situation, knowledgeOf(state, seen.record));
        if (own.kind === "leave-alone") return { ...own, why: [own.why, ...skippedHooks(session.inputs)].join("; ") };
        return checkRunGuards(deleteInRun(node), { ...situation, isLast: isLastController(session) }) ?? own;
    };
    const succession = { ...successionOf(session, seen, droppingComponent(node)), lifecycle: state.lifecycle ?? {} };
    const planned = isHealthyMember(state, seen.situation)
        ? planWithoutDead(node, seen.situation, succession, { plan, isBlocked: ({ kind }) => kind !== "leave-alone" })
        : plan(seen.situation);
    if (!isRefusal(planned) || planned.topic !== "quorum") return planned;
    const unblocking = run.inFlight.removalsOfMembers(state.clusterId, blockersOf(state, seen.situation));
    return unblocking.length > 0 ? { ...planned, passesWithOthers: true } : planned;
}

/** `destroy` declares nothing. It drops all hosts of a control plane that has opted in, with the settings that this node has stored. */
function droppingComponent({ run, state, inputs }: StoredNode): Component | undefined {
    const { component: prefix, resetsOnDestroy } = state.lifecycle ?? {};
    const isDestroy = run.declarations.nodes().length === 0;
    if (!isDestroy || prefix === undefined || resetsOnDestroy !== true) return run.program.droppedBy(state);
    return { prefix, hosts: [], settings: { ...inputs }, joinsFirst: false, minControllers: undefined };
}

function deleteInRun({ run: { declarations, program }, state: node }: StoredNode): DeleteInRun {
    // A component without hosts appears only in the manifest.
    const group = declarations
        .groups()
        .find(({ prefix, isComponent }) => isComponent && keyIn(prefix, node) !== undefined);
    return {
        node,
        declared: declarations.nodes(),
        successor: declarations.resourceOf(node),
        isDeletedFirst: declarations.deletedFirst(node) !== undefined,
        component: (program.droppedBy(node) ?? group)?.prefix,
    };
}

function isHealthyMember({ memberId }: NodeOutputs, { cluster }: Situation): boolean {
    return tracesOf({ memberId }, cluster).member?.health === "healthy";
}

/** A healthy controller cannot leave beside an unhealthy one. If this run removes both, the unhealthy one goes first. */
function blockersOf(state: NodeOutputs, situation: Situation): string[] {
    if (!isHealthyMember(state, situation)) return [];
    return situation.cluster.members.filter(({ health }) => health !== "healthy").map(({ id }) => memberIdToHex(id));
}

/** The last controller is its own helper, and removing it destroys the cluster (safety.md 24). */
async function destroyCluster(node: StoredNode, situation: Situation, locked: LockedSession): Promise<void> {
    const host = withHost(operationOf(node, locked, situation, node.state), locked.session, situation);
    if (host === undefined) return;
    await refuseWhileVersionsMove(host);
    node.progress.begun = true;
    await endCluster(host, () => node.run.clusterEnded(node.state.clusterId));
}
