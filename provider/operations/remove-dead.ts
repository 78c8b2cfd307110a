import { defined } from "../basics/defined";
import type { RemovePlan } from "../decide/plans/plan";
import { blocksJoin } from "../decide/plans/predecessors";
import { refuse, type Refusal } from "../decide/plans/refusal";
import { livenessOf } from "../decide/state/dead";
import { isOtherMachine } from "../decide/state/identity";
import { whileMoving } from "../lock";
import type { NodeInputs } from "../model/inputs";
import type { DepartingNode } from "../model/intent";
import { proveDead } from "../stages/checks/prove-dead";
import { newProgress } from "../stages/operation";
import { attempt, type Nothing, type Seen } from "./attempt";
import { decideRemove, knowledgeOf } from "./decide";
import type { Situation } from "./look";
import type { Node, Session } from "./session";
import { takeOut } from "./take-out";

/** Seconds: a minute without heartbeats, and the time that Kubernetes needs to notice. */
const WAIT_FOR_PROOF = 90;

/**
 * Removes a dead predecessor from the cluster, ahead of the engine's delete. It is an ordinary removal with its own lock and record,
 * so either the successor or that delete finishes it after an interruption. It never writes to the host (safety.md 25).
 */
export async function removeDead(successor: Session, dead: DepartingNode, inputs: NodeInputs): Promise<void> {
    const { run, cluster } = successor;
    const { clusterId, caFingerprint } = cluster.helperFacts;
    const { token, lifecycle: _, ...identity } = dead;
    const state = { ...identity, ...defined({ token }), clusterId, caFingerprint };
    const node: Node = { inputs, run, state, progress: newProgress() };
    await whileMoving(state, () =>
        attempt<RemovePlan, unknown>(node, {
            remembered: { ...state, leaves: true },
            decide: (session, seen) => decide(session, seen, dead),
            act: async (decided, locked) => {
                await proveDead(locked.session, dead, decided.situation.cluster);
                await takeOut(node, { token: token ?? "", presumedDead: dead }, decided, locked);
            },
        }),
    );
    run.permissions.grant(clusterId, dead.peerAddress ?? dead.host);
}

function decide(
    session: Session,
    { situation, record }: Seen,
    dead: DepartingNode,
): RemovePlan | Nothing<void> | Refusal {
    const nothing = (why: string): Nothing<void> => ({ kind: "nothing", why, value: undefined, lookAgain: false });
    if (!blocksJoin(dead, dead.nodeName, situation.cluster, record === undefined ? [] : [record])) {
        return nothing(`${dead.host} is already out of the cluster`);
    }
    if (responds(situation, dead)) return nothing(`${dead.host} responds to SSH, so its successor does not remove it`);
    const { life, why } = livenessOf(dead, situation.cluster);
    if (life !== "dead") {
        return {
            ...refuse(`the host is unreachable, but not proven dead: ${why}`, [], "living-node", true),
            lookAgainFor: WAIT_FOR_PROOF,
            advice: "Repair the machine, or power it off and wait a minute. Then run `pulumi up` again.",
        };
    }
    const { memberId, machineId, token } = dead;
    const plan = decideRemove(session, situation, knowledgeOf(defined({ memberId, machineId, token }), record));
    return plan.kind === "leave-alone" ? nothing(plan.why) : plan;
}

/** A rejected login is a response too. Another machine at the address is not the predecessor. */
function responds({ host, loginRejected }: Situation, { machineId }: DepartingNode): boolean {
    return host === undefined ? loginRejected === true : !isOtherMachine(host, defined({ machineId }));
}
