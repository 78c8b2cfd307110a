/**
 * A machine whose image was taken from a running node has that node's marker and credentials. Adopting it would give the
 * original up without a drain, and with all data that was written since (safety.md 4).
 */
import { adviceText } from "../../basics/errors";
import { addressesOf, haveCommonAddress } from "../../model/addresses";
import type { HostFacts } from "../../model/host";
import { findNodeByName } from "../../model/membership/node-lookup";
import { hasHeartbeat } from "../dead-nodes/liveness";
import { ownershipAnnotationsOf } from "../plans/plan-common";
import { type Refusal, refuse } from "../plans/refusal";
import type { Facts } from "../tasks/facts";

export function refuseCopyOfLiveNode(facts: Facts, host: HostFacts): Refusal | undefined {
    const { marker } = host;
    if (marker === undefined || marker.token === facts.state.token) return undefined;
    const original = facts.originalAddress ?? findOtherKubelet(facts, host, marker);
    if (original === undefined) return undefined;
    const what = `the host is a copy of node ${marker.nodeName}, which still runs at ${original}`;
    // The Node of a machine that has only changed its address soon reports the new one.
    const shouldRecheck = facts.originalAddress === undefined;
    return {
        ...refuse(what, [], { topic: "other-machine" }, shouldRecheck),
        advice: adviceText([
            "Shut the copy down, because it has the original's credentials. Then use an image of a machine that has never joined.",
            `The image must not contain the k0s service, ${host.data.dir}, /etc/pulumi-mke, or an ID in /etc/machine-id.`,
        ]),
    };
}

/** The Node alone is not enough evidence: a copy with the same host name reports as that Node too. */
function findOtherKubelet(
    { cluster }: Facts,
    host: HostFacts,
    { nodeName, token }: NonNullable<HostFacts["marker"]>,
): string | undefined {
    const node = findNodeByName(cluster.nodes, nodeName);
    if (node?.ready !== true || !hasHeartbeat(node, cluster) || ownershipAnnotationsOf(node)?.token !== token)
        return undefined;
    const isOtherBoot = node.bootId !== undefined && node.bootId !== host.bootId;
    return isOtherBoot && !haveCommonAddress(node.addresses, addressesOf(host)) ? node.addresses[0] : undefined;
}
