/** An add whose node may be the successor of a dead one (safety.md 25). */
import { RefusedError } from "../basics/errors";
import { removedIn } from "../cluster/removed-controllers";
import { permissionAdvice, predecessorsOf, type Succession, withoutNodes } from "../decide/plans/predecessors";
import { isRefusal } from "../decide/plans/refusal";
import { livenessOf } from "../decide/state/dead";
import { checkBeforeJoin } from "../pipelines/before-join";
import { planConfiguration } from "../stages/files/sync-configuration";
import { add, type Added, type Addition, addition, controllers } from "./add-node";
import { warnOfTightLimit } from "./controller-limit";
import type { AddOnHost } from "./decide";
import type { Plan, Task } from "./reconcile/task";
import { planWithoutDead, successionOf } from "./remove-dead";
import type { Session } from "./session";
import type { Decided } from "./settled";
import { prepareUpgradeByJoin } from "./start-upgrade";
import { type LockedSession, onHost, operationOf } from "./under-lock";

type SuccessorPlan = AddOnHost & Plan & { readonly succession: Succession };

export function additionAfterDead(adding: Addition): Task<SuccessorPlan, Added> {
    const ordinary = addition(adding);
    return {
        ...ordinary,
        plan: (session, seen) => {
            const succession = successionOf(session, seen);
            const plan = planWithoutDead<AddOnHost>(adding.node, seen.situation, succession, {
                plan: (situation) => ordinary.plan(session, { ...seen, situation }),
                isBlocked: ({ steps }) => steps.kind === "join",
            });
            return isRefusal(plan) ? plan : { ...plan, succession };
        },
        prepare: async (session, decided) => {
            if (decided.plan.steps.kind === "join") await prepareUpgradeByJoin(adding.node, session, decided.situation);
            await adding.prefetch?.beforeJoin(session, decided);
        },
        beforeRemovingDead: (decided, locked) => checkSuccessor(adding, decided, locked),
        apply: (decided, locked) => (decided.plan.steps.kind === "join" ? join : add)(adding, decided, locked),
    };
}

/** Nothing is removed for a host that could not join afterwards. An interrupted join has passed these checks already. */
async function checkSuccessor(
    { node, mark }: Addition,
    { situation, plan }: Decided<SuccessorPlan>,
    locked: LockedSession,
): Promise<void> {
    if (plan.undo !== undefined) return;
    const afterwards = { ...situation, cluster: withoutNodes(situation.cluster, plan.removeFirst ?? []) };
    const operation = onHost(
        { ...operationOf(node, locked, afterwards, mark), isRepair: true },
        locked.session,
        plan.host,
    );
    await checkBeforeJoin(operation, controllers(operation, node.run));
    if (operation.kind === "controller") await planConfiguration(operation);
}

async function join(adding: Addition, decided: Decided<SuccessorPlan>, locked: LockedSession): Promise<Added> {
    const { succession, undo } = decided.plan;
    const { cluster } = decided.situation;
    await warnOfTightLimit(locked.session, cluster, undo?.member);
    const predecessors = predecessorsOf(succession, cluster);
    const isRepair =
        adding.node.removedFirst !== undefined ||
        predecessors.some(({ isPermitted }) => isPermitted) ||
        (await followsDeadNode(locked.session, decided));
    try {
        return await add({ ...adding, isRepair }, decided, locked);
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
