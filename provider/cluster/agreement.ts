import { setTimeout as sleep } from "node:timers/promises";
import { shareAddress } from "../model/addresses";
import { RefusedError, unchanged } from "../basics/errors";
import { memberIdToHex } from "../model/cluster";
import { hostOf } from "./cluster-view";
import type { ClusterConnection } from "./controller";

/** A stage name. The "helper" is the existing controller through which an operation accesses the cluster. */
export const FINDING_HELPER = "finding a helper controller";

/** Milliseconds between comparisons of the member lists, which differ briefly while a member joins or leaves. */
const REREAD_PAUSES = [50, 250, 700];

/**
 * The cluster as one controller reports it. A separately restored controller keeps the CA and the kube-system UID, but
 * has its own etcd cluster.
 */
interface ClusterIdentity {
    readonly connection: ClusterConnection;
    /** The member names that this controller's etcd lists. */
    readonly members: readonly string[];
    /** The controller's SSH and etcd peer addresses. */
    readonly addresses: readonly string[];
}

/**
 * Requires that all controllers belong to one cluster (safety.md 1). Returns the first connection, if any, and closes
 * the others. The host that the operation changes (the target) must not influence this check, but may be among the
 * connections under another address. So if the controllers disagree, those at `targetAddresses` are ignored. If the
 * rest still disagree, throws a RefusedError that names each of them.
 */
export async function requireSameCluster(
    connections: readonly ClusterConnection[],
    targetAddresses: () => Promise<readonly string[]>,
): Promise<ClusterConnection | undefined> {
    if (await isSameCluster(connections)) return keepFirst(connections, connections);
    const identities = await Promise.all(connections.map(readIdentity));
    const own = await targetAddresses().catch(() => []);
    const others = identities.filter(({ addresses }) => !shareAddress(addresses, own));
    const otherConnections = others.map(({ connection }) => connection);
    if (await isSameCluster(otherConnections)) return keepFirst(otherConnections, connections);
    closeAll(connections);
    throw disagreement(others);
}

/**
 * Compares the member lists as well as the IDs. etcd derives its cluster ID from the first peer URL, so two clusters
 * that were restored at the same address differ only in their members.
 */
async function isSameCluster(connections: readonly ClusterConnection[]): Promise<boolean> {
    if (connections.length <= 1) return true;
    if (new Set(connections.map(identityOf)).size > 1) return false;
    for (const pause of REREAD_PAUSES) {
        if (await haveSameMembers(connections)) return true;
        await sleep(pause);
    }
    return haveSameMembers(connections);
}

/** True if all controllers list the same etcd member IDs. A controller that no longer responds is ignored. */
async function haveSameMembers(connections: readonly ClusterConnection[]): Promise<boolean> {
    const results = await Promise.allSettled(connections.map(({ etcd }) => etcd.members()));
    const lists = results.flatMap((result) => (result.status === "fulfilled" ? [result.value.members] : []));
    return (
        new Set(
            lists.map((members) =>
                members
                    .map(({ id }) => memberIdToHex(id))
                    .sort()
                    .join(),
            ),
        ).size <= 1
    );
}

function keepFirst(
    [first]: readonly ClusterConnection[],
    all: readonly ClusterConnection[],
): ClusterConnection | undefined {
    closeAll(all.filter((one) => one !== first));
    return first;
}

function closeAll(connections: readonly ClusterConnection[]): void {
    for (const connection of connections) connection.close();
}

async function readIdentity(connection: ClusterConnection): Promise<ClusterIdentity> {
    const { helper, helperFacts, etcd } = connection;
    const members = await etcd.members().then(
        (answer) => answer.members,
        () => [],
    );
    const own = members.filter(({ id }) => id === helperFacts.memberId).flatMap(({ peerUrls }) => peerUrls.map(hostOf));
    const names = members.map(({ id, name }) => name || memberIdToHex(id)).sort();
    return { connection, members: names, addresses: [helper.address, ...own] };
}

function identityOf({ helperFacts: { clusterId, caFingerprint, etcdClusterId } }: ClusterConnection): string {
    return `${clusterId} ${caFingerprint} ${etcdClusterId}`;
}

function disagreement(identities: readonly ClusterIdentity[]): RefusedError {
    const names = identities.map(
        ({ connection: { helperFacts: facts } }) => `${facts.clusterId} ${facts.caFingerprint}`,
    );
    const haveSameIdAndCa = new Set(names).size === 1;
    return new RefusedError({
        stage: FINDING_HELPER,
        what: haveSameIdAndCa
            ? "the controllers serve different etcd clusters with the same CA and kube-system UID"
            : "the controllers belong to different clusters",
        output: identities.map(describe).join("\n"),
        advice: [
            haveSameIdAndCa
                ? "One was restored or started separately from the others. The correct one lists all controllers as members and has the " +
                  "Nodes that are Ready (`k0s kubectl get nodes` on each). Stop k0s on the other (`k0s stop`), or remove it from " +
                  "`cluster.controllers`."
                : "List controllers of one cluster only, or select the cluster with `cluster.id`.",
            unchanged(false),
        ],
        topic: "second-cluster",
    });
}

function describe({ connection, members }: ClusterIdentity): string {
    const { address, clusterId, caFingerprint, etcdClusterId } = connection.helperFacts;
    const list = members.length === 0 ? "that no longer responds" : `of ${members.join(", ")}`;
    return `${address} has cluster ${clusterId}, CA ${caFingerprint}, etcd ${memberIdToHex(etcdClusterId)} ${list}`;
}

/** The cluster that the program or the state expects. */
export interface Pins {
    readonly clusterId?: string;
    readonly caFingerprint?: string;
}

export function pinMismatch(pins: Pins, { helperFacts }: ClusterConnection): string | undefined {
    const { clusterId = helperFacts.clusterId, caFingerprint = helperFacts.caFingerprint } = pins;
    if (clusterId !== helperFacts.clusterId) {
        return `it belongs to another cluster: ${helperFacts.clusterId}, not ${clusterId}`;
    }
    if (caFingerprint !== helperFacts.caFingerprint) {
        return `its cluster has another CA: ${helperFacts.caFingerprint}, not ${caFingerprint}`;
    }
    return undefined;
}
