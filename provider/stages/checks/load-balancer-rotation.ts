/**
 * Waits for the API load balancer (k0s's `spec.api.externalAddress`) to use a restarted controller again. Without this
 * wait, c2 and c3 could restart while the balancer still considers c1 down, leaving no backend (safety.md 37).
 *
 * To find the active backends, `sampleExternalAddress` connects to the balancer repeatedly, and stops early once its
 * callback returns true. The TLS certificate of each response shows which controller served the connection. The
 * resulting "samples" list those controllers by etcd member ID.
 *
 * A controller is "in rotation" if the balancer spreads one client's connections over that controller and others. Only
 * such a controller can be expected to receive traffic after its restart. A failover balancer, for example, may stay
 * with c2 after c1 has returned.
 */
import { acceptNodeAdvice } from "../../model/waivers";
import { externalServerOf } from "../../adapters/k0s/api-address";
import { type Deadline, type PollResult, waitFor } from "../../basics/deadline";
import { hasResponse, isInRotation, respondingMembers } from "../../decide/api-access/external-address";
import { type AddressSample, haveCommonAddress } from "../../model/addresses";
import type { Member } from "../../model/cluster";
import { markAllPassed, HEALTH_CHECK, type NodeHealth } from "../../model/checks/health";
import { balancerHookOf } from "../hooks";
import { requiredHealthOf } from "../node/node-host";
import type { HostOperation } from "../operation";
import { loggedStage, onlyIf } from "../stage";
import { findLoadBalancedMember, sampleExternalAddress } from "./external-address";

const STAGE = "waiting for the load balancer";

/**
 * Call before restarting a controller. Returns the health check that passes now, and so must pass again afterwards:
 * - `HEALTH_CHECK.balanced`, if this controller is in rotation;
 * - otherwise `HEALTH_CHECK.external`, if any controller responds through the balancer;
 * - otherwise no check.
 */
export async function measureBalancerRotation(operation: HostOperation): Promise<NodeHealth> {
    const memberId = findLoadBalancedMember(operation)?.id;
    if (memberId === undefined) return {};
    const receivesTraffic = (samples: readonly AddressSample[]): boolean => isInRotation(samples, memberId);
    const samples = await sampleExternalAddress(
        operation,
        // A cluster's only controller cannot be in rotation, so the first response is enough.
        operation.clusterFacts.members.length > 1 ? receivesTraffic : hasResponse,
    );
    if (receivesTraffic(samples)) return markAllPassed([HEALTH_CHECK.balanced]);
    return markAllPassed(hasResponse(samples) ? [HEALTH_CHECK.external] : []);
}

/**
 * Call after the change. Waits until the check that `measureBalancerRotation` returned passes again. `requiredHealthOf`
 * includes that check, unless the user has waived the node's health checks.
 */
export const waitForBalancerRotation = onlyIf(
    (operation: HostOperation) =>
        [HEALTH_CHECK.balanced, HEALTH_CHECK.external].some((check) => check in requiredHealthOf(operation)) &&
        externalServerOf(operation.cluster.config) !== undefined,
    loggedStage(
        STAGE,
        ({ timeouts }) => timeouts.api,
        (operation: HostOperation, deadline: Deadline) =>
            waitFor({
                stage: STAGE,
                host: operation.inputs.host,
                deadline,
                interval: 2000,
                advice: `Check this target's health in the load balancer, and that \`hooks.afterStart\` undoes \`hooks.${balancerHookOf(operation)}\`.\n${acceptNodeAdvice(operation.nodeName)}`,
                poll: () =>
                    HEALTH_CHECK.balanced in requiredHealthOf(operation)
                        ? probeRotation(operation)
                        : probeAddress(operation),
            }),
    ),
);

async function probeRotation(operation: HostOperation): Promise<PollResult<string>> {
    const { clusterFacts, peerAddress } = operation;
    // Reduce the member list to this controller, so that only its responses are recognised. Treat its member as
    // healthy, because `clusterFacts` may have been read before the member recovered.
    const members = clusterFacts.members
        .filter(({ peerHosts }) => haveCommonAddress(peerHosts, [peerAddress]))
        .map((member): Member => ({ ...member, health: "healthy" }));
    const receivesTraffic = (samples: readonly AddressSample[]): boolean => respondingMembers(samples).length > 0;
    const operationWithOwnMember = { ...operation, clusterFacts: { ...clusterFacts, members } };
    const samples = await sampleExternalAddress(operationWithOwnMember, receivesTraffic);
    return receivesTraffic(samples)
        ? { done: "it uses this controller again" }
        : { pendingReason: "the load balancer does not use this controller again" };
}

async function probeAddress(operation: HostOperation): Promise<PollResult<string>> {
    return hasResponse(await sampleExternalAddress(operation, hasResponse))
        ? { done: "the external address responds" }
        : { pendingReason: "spec.api.externalAddress reaches no API server, although it did before this change" };
}
