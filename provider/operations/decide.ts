import {
    type AddPlan,
    type KnownNode,
    type LeaveAlone,
    planAdd,
    planRemove,
    type RemovalSituation,
    type RemovePlan,
} from "../decide/plans/plan";
import { departingControllers } from "../decide/state/departing";
import { installOf, installProblems } from "../decide/host/component-versions";
import { isOtherMachine } from "../decide/state/identity";
import { nodeNameOf, peerAddressOf } from "../decide/host/names";
import { twinRefusal } from "../decide/host/collisions";
import { planEndOfCluster } from "../decide/plans/last-controller";
import { hasBegunBefore } from "../decide/plans/plan-common";
import { preflightFor, preflightProblems } from "../decide/host/preflight";
import { planRebuild } from "../decide/plans/rebuild";
import { isRefusal, NOT_BEGUN_ADVICE, refuse, type Refusal } from "../decide/plans/refusal";
import { type Repair, repairFor } from "../decide/plans/repair";
import { defined } from "../basics/defined";
import { memberIdIn } from "../model/cluster";
import type { HostFacts, OperationRecord } from "../model/host";
import { kindOf } from "../model/inputs";
import { firstLine } from "../basics/text";
import type { Situation } from "./look";
import type { Session } from "./session";
import type { NodeOutputs } from "../state/outputs";
import { apiAccessOf, externalHostOf } from "../adapters/k0s/api-address";
import { checkGuards } from "../decide/plans/guards";

export interface Knowledge {
    readonly state: KnownNode;
    /** Found in the lock: what an earlier holder left unfinished. */
    readonly record?: OperationRecord | undefined;
    /** The resource is not in the state yet. */
    readonly isNew?: true;
}

export function knowledgeOf(outs: Partial<NodeOutputs>, record?: OperationRecord): Knowledge {
    const { memberId, machineId, token } = outs;
    return {
        state: {
            ...defined({ memberId: memberIdIn(memberId), machineId, token }),
        },
        record,
    };
}

/** Why an add of a host that does not answer cannot even be decided. */
function unreachable(situation: Situation): Refusal {
    return {
        kind: "refuse",
        what: `the host is unreachable: ${situation.unreachable ?? "unknown reason"}`,
        evidence: [],
        lookAgain: false,
        advice:
            "Check that the machine is up and sshd is running, then run again. If the machine is gone for good, remove " +
            "the resource, or set `host` to another machine.",
    };
}

/** An add, and the host that it was decided for. */
export type AddOnHost = AddPlan & { readonly host: HostFacts };

export function decideAdd(session: Session, situation: Situation, knowledge: Knowledge): AddOnHost | Refusal {
    return guarded(session, situation, knowledge, additionOn);
}

/** True if this run has removed the node's predecessor, or an earlier run left an operation on the node unfinished. */
export function hasBegun(
    { inputs, run }: Session,
    { host, peerAddress }: Situation,
    { state, record }: Knowledge,
): boolean {
    return (
        run.turns.hasRemoved(inputs.owner) ||
        hasBegunBefore({ host, peerAddress, inputs, state, ...defined({ record }) })
    );
}

/** Every decision passes the guards first. A refusal also notes whether an interrupted run had changed the node. */
export function guarded<P extends { readonly kind: string }>(
    session: Session,
    situation: Situation,
    knowledge: Knowledge,
    decide: (session: Session, situation: Situation, knowledge: Knowledge) => P | Refusal,
): P | Refusal {
    const plan = checkGuards(situation) ?? decide(session, situation, knowledge);
    return isRefusal(plan) && hasBegun(session, situation, knowledge) ? { ...plan, begun: true } : plan;
}

function additionOn(session: Session, situation: Situation, knowledge: Knowledge): AddOnHost | Refusal {
    const { host } = situation;
    if (host === undefined) return unreachable(situation);
    const { isNew } = knowledge;
    const plan = planAdd({ ...shared(session, situation, knowledge), host, ...defined({ isNew }) });
    if (isRefusal(plan)) return plan;
    const twin = plan.steps.kind === "join" ? session.run.inFlight.cloneOf(host) : undefined;
    return twin === undefined ? { ...plan, host } : { ...twinRefusal(twin), lookAgain: false };
}

export function decideRemove(session: Session, situation: Situation, knowledge: Knowledge): RemovalDecision {
    return guarded(session, situation, knowledge, () =>
        orKeepHelper(session, planRemove(removalSituation(session, situation, knowledge))),
    );
}

/** The last controller has no other controller to leave through; deleting it destroys the cluster (safety.md 24). */
export function decideDelete(
    session: Session,
    situation: Situation,
    knowledge: Knowledge,
): RemovalDecision | EndOfCluster {
    if (!isLastController(session)) return decideRemove(session, situation, knowledge);
    return guarded(session, situation, { state: knowledge.state }, decideEnd);
}

export function isLastController({ alone, inputs }: Session): boolean {
    return alone && kindOf(inputs.role) === "controller";
}

function shared(
    { inputs, cluster: { config } }: Session,
    { cluster, nodeName, peerAddress, targetEtcd }: Situation,
    { state, record }: Knowledge,
) {
    const { host, owner, adopt, onUnreachable, allowStrandedWorkers } = inputs;
    const { minControllers, maxControllers } = inputs.cluster;
    return {
        role: inputs.role,
        cluster,
        nodeName,
        peerAddress,
        state,
        apiAccess: apiAccessOf(config),
        inputs: { host, owner, adopt, onUnreachable, allowStrandedWorkers, minControllers, maxControllers },
        ...defined({ targetEtcd, record, externalAddress: externalHostOf(config) }),
    };
}

type RemovalDecision = RemovePlan | LeaveAlone | Refusal;

/** The controller that helps is not taken out with its own help. */
function orKeepHelper({ cluster }: Session, plan: RemovalDecision): RemovalDecision {
    if (plan.kind !== "remove" || plan.member?.id !== cluster.helperFacts.memberId) return plan;
    return {
        kind: "refuse",
        what: `${cluster.helper.address} in cluster.controllers is the controller being removed`,
        evidence: [],
        lookAgain: false,
    };
}

function removalSituation(session: Session, situation: Situation, knowledge: Knowledge): RemovalSituation {
    const common = shared(session, situation, knowledge);
    const { host, otherHostKey, unreachable: reason } = situation;
    return {
        ...common,
        host,
        ...(otherHostKey && reason !== undefined && { otherHostKey: firstLine(reason) }),
        tokensOfThisProcess: session.run.tokens.all(),
    };
}

/** The last controller may go, and its cluster with it. */
export interface EndOfCluster {
    readonly kind: "end-cluster";
    readonly lookAgain: false;
}

/** Refused while other Nodes exist; those that this very run removes are waited for. */
function decideEnd(session: Session, situation: Situation, knowledge: Knowledge): EndOfCluster | LeaveAlone | Refusal {
    const plan = planEndOfCluster(removalSituation(session, situation, knowledge), session.inputs);
    if (plan.kind !== "end-cluster") return plan;
    if (plan.otherNodes.length === 0) return { kind: "end-cluster", lookAgain: false };
    return {
        ...refuse(`other Nodes still exist: ${plan.otherNodes.join(", ")}`, []),
        stage: "removing the last controller",
        advice: `Remove them first. ${NOT_BEGUN_ADVICE}`,
        passesWithOthers: true,
    };
}

/** What differs from a healthy node and what an update does about it; undefined where the host does not answer. */
export function decideRepair(
    { inputs, run, cluster: { config } }: Session,
    situation: Situation,
    { state, record }: Knowledge,
): Repair | undefined {
    const { host, cluster, nodeName, peerAddress, targetEtcd } = situation;
    if (host === undefined) return undefined;
    const { role, owner, labels, taints, installFlags, environment, files } = inputs;
    const departing = departingControllers(cluster, owner, run.departures(cluster.helper.clusterId));
    return repairFor({
        departing: departing.flatMap(({ peerAddress: address }) => address ?? []),
        role,
        host,
        cluster,
        nodeName,
        peerAddress,
        state,
        owner,
        labels,
        taints,
        installFlags,
        environment,
        files,
        apiAccess: apiAccessOf(config),
        ...defined({ targetEtcd, record, waitFor: inputs.waitFor }),
    });
}

/** How to take out what is left of a node whose host joins again in the same update, or why not (safety.md 12). */
export function decideRebuild(session: Session, situation: Situation, knowledge: Knowledge): RemovalDecision {
    return guarded(session, situation, knowledge, rebuildingOn);
}

function rebuildingOn(session: Session, situation: Situation, knowledge: Knowledge): RemovalDecision {
    const { host } = situation;
    if (host === undefined) return unreachable(situation);
    const unfit = unfitToReturn(session, situation, host);
    if (unfit !== undefined) return unfit;
    const removal = removalSituation(session, situation, knowledge);
    const again = isOtherMachine(host, knowledge.state) ? rejoining(session, host) : situation;
    return orKeepHelper(session, planRebuild({ ...removal, host }, again));
}

/** Nothing is removed that could not come back; how much room there is only its reset tells. */
function unfitToReturn({ inputs }: Session, { cluster }: Situation, host: HostFacts): Refusal | undefined {
    const tooOld = installProblems(installOf(inputs, cluster), cluster);
    const problems = [
        ...tooOld,
        ...preflightProblems(
            host,
            { ...preflightFor(inputs, cluster.helper.k0sVersion), minDiskMiB: false },
            inputs.role,
        ),
    ];
    if (problems.length === 0) return undefined;
    const what = `it cannot be added again: ${problems.join("; ")}`;
    return refuse(what, [], tooOld.length > 0 ? "version-mismatch" : undefined);
}

/** A new machine may have another name and another address than the old one. */
function rejoining({ inputs }: Session, host: HostFacts): { nodeName: string; peerAddress: string } {
    const found = peerAddressOf(host, inputs);
    return { nodeName: nodeNameOf(host, inputs), peerAddress: found.ok ? found.address : host.address };
}
