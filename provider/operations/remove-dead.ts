/** Dead nodes that the program has dropped, and that must leave before another operation can proceed (safety.md 25). */
import { defined } from "../basics/defined";
import type { LeaveAlone, RemovePlan } from "../decide/plans/plan";
import {
    blockingPredecessors,
    blocksJoin,
    removableOf,
    type Succession,
    withoutNodes,
    withPredecessorAdvice,
} from "../decide/plans/predecessors";
import { isRefusal, refuse, type Refusal } from "../decide/plans/refusal";
import { isErasedHostOf, livenessOf, tracesOf } from "../decide/state/dead";
import { isOtherMachine } from "../decide/state/identity";
import { recordsIn } from "../lock/records";
import { addressesOf } from "../model/addresses";
import { kindOf, type NodeInputs } from "../model/inputs";
import type { DepartingNode } from "../model/intent";
import { namedUnreachable } from "../run/permissions";
import type { Component } from "../run/program";
import { proveDead } from "../stages/checks/prove-dead";
import { newProgress } from "../stages/operation";
import { inputsOf } from "../state/outputs";
import { decideRemove, knowledgeOf } from "./decide";
import type { Situation } from "./look";
import type { Plan, Seen, Task } from "./reconcile/task";
import type { DeadNode, Node, Session } from "./session";
import { takeOut } from "./take-out";

/** Seconds: a minute without heartbeats, and the time that Kubernetes needs to notice. */
const WAIT_FOR_PROOF = 90;

/** Plans as if the removable dead nodes were gone. If that plan needs them gone, it lists them in `removeFirst`. */
export function planWithoutDead<P extends Plan>(
    { removedFirst: tried = [] }: Node,
    situation: Situation,
    succession: Succession,
    { plan, isBlocked }: { plan: (situation: Situation) => P | Refusal; isBlocked: (plan: P) => boolean },
): P | Refusal {
    const blocking = blockingPredecessors(succession, situation.nodeName, situation.cluster);
    const removeFirst = removableOf(blocking, tried);
    const cluster = withoutNodes(situation.cluster, removeFirst);
    const planned = plan({ ...situation, cluster });
    if (isRefusal(planned)) {
        const isAboutDead = planned.stands !== true && (planned.topic === "quorum" || planned.topic === "name-taken");
        return isAboutDead ? withPredecessorAdvice(planned, succession, { cluster, blocking, tried }) : planned;
    }
    if (removeFirst.length === 0) return planned;
    return isBlocked(planned) ? { ...planned, removeFirst } : plan(situation);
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

/** `session` is that of the operation that the dead node blocks. */
export function deadNodeOf(session: Session, situation: Situation, identity: DepartingNode): DeadNode {
    const { clusterId, caFingerprint } = session.cluster.helperFacts;
    const { token, lifecycle: _, ...rest } = identity;
    const state = { ...rest, ...defined({ token }), clusterId, caFingerprint };
    const inputs = removalInputs(session, situation, identity);
    return { identity, inputs, state, run: session.run, progress: newProgress() };
}

/** The dead node's stored inputs if the engine has shown them, otherwise those of the blocked node. */
function removalInputs({ run, inputs }: Session, { cluster }: Situation, dead: DepartingNode): NodeInputs {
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

/**
 * Removes a dead node ahead of the engine's delete, without writing to its host. It is an ordinary removal with its own record, so
 * either the blocked operation or that delete finishes it after an interruption.
 */
export function removalOfDead(node: DeadNode): Task<RemovePlan, void> {
    const { identity } = node;
    return {
        action: "remove",
        remembered: { ...node.state, leaves: true },
        plan: (session, seen) => planRemoval(session, seen, identity),
        apply: async (decided, locked) => {
            await proveDead(locked.session, identity, decided.situation.cluster);
            await takeOut(node, { token: identity.token ?? "", presumedDead: identity }, decided, locked);
        },
    };
}

function planRemoval(
    session: Session,
    { situation, record }: Seen,
    dead: DepartingNode,
): RemovePlan | LeaveAlone | Refusal {
    const skip = (why: string): LeaveAlone => ({ kind: "leave-alone", why, lookAgain: false });
    if (!blocksJoin(dead, dead.nodeName, situation.cluster, record === undefined ? [] : [record]))
        return skip(`${dead.host} is already out of the cluster`);
    if (responds(situation, dead)) return skip(`${dead.host} responds to SSH, so its successor does not remove it`);
    const { life, why } = livenessOf(dead, situation.cluster);
    if (life !== "dead") {
        return {
            ...refuse(`the host is unreachable, but not proven dead: ${why}`, [], "living-node", true),
            lookAgainFor: WAIT_FOR_PROOF,
            advice: "Repair the machine, or power it off and wait a minute. Then run `pulumi up` again.",
        };
    }
    const { memberId, machineId, token } = dead;
    return decideRemove(session, situation, knowledgeOf(defined({ memberId, machineId, token }), record));
}

/** A rejected login is a response too. Another machine at the address is not the dead node, and neither is an erased one. */
function responds({ host, loginRejected, cluster }: Situation, dead: DepartingNode): boolean {
    if (host === undefined) return loginRejected === true;
    const { member } = tracesOf(dead, cluster);
    return !isOtherMachine(host, defined({ machineId: dead.machineId })) && !(member && isErasedHostOf(member, host));
}
