import { defined } from "../basics/defined";
import { LOOK_AGAIN_FOR_LIFE } from "../decide/state/alive";
import type { RemovePlan } from "../decide/plans/plan";
import { planRollback } from "../decide/plans/plan-rollback";
import { refuseRenamingRestart } from "../decide/state/renamed";
import { isRefusal, refuse, type Refusal, unchanged } from "../decide/plans/refusal";
import type { Repair } from "../decide/plans/repair";
import { firstLine } from "../basics/text";
import type { HostFacts } from "../model/host";
import { decideRebuild, decideRepair, hasBegun, type Knowledge, guarded } from "./decide";
import type { Situation } from "./look";
import type { Session } from "./session";
import { removeUnreachableCommand } from "../model/intent";
import type { NodeOutputs } from "../state/outputs";
import type { NodeUpdate } from "../pipelines/update-node";
import { changesOf } from "./changes";

/** How an update brings a node in line: an add of ours that did not end is finished, what drifted is repaired or rebuilt. */
export type UpdatePlan = Pick<Repair, "drift" | "lookAgain" | "lookAgainFor"> &
    (
        | { readonly kind: "finish" }
        | (NodeUpdate & { readonly kind: "repair"; readonly host: HostFacts })
        | { readonly kind: "rebuild"; readonly removal: RemovePlan }
    );

/** `olds`: the stored outputs; without them, the inputs count as unchanged. */
export function decideUpdate(
    session: Session,
    situation: Situation,
    knowledge: Knowledge,
    olds?: NodeOutputs,
): UpdatePlan | Refusal {
    return guarded(session, situation, knowledge, () => planUpdate(session, situation, knowledge, olds));
}

function planUpdate(
    session: Session,
    situation: Situation,
    knowledge: Knowledge,
    olds: NodeOutputs | undefined,
): UpdatePlan | Refusal {
    const { host, unreachable } = situation;
    const begun = hasBegun(session, situation, knowledge);
    if (situation.otherHostKey) return otherHostKey(session, situation, begun);
    const repair = decideRepair(session, situation, knowledge);
    if (repair === undefined || host === undefined) {
        const advice =
            "If the machine is gone for good, give this resource the address of a new machine, or delete it from the program; then " +
            `run \`${removeUnreachableCommand([session.inputs.host])}\`.`;
        const drift = [unreachable ?? "the host is unreachable"];
        return cannotRepair({ drift, lookAgain: false, ...(situation.loginRejected !== true && { advice }) }, begun);
    }
    const { drift, action, lookAgain, lookAgainFor } = repair;
    const patience = { lookAgain, ...defined({ lookAgainFor }) };
    switch (action) {
        case "fail":
            return cannotRepair(repair, begun);
        case "finish":
            return { kind: "finish", drift, ...patience };
        case "rebuild": {
            const removal = decideRebuild(session, situation, knowledge);
            if (isRefusal(removal)) return { ...removal, ...patience };
            if (removal.kind === "leave-alone") {
                return refuse(`it cannot be rebuilt: ${removal.why}`, [], "other-owner");
            }
            return { kind: "rebuild", removal, drift, ...patience };
        }
        default: {
            const changes = changesOf(session.inputs, host, olds);
            const rollback = planRollback(host, session.requested);
            if (rollback?.kind === "refuse") return rollback;
            // For changed settings, the pipeline refuses once it knows that they need a restart.
            const restarts = changes.restart || rollback !== undefined;
            const renamed = restarts ? refuseRenamingRestart(host, situation.nodeName) : undefined;
            // A k0s that keeps failing looks like one that is starting; a rollback does not wait for it.
            const wait = rollback === undefined ? patience : { lookAgain: false };
            return renamed ?? { kind: "repair", repair, changes, rollback, host, drift, ...wait };
        }
    }
}

function cannotRepair(
    { drift, topic, advice, lookAgain, lookAgainFor }: Pick<Repair, "drift" | "lookAgain"> & Partial<Repair>,
    begun: boolean,
): Refusal {
    return {
        kind: "refuse",
        stage: "repairing",
        what: drift.join("; "),
        evidence: [],
        advice: [`This is not repaired automatically. ${unchanged(begun)}`, ...(advice ? [advice] : [])].join(" "),
        saysAll: true,
        stands: true,
        lookAgain,
        ...defined({ topic, lookAgainFor }),
    };
}

/**
 * A machine that was replaced has another key, and so has somebody in between. A key that the program names only a person changes;
 * one that state knows counts for as long as its node lives, which may end while it is looked at.
 */
function otherHostKey({ inputs }: Session, { unreachable = "" }: Situation, begun: boolean): Refusal {
    const isNamed = inputs.connection.hostKey !== undefined;
    // With openSsh the expected key may come from known_hosts, which also applies to a dead node.
    const old = isNamed || Boolean(inputs.connection.openSsh) ? "" : ", and the node in the state is alive";
    return {
        ...refuse(`the host shows a different SSH host key than expected${old}`, [firstLine(unreachable)]),
        stage: "repairing",
        advice:
            "If the machine has a new key, or was replaced, set `connection.hostKey` of this resource to that key (on the host: " +
            "`ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub`) and run `pulumi up` again. If the old node is still running and should be removed, change " +
            `\`triggers\`. Otherwise find out which machine responds at this address. ${unchanged(begun)}`,
        saysAll: true,
        ...(isNamed ? { stands: true } : { lookAgain: true, lookAgainFor: LOOK_AGAIN_FOR_LIFE, topic: "living-node" }),
    };
}
