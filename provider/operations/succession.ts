import { defined } from "../basics/defined";
import { RefusedError } from "../basics/errors";
import { removedIn } from "../cluster/removed-controllers";
import {
    blockingPredecessors,
    permissionAdvice,
    predecessorsOf,
    removableOf,
    type Succession,
    withoutNodes,
    withPredecessorAdvice,
} from "../decide/plans/predecessors";
import { isRefusal, type Refusal } from "../decide/plans/refusal";
import { livenessOf, tracesOf } from "../decide/state/dead";
import { recordsIn } from "../lock/records";
import { addressesOf } from "../model/addresses";
import { kindOf, type NodeInputs } from "../model/inputs";
import type { DepartingNode } from "../model/intent";
import { checkBeforeJoin } from "../pipelines/before-join";
import { namedUnreachable } from "../run/permissions";
import type { Component } from "../run/program";
import { planConfiguration } from "../stages/files/sync-configuration";
import { inputsOf } from "../state/outputs";
import { type Added, type Addition, addition, controllers } from "./add-node";
import { type Abandon, attempt, Rest, type Seen } from "./attempt";
import { warnOfTightLimit } from "./controller-limit";
import type { AddOnHost } from "./decide";
import type { Situation } from "./look";
import { removeDead } from "./remove-dead";
import type { Session } from "./session";
import type { Decided } from "./settled";
import { onHost, operationOf, type LockedSession } from "./under-lock";

type SuccessorPlan = AddOnHost & {
    readonly succession: Succession;
    /** Predecessors to remove first; the rest of the plan assumes that they are gone. */
    readonly blocking: readonly DepartingNode[];
};

/**
 * Adds a node. If dead predecessors block its join, checks the new host, removes them, and starts over (safety.md 25).
 * `tried`: hosts whose removal has already been attempted.
 */
export function addAsSuccessor<T = never>(
    adding: Addition,
    abandon?: Abandon<T>,
    tried: readonly string[] = [],
): Promise<Added | T> {
    const node = { ...adding.node, inputs: adding.node.run.program.withRoomToReplace(adding.node.inputs) };
    const own = { ...adding, node };
    return attempt<SuccessorPlan, Added | T>(node, {
        ...addition(own),
        abandon,
        decide: (session, seen) => decide(own, session, seen, tried),
        prepare: async (session, decided) => adding.prefetch?.beforeJoin(session, decided),
        act: async (decided, locked) => {
            const { situation, plan } = decided;
            if (plan.steps.kind !== "join") return addition(own).act(decided, locked);
            await warnOfTightLimit(locked.session, withoutNodes(situation.cluster, plan.blocking), plan.undo?.member);
            if (plan.blocking.length === 0) return join(own, decided, locked, tried.length > 0);
            await checkSuccessor(own, decided, locked);
            return new Rest(async () => {
                // Each of the following operations retries on its own.
                node.progress = { ...node.progress, begun: true };
                for (const dead of plan.blocking) {
                    locked.session.log.line(
                        `its predecessor ${dead.host} appears to be dead and must leave first`,
                        "quiet",
                    );
                    await removeDead(locked.session, dead, removalInputs(locked.session, situation, dead));
                }
                return addAsSuccessor(adding, abandon, [...tried, ...plan.blocking.map(({ host }) => host)]);
            });
        },
    });
}

function decide(adding: Addition, session: Session, seen: Seen, tried: readonly string[]): SuccessorPlan | Refusal {
    const { cluster, nodeName } = seen.situation;
    const succession = successionOf(session, seen);
    const inTheWay = blockingPredecessors(succession, nodeName, cluster);
    const blocking = removableOf(inTheWay, tried);
    const situation = { ...seen.situation, cluster: withoutNodes(cluster, blocking) };
    const plan = addition(adding).decide(session, { ...seen, situation }) as AddOnHost | Refusal;
    if (!isRefusal(plan)) {
        if (plan.steps.kind === "join" || blocking.length === 0) return { ...plan, succession, blocking };
        // Only a join removes predecessors.
        return decide(adding, session, seen, [...tried, ...blocking.map(({ host }) => host)]);
    }
    if (plan.stands === true || (plan.topic !== "quorum" && plan.topic !== "name-taken")) return plan;
    return withPredecessorAdvice(plan, succession, { cluster: situation.cluster, blocking: inTheWay, tried });
}

export function successionOf(
    { run, inputs, cluster }: Session,
    { situation: { host }, held, record }: Seen,
    component: Component | undefined = run.program.componentOf(inputs.owner),
): Succession {
    const { program } = run;
    const { owner } = inputs;
    const replaced = program.replacementsBeside(inputs, cluster.helperFacts.clusterId);
    return {
        kind: kindOf(inputs.role),
        owner,
        lifecycle: program.lifecycleOf(owner),
        isPermitted: permits(inputs),
        ...defined({
            component: component && {
                ...component,
                isPermitted: permits(component.settings),
                hostsInRun: program.hostsInRun(component),
            },
        }),
        replaced: replaced.map(({ old }) => ({
            node: old,
            isPermitted: permits(run.removalInputs(old, inputsOf(old))),
        })),
        kept: [inputs.host, ...(host === undefined ? [] : addressesOf(host)), ...program.hosts()],
        named: namedUnreachable(),
        records: held === undefined ? [record ?? []].flat() : recordsIn(held.lease),
    };
}

function permits({ onUnreachable }: { readonly onUnreachable?: unknown }): boolean {
    return onUnreachable === "remove-from-cluster";
}

/** Nothing is removed for a host that could not join afterwards. An interrupted join has passed these checks already. */
async function checkSuccessor(
    { node, mark }: Addition,
    { situation, plan }: Decided<SuccessorPlan>,
    locked: LockedSession,
): Promise<void> {
    if (plan.undo !== undefined) return;
    const afterwards = { ...situation, cluster: withoutNodes(situation.cluster, plan.blocking) };
    const operation = onHost(
        { ...operationOf(node, locked, afterwards, mark), isRepair: true },
        locked.session,
        plan.host,
    );
    await checkBeforeJoin(operation, controllers(operation, node.run));
    if (operation.kind === "controller") await planConfiguration(operation);
}

async function join(
    adding: Addition,
    decided: Decided<SuccessorPlan>,
    locked: LockedSession,
    hasRemoved: boolean,
): Promise<Added | Rest<Added>> {
    const { succession } = decided.plan;
    const { cluster } = decided.situation;
    const predecessors = predecessorsOf(succession, cluster);
    const isRepair =
        hasRemoved ||
        predecessors.some(({ isPermitted }) => isPermitted) ||
        (await followsDeadNode(locked.session, decided));
    try {
        return await addition({ ...adding, isRepair }).act(decided, locked);
    } catch (error) {
        const dead = predecessors.map(({ node }) => node).filter((node) => livenessOf(node, cluster).life === "dead");
        const isBlocked = error instanceof RefusedError && error.topic === "unhealthy-bystander";
        if (!isBlocked || isRepair || dead.length === 0) throw error;
        const advice = `${error.details.advice ?? ""} ${permissionAdvice(dead, succession)}`;
        throw new RefusedError({ ...error.details, advice });
    }
}

/** True if the node that it replaces is gone already: removed by a sibling, by an interrupted run, or by a delete that came first. */
async function followsDeadNode(
    { cluster }: Session,
    { plan: { succession }, situation }: Decided<SuccessorPlan>,
): Promise<boolean> {
    const { kind, isPermitted, named, replaced } = succession;
    if ((!isPermitted && named.length === 0) || situation.cluster.nodes.every(({ ready }) => ready)) return false;
    if (replaced.some(({ node }) => livenessOf(node, situation.cluster).life === "dead")) return true;
    if (kind === "worker") return false;
    // A removal notes the machine ID only if the host responded.
    const latest = removedIn(await cluster.kube.clusterAnnotations()).at(-1);
    return latest !== undefined && latest.machineId === undefined;
}

/** The predecessor's stored inputs if the engine has shown them, otherwise the successor's. */
export function removalInputs({ run, inputs }: Session, { cluster }: Situation, dead: DepartingNode): NodeInputs {
    const stored = run.program
        .replacementsBeside(inputs, cluster.helper.clusterId)
        .find(({ old }) => old === dead)?.old;
    const current = { cluster: inputs.cluster, onUnreachable: "remove-from-cluster" } as const;
    if (stored !== undefined) return { ...run.removalInputs(stored, inputsOf(stored)), ...current };
    const { hostKey: _, ...connection } = inputs.connection;
    const { nodeName: _name, privateAddress: _address, ...shared } = inputs;
    const hasKubelet = inputs.role === "controller" && tracesOf(dead, cluster).node !== undefined;
    const role = hasKubelet ? "controller+worker" : inputs.role;
    return { ...shared, ...current, connection, role, owner: dead.owner, host: dead.host };
}
