import { setTimeout as sleep } from "node:timers/promises";
import { haveCommonAddress } from "../model/addresses";
import { adviceText, nothingChangedNote, recover, RefusedError } from "../basics/errors";
import { memberIdToHex } from "../model/cluster";
import { hostOf } from "./cluster-view";
import type { ClusterConnection } from "./controller";

/** A stage name. The "helper" is the existing controller through which an operation accesses the cluster. */
export const FIND_HELPER_STAGE = "finding a usable controller";
export const HELPER_SEARCH = { stage: FIND_HELPER_STAGE, source: "helper-search" } as const;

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
    if (await isSameCluster(connections)) return keepFirstCloseRest(connections, connections);
    const identities = await Promise.all(connections.map(readIdentity));
    const ignoredAddresses = await recover(targetAddresses(), "any", () => []);
    const otherIdentities = identities.filter(({ addresses }) => !haveCommonAddress(addresses, ignoredAddresses));
    const otherConnections = otherIdentities.map(({ connection }) => connection);
    if (await isSameCluster(otherConnections)) return keepFirstCloseRest(otherConnections, connections);
    closeAll(connections);
    throw differentClustersError(otherIdentities);
}

/**
 * Compares the member lists as well as the IDs. etcd derives its cluster ID from the first peer URL, so two clusters
 * that were restored at the same address differ only in their members.
 */
async function isSameCluster(connections: readonly ClusterConnection[]): Promise<boolean> {
    if (connections.length <= 1) return true;
    if (new Set(connections.map(clusterIdentityKey)).size > 1) return false;
    for (const pause of REREAD_PAUSES) {
        if (await haveSameMembers(connections)) return true;
        await sleep(pause);
    }
    return haveSameMembers(connections);
}

/** True if all controllers list the same etcd member IDs. A controller that no longer responds is ignored. */
async function haveSameMembers(connections: readonly ClusterConnection[]): Promise<boolean> {
    const results = await Promise.allSettled(connections.map(({ etcd }) => etcd.members()));
    const responses = results.filter((result) => result.status === "fulfilled");
    const idLists = responses.map(({ value }) => value.members.map(({ id }) => memberIdToHex(id)));
    const distinctLists = new Set(idLists.map((ids) => ids.sort().join()));
    return distinctLists.size <= 1;
}

function keepFirstCloseRest(
    [first]: readonly ClusterConnection[],
    allConnections: readonly ClusterConnection[],
): ClusterConnection | undefined {
    closeAll(allConnections.filter((connection) => connection !== first));
    return first;
}

function closeAll(connections: readonly ClusterConnection[]): void {
    for (const connection of connections) connection.close();
}

async function readIdentity(connection: ClusterConnection): Promise<ClusterIdentity> {
    const { helperController, helperControllerFacts, etcd } = connection;
    const members = await etcd.members().then(
        (response) => response.members,
        () => [],
    );
    const peerHosts = members
        .filter(({ id }) => id === helperControllerFacts.memberId)
        .flatMap(({ peerUrls }) => peerUrls.map(hostOf));
    const names = members.map(({ id, name }) => name || memberIdToHex(id)).sort();
    return { connection, members: names, addresses: [helperController.address, ...peerHosts] };
}

function clusterIdentityKey({
    helperControllerFacts: { clusterId, caFingerprint, etcdClusterId },
}: ClusterConnection): string {
    return `${clusterId} ${caFingerprint} ${etcdClusterId}`;
}

function differentClustersError(identities: readonly ClusterIdentity[]): RefusedError {
    const idsAndCas = identities.map(
        ({ connection: { helperControllerFacts: facts } }) => `${facts.clusterId} ${facts.caFingerprint}`,
    );
    const haveSameIdAndCa = new Set(idsAndCas).size === 1;
    return new RefusedError({
        ...HELPER_SEARCH,
        what: haveSameIdAndCa
            ? "the controllers serve different etcd clusters with the same CA and kube-system UID"
            : "the controllers belong to different clusters",
        evidence: identities.map(describeIdentity),
        advice: [
            haveSameIdAndCa
                ? adviceText([
                      "One was restored or started separately from the others.",
                      "The correct one lists all controllers as members and has the Nodes that are Ready (`k0s kubectl " +
                          "get nodes` on each).",
                      "Stop k0s on the other (`k0s stop`), or remove it from `cluster.controllers`.",
                  ])
                : "List controllers of one cluster only, or select the cluster with `cluster.id`.",
            nothingChangedNote(false),
        ],
        concern: "unfit-host",
        topic: "second-cluster",
    });
}

function describeIdentity({ connection, members }: ClusterIdentity): string {
    const { address, clusterId, caFingerprint, etcdClusterId } = connection.helperControllerFacts;
    const membersText = members.length === 0 ? "that no longer responds" : `of ${members.join(", ")}`;
    return `${address} has cluster ${clusterId}, CA ${caFingerprint}, etcd ${memberIdToHex(etcdClusterId)} ${membersText}`;
}

/** The cluster that the program or the state expects. */
export interface ExpectedClusterPins {
    readonly clusterId?: string;
    readonly caFingerprint?: string;
}

/** Describes how the connected cluster differs from the expected cluster, if it does. An unset pin matches anything. */
export function describePinMismatch(
    pins: ExpectedClusterPins,
    { helperControllerFacts }: Pick<ClusterConnection, "helperControllerFacts">,
): string | undefined {
    const { clusterId = helperControllerFacts.clusterId, caFingerprint = helperControllerFacts.caFingerprint } = pins;
    if (clusterId !== helperControllerFacts.clusterId) {
        return `it belongs to another cluster: ${helperControllerFacts.clusterId}, not ${clusterId}`;
    }
    if (caFingerprint !== helperControllerFacts.caFingerprint) {
        return `its cluster has another CA: ${helperControllerFacts.caFingerprint}, not ${caFingerprint}`;
    }
    return undefined;
}
