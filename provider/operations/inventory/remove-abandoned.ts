/** Removes one abandoned join, as Pulumi's delete would have if the node had been stored (safety.md 41). */
import { bestEffort } from "../../basics/best-effort";
import { isFailure } from "../../basics/errors";
import { withNextStep } from "../../basics/next-step";
import {
    decideAbandonedRemoval,
    type ForgetJoinPlan,
    hasMarkerOf,
    identifyJoin,
    redeclareAdvice,
    warnOfUnstoredJoin,
} from "../../decide/inventory/abandoned-joins";
import { describeUnstoredJoin, type UnstoredJoin } from "../../decide/inventory/unstored-joins";
import type { RemovePlan } from "../../decide/plans/plan-types";
import type { ReplacementContext } from "../../decide/dead-nodes/predecessors";
import { type Refusal, refuse } from "../../decide/plans/refusal";
import { checkRunGuards } from "../../decide/removal/run-guards";
import { decideWithoutDeadNodes, type Facts } from "../../decide/tasks/facts";
import { isHealthyMember } from "../../decide/tasks/remove";
import { withRecordFields } from "../../lock/amended-records";
import type { OperationRecord } from "../../model/host";
import type { NodeInputs } from "../../model/inputs";
import type { Run } from "../../run/run";
import { verifyDead } from "../../stages/checks/verify-dead";
import { conditionOf } from "../delete/handover";
import { gatherSharedFacts } from "../reconcile/facts";
import { observe, reconcile } from "../reconcile/loop";
import { replacementContextOf } from "../reconcile/remove-dead";
import { removeNode } from "../reconcile/remove-node";
import { type DeadNode, newNode } from "../reconcile/session";
import { stackLog } from "../reconcile/stored-outputs";
import { openTarget, probeBriefly } from "../reconcile/target";
import type { ReconcileRound, Task } from "../reconcile/task";
import { borrowInputs } from "./borrowed-inputs";
import type { UnstoredJoins } from "./unstored-joins";

/** `via` is a node of the same cluster. */
export async function removeAbandonedJoin(
    run: Run,
    joins: UnstoredJoins,
    join: UnstoredJoin,
    via: NodeInputs,
): Promise<void> {
    const inputs = borrowInputs(run, join, via);
    const known = { clusterId: joins.clusterId, nodeName: join.nodeName };
    if (await isDeclaredUnderOtherAddress(run, joins, join, inputs)) return;
    stackLog(via.owner, join.nodeName).warn(
        warnOfUnstoredJoin(join, "is not in the program, and will be removed and ERASED"),
    );
    try {
        const state = await observe(newNode(run, inputs, known), async (session) =>
            identifyJoin(join, await gatherSharedFacts(session)),
        );
        const node = newNode(run, inputs, state);
        await run.inFlight.track(node, "remove", () => reconcile(node, removalTask(node, joins, join)));
    } catch (error) {
        if (!isFailure(error)) throw error;
        const reason = `This is ${describeUnstoredJoin(join)}. The program does not declare it, so it must leave.`;
        throw withNextStep(error).withAddedAdvice(reason).withAddedAdvice(redeclareAdvice(join));
    }
}

/** True if the resource's new `host` leads to the machine that joined. Its create then resumes the join. */
export async function isDeclaredUnderOtherAddress(
    run: Run,
    { clusterId }: UnstoredJoins,
    join: UnstoredJoin,
    borrowed: NodeInputs,
): Promise<boolean> {
    const address = run.program.resourceOf(borrowed)?.host;
    if (address === undefined) return false;
    const inputs = { ...borrowed, host: address };
    const host = await bestEffort(probeBriefly(openTarget({ inputs, state: {} }), inputs));
    return hasMarkerOf(join, { host, state: { clusterId } });
}

/** The borrowed `onUnreachable` is for the abandoned node alone. Any other dead node needs the user's permission. */
export function deadNodeContextOf(run: Run, facts: Facts): ReplacementContext {
    return { ...replacementContextOf(run, facts), mayRemoveUnreachable: false };
}

function removalTask(
    node: DeadNode,
    joins: UnstoredJoins,
    join: UnstoredJoin,
): Task<RemovePlan | ForgetJoinPlan, void> {
    const decide = (facts: Facts): RemovePlan | ForgetJoinPlan | Refusal =>
        checkRun(node, joins, facts) ?? decideAbandonedRemoval(facts, join, node.state);
    return {
        action: "remove",
        // A dead controller that the program has dropped leaves first, because its delete comes only after this removal.
        plan: (facts) =>
            isHealthyMember(facts)
                ? decideWithoutDeadNodes(facts, deadNodeContextOf(node.run, facts), decide, () => true)
                : decide(facts),
        onPlanned: (facts) => (node.recheck = () => checkRun(node, joins, facts)),
        apply: async ({ plan, ...round }) => {
            if (plan.kind === "remove") return removeJoinedNode({ ...round, plan }, node, join);
            // The release of the lock deletes the record of a successful operation.
            if (join.record !== undefined) await round.held.record(join.record);
        },
    };
}

/** More of the program may have arrived, or another node may have failed, while the removal waited for its lock. */
function checkRun({ run, inputs, state }: DeadNode, joins: UnstoredJoins, facts: Facts): Refusal | undefined {
    if (!joins.selectUndeclared().abandoned.some(({ owner, host }) => owner === state.owner && host === state.host))
        return refuse("the program has declared it meanwhile", [], "still-declared");
    const context = {
        node: { ...state, role: inputs.role },
        controllers: inputs.cluster.controllers.map(({ host }) => host),
        declaredNodes: run.program.nodes(),
        deletedNodes: [],
        successor: undefined,
        component: undefined,
        failures: run.failures.all.filter(({ owner }) => owner !== state.owner),
        // It leaves before the program's nodes join.
        isDeletedFirst: true,
    };
    return checkRunGuards(context, { ...facts, isLastController: false });
}

async function removeJoinedNode(
    round: ReconcileRound<RemovePlan>,
    { state }: DeadNode,
    join: UnstoredJoin,
): Promise<void> {
    const { session, facts, plan } = round;
    const isOwnHost = hasMarkerOf(join, facts);
    if (!isOwnHost) await verifyDead(session, state, facts.cluster);
    // The removal's record takes the place of the join's, so it must show the next run that the node is abandoned.
    const held = withRecordFields(round.held, { isAbandoned: true }, join.record && toJoinRecord(join.record));
    const handover = {
        kind: "shrink",
        successors: [],
        isStillDeclared: false,
        isAbandoned: true,
        ...conditionOf(facts, plan),
    } as const;
    await removeNode({ ...round, held }, { handover, ...(!isOwnHost && { presumedDeadNode: state }) });
}

function toJoinRecord({ removing, ...record }: OperationRecord): OperationRecord {
    return { ...record, kind: "add", baseline: record.baseline.filter((id) => id !== removing) };
}
