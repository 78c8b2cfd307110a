import { requireEngine } from "../basics/engine";
import type { LeaveAlone, RemovePlan } from "../decide/plans/plan";
import { isRefusal, type Refusal } from "../decide/plans/refusal";
import { checkRunGuards, type DeleteInRun, refuseEndOfCluster } from "../decide/plans/run-guards";
import { keyIn } from "../model/intent";
import { beforeSuccessor } from "./delete-first";
import { refusedBy } from "./refused";
import { whileMoving } from "../lock";
import { kindOf } from "../model/inputs";
import { endCluster } from "../pipelines/end-cluster";
import type { Removal } from "../run/beside";
import type { Run } from "../run/run";
import { refuseWhileVersionsMove } from "../stages/checks/check-versions";
import { skippedHooks } from "../stages/hooks";
import { newProgress } from "../stages/operation";
import { inputsOf, type NodeOutputs } from "../state/outputs";
import { removedAfterEnd, resetAlone } from "./after-end";
import type { Nothing, Work } from "./attempt";
import { removeAfterDeadSiblings } from "./dead-siblings";
import { type EndOfCluster, knowledgeOf, decideDelete, isLastController } from "./decide";
import type { Situation } from "./look";
import type { Node, Session } from "./session";
import { notReset, takeOut } from "./take-out";
import { operationOf, type LockedSession, withHost } from "./under-lock";
import { ConnectionError } from "../basics/errors";
import { withStateDeleteAdvice } from "./cluster-gone";
import { tracesOf } from "../decide/state/dead";
import { memberIdToHex } from "../model/cluster";

/**
 * Takes a node out of its cluster and resets its machine. Fails before anything is touched when the cluster would not
 * survive it, and can be run again after a failure at any point.
 */
export async function remove(run: Run, outs: NodeOutputs): Promise<void> {
    await requireEngine("delete");
    const inputs = run.removalInputs(outs, inputsOf(outs));
    const node: Node = { inputs, run, state: outs, progress: newProgress(outs.installedBinary) };
    await beforeSuccessor(run, outs, () => removeListed(node, outs));
}

async function removeListed(node: Node, outs: NodeOutputs): Promise<void> {
    const { run } = node;
    const kind = kindOf(outs.role);
    const itself: Removal = {
        ...{ kind, clusterId: outs.clusterId, nodeName: outs.nodeName, host: outs.host, memberId: outs.memberId },
        get hasBegun() {
            return node.progress.begun;
        },
    };
    await run.beside.whileRemoving(itself, () => whileMoving(outs, () => removeNode(node, outs, itself)));
}

async function removeNode(node: Node, outs: NodeOutputs, itself: Removal): Promise<void> {
    if (await removedAfterEnd(node, outs)) return;
    const work = removing(node, outs, itself);
    const cluster = { wasReached: false };
    const decide: typeof work.decide = (session, seen) => {
        cluster.wasReached = true;
        return work.decide(session, seen);
    };
    try {
        await removeAfterDeadSiblings(node, outs, { ...work, decide });
    } catch (error) {
        if (!cluster.wasReached && error instanceof ConnectionError && error.retryable)
            throw withStateDeleteAdvice(error, outs);
        throw error;
    }
}

/** The last controller has no survivor to help: it is asked itself, and its cluster ends with it (safety.md 24). */
function removing(node: Node, outs: NodeOutputs, itself: Removal): Work<RemovePlan | EndOfCluster, void> {
    const isController = itself.kind === "controller";
    const { beside } = node.run;
    return {
        remembered: { ...outs, leaves: true },
        others: (session) => {
            if (isLastController(session)) return beside.endBeforeLast(itself);
            return isController ? [...beside.endBefore(itself), ...beside.unblocking(itself)] : [];
        },
        decide: (session, { situation, record }) => {
            itself.blockedBy = blockersOf(outs, situation);
            const own = decideDelete(session, situation, knowledgeOf(outs, record));
            const plan = isLeaveAlone(own) ? own : (refuseInRun(session, situation, outs) ?? own);
            const mayPass = isRefusal(plan) && plan.topic === "quorum" && beside.unblocking(itself).length > 0;
            return mayPass ? { ...plan, passesWithOthers: true } : orNothing(session, plan);
        },
        abandon: (refusal) => {
            const guarded = refuseEndOfCluster(deleteInRun(node.run, outs));
            if (guarded !== undefined) throw refusedBy(guarded, outs.host);
            return resetAlone(node, outs, refusal);
        },
        act: async ({ situation, plan }, locked) => {
            if (plan.kind === "end-cluster") return end(node, outs, situation, locked);
            await takeOut(node, outs, { situation, plan }, locked);
            if (plan.doubt !== undefined) throw notReset(node.inputs.host, plan.doubt);
        },
    };
}

function refuseInRun(session: Session, situation: Situation, outs: NodeOutputs): Refusal | undefined {
    return checkRunGuards(deleteInRun(session.run, outs), { ...situation, isLast: isLastController(session) });
}

function deleteInRun({ declarations, program }: Run, node: NodeOutputs): DeleteInRun {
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

/** A healthy controller cannot leave beside an unhealthy one; if this run removes both, the unhealthy one goes first. */
function blockersOf({ memberId }: NodeOutputs, { cluster }: Situation): string[] {
    if (tracesOf({ memberId }, cluster).member?.health !== "healthy") return [];
    return cluster.members.filter(({ health }) => health !== "healthy").map(({ id }) => memberIdToHex(id));
}

async function end(node: Node, outs: NodeOutputs, situation: Situation, locked: LockedSession): Promise<void> {
    const host = withHost(operationOf(node, locked, situation, outs), locked.session, situation);
    if (host === undefined) return;
    await refuseWhileVersionsMove(host);
    node.progress.begun = true;
    await endCluster(host, () => node.run.clusterEnded(outs.clusterId));
}

function orNothing<P extends { readonly kind: string }>(
    { inputs }: Session,
    plan: P | LeaveAlone | Refusal,
): Exclude<P, LeaveAlone> | Nothing<void> | Refusal {
    if (isRefusal(plan)) return plan;
    if (isLeaveAlone(plan)) {
        const why = [plan.why, ...skippedHooks(inputs)].join("; ");
        return { kind: "nothing", why, value: undefined, lookAgain: false };
    }
    return plan as Exclude<P, LeaveAlone>;
}

function isLeaveAlone(plan: { readonly kind: string }): plan is LeaveAlone {
    return plan.kind === "leave-alone";
}
