/** The refusals of an update whose node only an administrator can repair. */
import { adviceText, nothingChangedNote } from "../../basics/errors";
import { omitUndefined } from "../../basics/omit-undefined";
import { firstLine } from "../../basics/text";
import { otherDrift } from "../../model/drift";
import { summarizeDrift } from "../../model/drift-sentences";
import { permitRemovalAdvice } from "../../model/waivers";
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
    return { drift: [otherDrift(unreachableReason)], shouldRecheck: false, ...(loginRejected !== true && { advice }) };
}

export function unreachableHostAdvice(host: string): string {
    return (
        "Run again once SSH works.\n" +
        permitRemovalAdvice(
            "If the machine is gone for good, give this resource the address of a new machine, or delete it from the program. After that",
            [host],
        )
    );
}

export function refuseRepair(
    facts: Facts,
    { drift, topic, advice = "", shouldRecheck, recheckSeconds }: FailedRepair,
): Refusal {
    return {
        ...refuse(summarizeDrift(drift), [], topic, shouldRecheck),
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
 * - A key that is only recorded in the Pulumi state is enforced while the old node is alive. A machine that was just
 *   replaced may still appear alive in the cluster, so the caller rechecks for a while before it fails.
 */
export function refuseOtherHostKey(facts: Facts): Refusal {
    const { hostKey, openSsh } = facts.inputs.connection;
    const isKeyConfigured = hostKey !== undefined;
    // With openSsh the expected key may come from known_hosts, which also applies to a dead node.
    const aliveClause = isKeyConfigured || Boolean(openSsh) ? "" : ", and the node in the state is alive";
    return {
        ...refuse(`the host shows a different SSH host key than expected${aliveClause}`, [
            firstLine(facts.unreachableReason ?? ""),
        ]),
        stage: "repairing",
        advice: adviceText([
            "If the machine has a new key, or was replaced, set `connection.hostKey` of this resource to that " +
                "key (on the host: `ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub`) and run `pulumi up` again.",
            "If the old node is still running and should be removed, change `triggers`.",
            "Otherwise find out which machine responds at this address.",
            nothingChangedNote(hasPartialChanges(facts)).effect,
        ]),
        adviceStatesEffect: true,
        ...(isKeyConfigured
            ? { failsWithoutWaiting: true }
            : { shouldRecheck: true, recheckSeconds: LIVENESS_RECHECK_SECONDS, topic: "living-node" }),
    };
}
