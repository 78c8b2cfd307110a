/** The refusals of an update whose node only an administrator can repair. */
import { classify } from "../../basics/concerns";
import { adviceText, nothingChangedNote, withoutLocation } from "../../basics/errors";
import { omitUndefined } from "../../basics/omit-undefined";
import { otherDrift } from "../../model/drift";
import { summarizeDrift } from "../../model/drift-sentences";
import { FIRST_TRIGGERS_ADVICE } from "../../model/refusals";
import { confirmNewMachinesAdvice, replaceDeadMachineAdvice } from "../../model/waivers";
import { statusOf } from "../dead-nodes/dead-nodes";
import { LIVENESS_RECHECK_SECONDS } from "../dead-nodes/liveness";
import { type Refusal, refuse } from "../plans/refusal";
import { type Facts, hasPartialChanges } from "../tasks/facts";
import type { Repair } from "./repair-plan";

type FailedRepair = Pick<Repair, "drift" | "shouldRecheck"> & Partial<Repair>;

export function unreachableDrift({
    inputs,
    unreachableReason = "the host is unreachable",
    loginRejected,
}: Facts): FailedRepair {
    const advice = unreachableHostAdvice(inputs.host);
    const drift = [otherDrift(withoutLocation(unreachableReason, inputs.host))];
    return { drift, shouldRecheck: false, ...(loginRejected !== true && { advice }) };
}

export function unreachableHostAdvice(host: string): string {
    return `Run again once SSH works.\n${replaceDeadMachineAdvice("this node's machine", [host])}`;
}

export function refuseRepair(facts: Facts, repair: FailedRepair): Refusal {
    const { drift, advice = "", shouldRecheck, recheckSeconds } = repair;
    return {
        ...refuse(summarizeDrift(drift), [], repair, shouldRecheck),
        stage: "repairing",
        advice: adviceText([
            `This is not repaired automatically. ${nothingChangedNote(hasPartialChanges(facts)).effect}`,
            advice,
        ]),
        adviceStatesEffect: true,
        failsWithoutWaiting: true,
        ...omitUndefined({ recheckSeconds }),
    };
}

/**
 * Refuses to update a host whose SSH host key has changed. How long the refusal lasts depends on the expected key:
 * - A key from `connection.hostKey` is enforced until the user changes that input.
 * - A key that is only recorded in the Pulumi state is enforced until the old node is dead and the user confirms the new
 *   machine. A machine that was just replaced may still appear alive in the cluster, so the caller rechecks for a while.
 */
export function refuseOtherHostKey(facts: Facts): Refusal {
    const { hostKey, openSsh } = facts.inputs.connection;
    const isKeyConfigured = hostKey !== undefined;
    const isDead = statusOf(facts.state, facts.cluster).livenessState === "dead";
    const isFinal = isKeyConfigured || isDead;
    // With openSsh the expected key may come from known_hosts, which no permission overrides.
    const aliveClause = isFinal || Boolean(openSsh) ? "" : ", and the node in the state is alive";
    return {
        ...refuse(`the host shows a different SSH host key than expected${aliveClause}`, [
            withoutLocation(facts.unreachableReason ?? "", facts.inputs.host),
        ]),
        stage: "repairing",
        advice: adviceText([
            isDead && !isKeyConfigured ? confirmNewMachinesAdvice([facts.inputs.host]) : undefined,
            "If the machine has a new key, or was replaced, set `connection.hostKey` of this resource to that " +
                "key (on the host: `ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub`) and run " +
                (isDead ? "`pulumi up --refresh`." : "`pulumi up` again."),
            isDead
                ? undefined
                : ["If the old node is still running and should be removed, change `triggers`.", FIRST_TRIGGERS_ADVICE],
            "Otherwise find out which machine responds at this address.",
            nothingChangedNote(hasPartialChanges(facts)).effect,
        ]),
        adviceStatesEffect: true,
        ...(isFinal
            ? { failsWithoutWaiting: true }
            : { shouldRecheck: true, recheckSeconds: LIVENESS_RECHECK_SECONDS, ...classify("living-node") }),
    };
}
