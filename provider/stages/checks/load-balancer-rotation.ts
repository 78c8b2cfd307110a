/**
 * After a controller restarts, `spec.api.externalAddress` must work as well as before (safety.md 37). A controller is
 * "in rotation" while the load balancer routes connections to it.
 */
import { externalServerOf } from "../../adapters/k0s/api-address";
import { type Deadline, type PollResult, waitFor } from "../../basics/deadline";
import { hasResponse, isInRotation, respondingMembers } from "../../decide/state/external-address";
import { type AddressSample, haveCommonAddress } from "../../model/addresses";
import type { Member } from "../../model/cluster";
import { markAllPassed, HEALTH_CHECK, type NodeHealth, acceptDegradedAdvice } from "../../model/health";
import { requiredHealthOf } from "../node/node-host";
import type { HostOperation } from "../operation";
import { milestone, onlyIf } from "../stage";
import { findLoadBalancedMember, sampleExternalAddress } from "./external-address";

const STAGE = "waiting for the load balancer";

/**
 * Returns the health check that passes before a change, and must pass again afterwards: `balanced` if the load balancer
 * routes to this controller, or else `external` if the external address responds at all.
 */
export async function measureBalancerRotation(operation: HostOperation): Promise<NodeHealth> {
    const memberId = findLoadBalancedMember(operation)?.id;
    if (memberId === undefined) return {};
    const receivesTraffic = (samples: readonly AddressSample[]): boolean => isInRotation(samples, memberId);
    const samples = await sampleExternalAddress(
        operation,
        operation.clusterFacts.members.length > 1 ? receivesTraffic : hasResponse,
    );
    if (receivesTraffic(samples)) return markAllPassed([HEALTH_CHECK.balanced]);
    return markAllPassed(hasResponse(samples) ? [HEALTH_CHECK.external] : []);
}

/**
 * Waits until the load balancer routes to the controller again. If it was not in rotation before, the address only has
 * to respond.
 */
export const waitForBalancerRotation = onlyIf(
    (operation: HostOperation) =>
        [HEALTH_CHECK.balanced, HEALTH_CHECK.external].some((check) => check in requiredHealthOf(operation)) &&
        externalServerOf(operation.cluster.config) !== undefined,
    milestone(
        STAGE,
        ({ timeouts }) => timeouts.api,
        (operation: HostOperation, deadline: Deadline) =>
            waitFor({
                stage: STAGE,
                host: operation.inputs.host,
                deadline,
                interval: 2000,
                advice: `Check this target's health in the load balancer, and that \`hooks.afterStart\` undoes \`hooks.beforeStop\`. ${acceptDegradedAdvice(operation.nodeName)}`,
                poll: () =>
                    (HEALTH_CHECK.balanced in requiredHealthOf(operation) ? probeRotation : probeAddress)(operation),
            }),
    ),
);

async function probeRotation(operation: HostOperation): Promise<PollResult<string>> {
    const { clusterFacts, peerAddress } = operation;
    // Treat the member as healthy, because `clusterFacts` may have been read before the member recovered.
    const members = clusterFacts.members
        .filter(({ peerHosts }) => haveCommonAddress(peerHosts, [peerAddress]))
        .map((member): Member => ({ ...member, health: "healthy" }));
    const receivesTraffic = (samples: readonly AddressSample[]): boolean => respondingMembers(samples).length > 0;
    return receivesTraffic(
        await sampleExternalAddress({ ...operation, clusterFacts: { ...clusterFacts, members } }, receivesTraffic),
    )
        ? { done: "it uses this controller again" }
        : { seen: "the load balancer does not use this controller again" };
}

async function probeAddress(operation: HostOperation): Promise<PollResult<string>> {
    return hasResponse(await sampleExternalAddress(operation, hasResponse))
        ? { done: "the external address responds" }
        : { seen: "spec.api.externalAddress reaches no API server, although it did before this change" };
}
