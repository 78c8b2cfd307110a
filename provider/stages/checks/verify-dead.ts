import { PORTS } from "../../adapters/k0s/paths";
import { Deadline } from "../../basics/deadline";
import { RefusedError } from "../../basics/errors";
import { findNodeAndMember, statusOf } from "../../decide/dead-nodes/dead-nodes";
import type { ClusterFacts } from "../../model/cluster";
import type { KnownNode } from "../../model/outputs";
import type { Operation } from "../operation";

/** Milliseconds. Long enough for a connection between etcd peers to succeed if its first SYN is lost. */
const PEER_TIMEOUT = 1500;

/**
 * Fails unless the node has no heartbeat and a surviving controller cannot connect to its etcd peer port
 * (safety.md 25).
 */
export async function verifyDead(
    { cluster: { helperController }, inputs }: Pick<Operation, "cluster" | "inputs">,
    identity: KnownNode,
    facts: ClusterFacts,
): Promise<void> {
    requireDead({ inputs }, identity, facts);
    const peers = findNodeAndMember(identity, facts).member?.peerHosts ?? [];
    const portStates = await Promise.all(
        peers.map((peer) => helperController.probePort(peer, PORTS.etcdPeer, Deadline.after(PEER_TIMEOUT))),
    );
    if (portStates.includes("open"))
        throw notDeadError(inputs.host, `${helperController.address} can still connect to its etcd peer port`);
}

/** The part of `verifyDead` that opens no connection. It is repeated immediately before the etcd member is removed. */
export function requireDead({ inputs }: Pick<Operation, "inputs">, identity: KnownNode, facts: ClusterFacts): void {
    const { livenessState, why } = statusOf(identity, facts);
    if (livenessState !== "dead") throw notDeadError(inputs.host, why);
}

function notDeadError(host: string, what: string): RefusedError {
    return new RefusedError({
        stage: "proving that the predecessor is dead",
        host,
        what,
        advice: "Its etcd member was not removed. Repair the machine or power it off, then run `pulumi up` again.",
        concern: "living-node",
    });
}
