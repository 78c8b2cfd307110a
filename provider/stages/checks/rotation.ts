/**
 * After a controller restarts, `spec.api.externalAddress` must work as well as before (safety.md 37). A controller is
 * "in rotation" while the load balancer routes connections to it.
 */
import { externalServerOf } from "../../adapters/k0s/api-address";
import { type Deadline, type PollResult, waitFor } from "../../basics/deadline";
import { hasResponse, isInRotation, respondersIn } from "../../decide/state/external-address";
import { type AddressSample, shareAddress } from "../../model/addresses";
import type { Member } from "../../model/cluster";
import { allPassed, CHECK, type NodeHealth, overrideAdvice } from "../../model/health";
import { expectedOf } from "../node/node-host";
import type { HostOperation } from "../operation";
import { milestone, onlyIf } from "../stage";
import { balancedMember, sample } from "./external-address";

const RETURNING = "waiting for the load balancer";

/** Records, before a change, whether the external address responds and the load balancer routes to this controller. */
export async function measureRotation(operation: HostOperation): Promise<NodeHealth> {
    const own = balancedMember(operation)?.id;
    if (own === undefined) return {};
    const isUsed = (samples: readonly AddressSample[]): boolean => isInRotation(samples, own);
    const samples = await sample(operation, operation.clusterFacts.members.length > 1 ? isUsed : hasResponse);
    if (isUsed(samples)) return allPassed([CHECK.balanced]);
    return allPassed(hasResponse(samples) ? [CHECK.external] : []);
}

/**
 * Waits until the load balancer routes to the controller again. If it was not in rotation before, the address only has
 * to respond.
 */
export const waitForRotation = onlyIf(
    (operation: HostOperation) =>
        [CHECK.balanced, CHECK.external].some((check) => check in expectedOf(operation)) &&
        externalServerOf(operation.cluster.config) !== undefined,
    milestone(
        RETURNING,
        ({ timeouts }) => timeouts.api,
        (operation: HostOperation, deadline: Deadline) =>
            waitFor({
                stage: RETURNING,
                host: operation.inputs.host,
                deadline,
                interval: 2000,
                advice: `Check this target's health in the load balancer, and that \`hooks.afterStart\` undoes \`hooks.beforeStop\`. ${overrideAdvice(operation.nodeName)}`,
                poll: () => (CHECK.balanced in expectedOf(operation) ? probeRotation : probeAddress)(operation),
            }),
    ),
);

async function probeRotation(operation: HostOperation): Promise<PollResult<string>> {
    const { clusterFacts, peerAddress } = operation;
    // Treat the member as healthy, because `clusterFacts` may have been read before the member recovered.
    const members = clusterFacts.members
        .filter(({ peerHosts }) => shareAddress(peerHosts, [peerAddress]))
        .map((own): Member => ({ ...own, health: "healthy" }));
    const isUsed = (samples: readonly AddressSample[]): boolean => respondersIn(samples).length > 0;
    return isUsed(await sample({ ...operation, clusterFacts: { ...clusterFacts, members } }, isUsed))
        ? { done: "it uses this controller again" }
        : { seen: "the load balancer does not use this controller again" };
}

async function probeAddress(operation: HostOperation): Promise<PollResult<string>> {
    return hasResponse(await sample(operation, hasResponse))
        ? { done: "the external address responds" }
        : { seen: "spec.api.externalAddress reaches no API server, although it did before this change" };
}
