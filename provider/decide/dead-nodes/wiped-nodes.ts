/**
 * A node is "wiped" if the program keeps it, but its host no longer has k0s. Only its own update rebuilds it, in a run
 * that has announced the rebuild (safety.md 42). This file decides what such a node means for the other nodes.
 */
import { adviceText } from "../../basics/errors";
import { shellQuoteIfNeeded } from "../../basics/shell";
import { shortList } from "../../basics/text";
import { type ClusterFacts, type NodeObject, tryParseMemberId, type WipedNode } from "../../model/cluster";
import type { NodeKind } from "../../model/inputs";
import { confirmNewMachinesAdvice, permitRemovalAdvice } from "../../model/waivers";
import { buildNodeUrn } from "../../model/program/owner";
import type { Impact } from "../../model/rollout/impact";

/** A join needs no other worker, and a worker's join needs only quorum. A new etcd member needs every voter. */
export function listUnneededForJoin(kind: NodeKind, { wipedNodes = [] }: ClusterFacts): WipedNode[] {
    return wipedNodes.filter(({ memberId }) => kind === "worker" || memberId === undefined);
}

/** Only an update that takes its working node out of service depends on the other nodes. */
export function mayNeedOtherNodes(announced: Impact | undefined): boolean {
    return announced === "restart" || announced === "drain" || announced === "reboot";
}

export function isWipedMember(id: bigint, { wipedNodes = [] }: Pick<ClusterFacts, "wipedNodes">): boolean {
    return memberIdsOf(wipedNodes).includes(id);
}

export function isWipedNode({ name }: NodeObject, { wipedNodes = [] }: ClusterFacts): boolean {
    return wipedNodes.some(({ nodeName }) => nodeName === name);
}

/** For a preview, which does not probe for `erasedMembers`. */
export function assumeErasedMembers(cluster: ClusterFacts): ClusterFacts {
    return { ...cluster, erasedMembers: memberIdsOf(cluster.wipedNodes ?? []) };
}

/**
 * Takes the place of any other advice on these nodes. The variable gives the machine a login, and a controller's the CA key,
 * so the user must learn that it may be a stranger. Undefined if no host key has changed.
 */
export function newHostKeyAdvice(nodes: readonly WipedNode[], flags: readonly string[] = []): string | undefined {
    const changed = nodes.filter(({ hasNewHostKey }) => hasNewHostKey).map(({ host }) => host);
    if (changed.length === 0) return undefined;
    const hosts = nodes.map(({ host }) => host);
    return adviceText([
        `The SSH host key of ${shortList(changed)} has changed.`,
        confirmNewMachinesAdvice(hosts, ...flags),
        "Otherwise find out which machine responds at that address.",
    ]);
}

export function rebuildAdvice({ wipedNodes = [] }: Pick<ClusterFacts, "wipedNodes">): string {
    const keyAdvice = newHostKeyAdvice(wipedNodes);
    if (keyAdvice !== undefined) return keyAdvice;
    const names = shortList(wipedNodes.map(({ nodeName }) => nodeName));
    const hosts = wipedNodes.filter(({ memberId }) => memberId !== undefined).map(({ host }) => host);
    // etcd admits no member while another one is down, so two wiped members block each other's rebuilds.
    if (hosts.length > 1)
        return permitRemovalAdvice(
            `k0s was wiped from ${names}. To remove the wiped etcd members and rebuild the nodes`,
            hosts,
            "--refresh",
        );
    return adviceText([
        `k0s was wiped from ${names}: run \`pulumi up --refresh\`, which announces the rebuild and then ` +
            "applies this change.",
        "If Pulumi runs this step before the rebuild, as with `dependsOn`, first run " +
            `\`${rebuildCommand(wipedNodes)}\`.`,
    ]);
}

/** Rebuilds the nodes without waiting for the resources that they depend on. */
export function rebuildCommand(nodes: readonly WipedNode[]): string {
    return ["pulumi up --refresh", ...targetFlagsOf(nodes)].join(" ");
}

export function targetFlagsOf(nodes: readonly WipedNode[]): string[] {
    const urns = nodes.map(({ owner, memberId }) =>
        buildNodeUrn(owner, memberId === undefined ? "worker" : "controller"),
    );
    return urns.map((urn) => `--target ${shellQuoteIfNeeded(urn)}`);
}

function memberIdsOf(nodes: readonly WipedNode[]): bigint[] {
    return nodes.flatMap(({ memberId }) => tryParseMemberId(memberId) ?? []);
}
