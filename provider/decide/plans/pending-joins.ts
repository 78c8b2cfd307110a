import { shortList } from "../../basics/text";
import { haveCommonAddress } from "../../model/addresses";
import { parseOwner } from "../../model/owner";
import type { DeclaredNode } from "../../model/manifest";
import { findNodeAndMember } from "../state/dead-nodes";
import { recordedControllers } from "../state/recorded-nodes";
import type { Facts, Plan } from "../tasks/facts";
import { withoutNodes } from "./predecessors";

/**
 * Returns a reason to postpone a controller's restart if etcd has two voters and the program declares a third that has
 * yet to join. The restart would cost etcd its quorum, and a failed start would leave no API through which to repair it
 * (safety.md 8).
 */
export function findPendingJoinBlocker(facts: Facts, { removeFirst = [] }: Plan): string | undefined {
    const cluster = withoutNodes(facts.cluster, removeFirst);
    const isHealthyMember = findNodeAndMember(facts.state, cluster).member?.health === "healthy";
    const declared = declaredControllers(facts);
    if (facts.inputs.role === "worker" || !isHealthyMember || cluster.members.length !== 2 || declared.length <= 2)
        return undefined;
    const joinedControllers = recordedControllers(cluster, []).filter(
        (node) => findNodeAndMember(node, cluster).member !== undefined,
    );
    const joinedAddresses = [
        ...cluster.members.flatMap(({ peerHosts }) => peerHosts),
        ...joinedControllers.map(({ host }) => host),
    ];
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
    return controllers.filter(
        (node) =>
            node.clusterId === cluster.helper.clusterId ||
            (typeof component === "string" && node.component === component) ||
            (node.host !== undefined && haveCommonAddress([node.host], listedHosts)),
    );
}
