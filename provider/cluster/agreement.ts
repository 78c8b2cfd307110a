import { setTimeout as sleep } from "node:timers/promises";
import { shareAddress } from "../model/addresses";
import { RefusedError } from "../basics/errors";
import { memberIdToHex } from "../model/cluster";
import { hostOf } from "./cluster-view";
import type { ClusterConnection } from "./controller";

export const FINDING_HELPER = "finding a helper controller";

/** Milliseconds. Member lists of one cluster differ briefly while a member joins or leaves. */
const REREAD_PAUSES = [50, 250, 700];

/** What a controller says its cluster is: one restored alone keeps CA and UID, and has an etcd cluster of its own. */
interface Testimony {
    readonly connection: ClusterConnection;
    /** Names of etcd's members, as this one's own etcd lists them. */
    readonly members: readonly string[];
    /** Where the controller is known to be. */
    readonly addresses: readonly string[];
}

/**
 * The first of the controllers, if all of them are of one cluster (safety.md 1); the others are closed. The target may be among
 * them under an address that nobody knew for its own: where they disagree, `targetAddresses` is asked, and its word does not
 * count. undefined: none is left. Fails with a RefusedError that names each of them.
 */
export async function agreed(
    connections: readonly ClusterConnection[],
    targetAddresses: () => Promise<readonly string[]>,
): Promise<ClusterConnection | undefined> {
    if (await isOne(connections)) return keepFirst(connections, connections);
    const said = await Promise.all(connections.map(testify));
    const own = await targetAddresses().catch(() => []);
    const others = said.filter(({ addresses }) => !shareAddress(addresses, own));
    const left = others.map(({ connection }) => connection);
    if (await isOne(left)) return keepFirst(left, connections);
    closeAll(connections);
    throw disagreement(others);
}

/** etcd derives its cluster ID from the first peer URL, so two restores at one address differ only in their member lists. */
async function isOne(connections: readonly ClusterConnection[]): Promise<boolean> {
    if (connections.length <= 1) return true;
    if (new Set(connections.map(identityOf)).size > 1) return false;
    for (const pause of REREAD_PAUSES) {
        if (await listSameMembers(connections)) return true;
        await sleep(pause);
    }
    return listSameMembers(connections);
}

/** A controller that no longer responds contradicts nothing. */
async function listSameMembers(connections: readonly ClusterConnection[]): Promise<boolean> {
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

async function testify(connection: ClusterConnection): Promise<Testimony> {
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

function disagreement(said: readonly Testimony[]): RefusedError {
    const names = said.map(({ connection: { helperFacts: facts } }) => `${facts.clusterId} ${facts.caFingerprint}`);
    const sameName = new Set(names).size === 1;
    return new RefusedError({
        stage: FINDING_HELPER,
        what: sameName
            ? "the controllers serve different etcd clusters with the same CA and kube-system UID"
            : "the controllers belong to different clusters",
        output: said.map(describe).join("\n"),
        advice: sameName
            ? "One was restored or started separately from the others. The correct one lists all controllers as members and has the " +
              "Nodes that are Ready (`k0s kubectl get nodes` on each). Stop k0s on the other (`k0s stop`), or remove it from " +
              "`cluster.controllers`. Nothing was changed on this node."
            : "List controllers of one cluster only, or select the cluster with `cluster.id`. Nothing was changed on this node.",
        topic: "second-cluster",
    });
}

function describe({ connection, members }: Testimony): string {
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
