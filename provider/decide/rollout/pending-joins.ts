import { shortList } from "../../basics/text";
import { haveCommonAddress, peerAddressesOf } from "../../model/addresses";
import { parseOwner } from "../../model/program/owner";
import type { DeclaredNode } from "../../model/program/manifest";
import { findNodeAndMember } from "../dead-nodes/dead-nodes";
import { recordedControllers } from "../identity/recorded-nodes";
import type { Facts, Plan } from "../tasks/facts";
import { withoutNodes } from "../dead-nodes/predecessors";

/**
 * Returns a reason to postpone a controller's restart until a third controller has joined (safety.md 8).
 *
 * Suppose that c1 and c2 are etcd's only members, and the program also declares c3. Restarting c1 now would cost etcd
 * its quorum. If c1 then failed to start, there would be no Kubernetes API through which to repair c1. An unhealthy c1
 * need not wait, because it already contributes nothing to quorum.
 */
export function findPendingJoinBlocker(facts: Facts, { blockingDeadNodes = [] }: Plan): string | undefined {
    // Leave out the dead nodes that the plan removes before the restart.
    const cluster = withoutNodes(facts.cluster, blockingDeadNodes);
    const isHealthyMember = findNodeAndMember(facts.state, cluster).member?.health === "healthy";
    const declared = declaredControllers(facts);
    if (facts.inputs.role === "worker" || !isHealthyMember) return undefined;
    const expectsThirdMember = cluster.members.length === 2 && declared.length > 2;
    if (!expectsThirdMember) return undefined;
    // The controllers that have both a k0s EtcdMember object and an etcd member. `[]` leaves out interrupted removals.
    const joinedControllers = recordedControllers(cluster, []).filter(
        (node) => findNodeAndMember(node, cluster).member !== undefined,
    );
    const joinedAddresses = [...peerAddressesOf(cluster.members), ...joinedControllers.map(({ host }) => host)];
    // If the address is not known yet, compare `owner`, the ID of the node's Pulumi resource.
    const hasJoined = ({ owner, host }: DeclaredNode): boolean =>
        host === undefined
            ? joinedControllers.some((member) => member.owner === owner)
            : haveCommonAddress([host], joinedAddresses);
    const pending = declared
        .filter((node) => !hasJoined(node))
        .map(({ owner, host }) => host ?? parseOwner(owner).name);
    if (pending.length === 0) return undefined;
    return `restarting one of two voters would stop etcd, so ${shortList(pending)} must join first`;
}

/** The controllers of the program that belong to this node's cluster, or are meant to. */
function declaredControllers({ inputs, cluster, run }: Facts): DeclaredNode[] {
    const controllers = run.departures.declaredNodes.filter(({ kind }) => kind === "controller");
    const { component } = controllers.find(({ owner }) => owner === inputs.owner) ?? {};
    const listedHosts = inputs.cluster.controllers.map(({ host }) => host);
    return controllers.filter((node) => {
        const isInSameCluster = node.clusterId === cluster.helperController.clusterId;
        const isInSameComponent = typeof component === "string" && node.component === component;
        if (isInSameCluster || isInSameComponent) return true;
        return node.host !== undefined && haveCommonAddress([node.host], listedHosts);
    });
}
