import { blockingPredecessors, removableOf, withPredecessorAdvice } from "../decide/plans/predecessors";
import { isRefusal } from "../decide/plans/refusal";
import { tracesOf } from "../decide/state/dead";
import type { DepartingNode } from "../model/intent";
import type { NodeOutputs } from "../state/outputs";
import { attempt, Rest, type Work } from "./attempt";
import { removeDead } from "./remove-dead";
import type { Node } from "./session";
import type { Passing } from "./settled";
import { removalInputs, successionOf } from "./succession";

interface DeadFirst {
    readonly kind: "dead-first";
    readonly dead: readonly DepartingNode[];
    readonly lookAgain: false;
}

/**
 * Runs a removal. A healthy controller that its component dropped first removes the dead ones dropped with it (safety.md 25): they block
 * it, and the engine does not start their deletes while it depends on them. `tried`: hosts whose removal has already been attempted.
 */
export async function removeAfterDeadSiblings<P extends Passing & { readonly kind: string }>(
    node: Node,
    outs: NodeOutputs,
    work: Work<P, void>,
    tried: readonly string[] = [],
): Promise<void> {
    const component = node.run.program.droppedBy(outs);
    if (component === undefined || outs.role === "worker") return attempt(node, work);
    await attempt<P | DeadFirst, unknown>(node, {
        ...(work as Omit<typeof work, "prepare" | "moves">),
        decide: (session, seen) => {
            const plan = work.decide(session, seen);
            const { cluster } = seen.situation;
            if (tracesOf(outs, cluster).member?.health !== "healthy") return plan;
            if (isRefusal(plan) ? plan.topic !== "quorum" || plan.stands === true : plan.kind === "nothing")
                return plan;

            const succession = { ...successionOf(session, seen, component), lifecycle: outs.lifecycle ?? {} };
            const blocking = blockingPredecessors(succession, outs.nodeName, cluster);
            const dead = removableOf(blocking, tried);
            if (dead.length > 0) return { kind: "dead-first", dead, lookAgain: false };
            return isRefusal(plan) ? withPredecessorAdvice(plan, succession, { cluster, blocking, tried }) : plan;
        },
        act: async ({ situation, plan }, locked) => {
            if (!isDeadFirst(plan)) return work.act({ situation, plan }, locked);
            const { session } = locked;
            return new Rest(async () => {
                for (const dead of plan.dead) {
                    session.log.line(`${dead.host} appears to be dead and must leave first`, "quiet");
                    await removeDead(session, dead, removalInputs(session, situation, dead));
                }
                await removeAfterDeadSiblings(node, outs, work, [...tried, ...plan.dead.map(({ host }) => host)]);
            });
        },
    });
}

function isDeadFirst(plan: { readonly kind: string }): plan is DeadFirst {
    return plan.kind === "dead-first";
}
