import { adviceText } from "../../basics/errors";
import { type NodeLiveness, LIVENESS_RECHECK_SECONDS } from "./liveness";
import type { RemovalSituation } from "../plans/plan-types";
import { type Refusal, refuse } from "../plans/refusal";
import { haveCommonAddress } from "../../model/addresses";
import { permitRemovalAdvice } from "../../model/waivers";
import { LOST_IN_RESTORE_ANNOTATION } from "../../model/recovery/restore";

function unreachableAdvice(host: string): string {
    return [
        "Run again once the host is reachable.",
        permitRemovalAdvice("If its machine is gone for good", [host]),
        "The variable takes a comma-separated list of hosts, and works with `pulumi destroy` too.",
        'To permit this in future for every unreachable host, set `onUnreachable: "remove-from-cluster"` on the component or resource.',
    ].join("\n");
}

/** The user declared the host gone for good in `pulumi-mke restore --gone`. */
export function wasLostInRestore({ cluster, inputs, peerAddress }: RemovalSituation): boolean {
    const lostAddresses = cluster.etcdMembers.flatMap(
        ({ annotations }) => annotations[LOST_IN_RESTORE_ANNOTATION]?.split(",") ?? [],
    );
    return haveCommonAddress([inputs.host ?? peerAddress, peerAddress], lostAddresses);
}

/**
 * Decides whether an unreachable host blocks its node's removal (safety.md 4). Returns undefined if the removal may
 * proceed. `host` is undefined if the host is unreachable. If the cause is an unexpected SSH host key,
 * `hostKeyMismatch` holds the error message.
 */
export function refuseUnreachable(
    {
        host,
        inputs,
        hostKeyMismatch,
        peerAddress,
    }: Pick<RemovalSituation, "peerAddress" | "host" | "inputs" | "hostKeyMismatch">,
    { livenessState, why }: NodeLiveness,
): Refusal | undefined {
    if (host !== undefined || inputs.onUnreachable === "remove-from-cluster") return undefined;
    if (hostKeyMismatch === undefined) {
        return {
            ...refuse('the host is unreachable, and onUnreachable is "fail"', []),
            advice: unreachableAdvice(inputs.host ?? peerAddress),
        };
    }
    // A different host key together with a dead node means that the machine was replaced.
    if (livenessState === "dead") return undefined;
    // The node may still be running. Either its machine has a new key, or another machine has taken its address.
    const livenessText = livenessState === "alive" ? "the node is alive" : "the node may be alive";
    const what = `the host shows a different SSH host key than expected, and ${livenessText}: ${why}`;
    return {
        ...refuse(what, [hostKeyMismatch], "living-node"),
        // Repeat the check before failing, because a node that has just died still looks alive.
        shouldRecheck: true,
        recheckSeconds: LIVENESS_RECHECK_SECONDS,
        advice: adviceText([
            "If the machine has a new key, set `connection.hostKey` to it (on the machine: `ssh-keygen -lf " +
                "/etc/ssh/ssh_host_ed25519_key.pub`), run `pulumi up`, then retry the removal.",
            'If another machine now has this address, `onUnreachable: "remove-from-cluster"` drains and ' +
                "removes the node without resetting its machine.",
        ]),
    };
}
