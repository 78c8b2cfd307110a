/**
 * Finds the nodes that this stack has joined, or begun to join, but that Pulumi never stored because the CLI was killed.
 * A node that was stored and then released, with `pulumi state delete` or `retainOnDelete`, is not among them. Neither
 * is a node that was in the cluster before: an adoption writes no record, and does not use its create's token.
 */
import { haveCommonAddress } from "../../model/addresses";
import { type ClusterFacts, memberIdToHex, type NodeObject } from "../../model/cluster";
import type { LockTrace } from "../../model/effects";
import type { NodeKind } from "../../model/inputs";
import type { JoinRecord } from "../../model/membership/join-record";
import {
    hasControllerKubelet,
    isOnOtherMachine,
    OWNER_ANNOTATION,
    TOKEN_ANNOTATION,
} from "../../model/membership/node-identity";
import { findNodeByName } from "../../model/membership/node-lookup";
import { permitRemovalAdvice } from "../../model/waivers";
import { areInSameStack, parseOwner } from "../../model/program/owner";
import { asString } from "../../model/raw-object";
import type { UnreadableState } from "../../model/program/stack-state";
import { parseResourceAnnotation } from "../identity/recorded-nodes";
import type { StoredNode, StoredNodes } from "./stored-nodes";

export interface Running extends Pick<ClusterFacts, "nodes" | "etcdMembers"> {
    readonly locks: readonly LockTrace[];
}

/** A node as the cluster records it. A join annotates its node last, so an unfinished one has only a `record`. */
interface RunningNode {
    readonly kind: NodeKind;
    readonly owner: string;
    readonly host: string;
    readonly nodeName: string;
    readonly peerAddress?: string | undefined;
    readonly memberId?: string | undefined;
    readonly token?: string | undefined;
    readonly isAnnotated: boolean;
    /** The unfinished join, or the unfinished removal of an abandoned one. */
    readonly record?: JoinRecord;
}

export interface UnstoredJoin extends RunningNode {
    /** It has a Node or an EtcdMember. */
    readonly isInCluster: boolean;
    readonly hasNode: boolean;
    readonly isReady: boolean;
    /** How many other workers were NotReady when the run found it. */
    readonly notReadyWorkers: number;
    readonly pendingCreate?: StoredNode | undefined;
    /** Those of its resource's pending creates. A retry writes its token to the host before it annotates the node. */
    readonly pendingTokens?: readonly string[];
    /** Why it must not be removed, even if the program has dropped it. */
    readonly obstacle?: Obstacle;
    /** The evidence is too weak for an erasure, but the user permits its removal if it is dead. */
    readonly mustBeDead?: true;
}

interface Obstacle {
    /** A sentence, for the evidence of the refusal. */
    readonly what: string;
    readonly advice: string;
}

/** False if there can be no unstored join, whatever the Nodes and EtcdMembers are. */
export function mayHaveUnstoredJoins(locks: readonly LockTrace[], stored: StoredNodes | UnreadableState): boolean {
    return locks.some(({ record }) => isJoinRecord(record)) || ("nodes" in stored && stored.pendingCreates.length > 0);
}

/** `stackOwner` is any owner in the stack. `goneHosts` are those in `PULUMI_MKE_REMOVE_UNREACHABLE`. */
export function findUnstoredJoins(
    running: Running,
    stored: StoredNodes | UnreadableState,
    { stackOwner, clusterId }: { readonly stackOwner: string; readonly clusterId: string | undefined },
    goneHosts: readonly string[],
): UnstoredJoin[] {
    const ownNodes = listRunningNodes(running).filter(({ owner }) => areInSameStack(owner, stackOwner));
    if ("unreadable" in stored) {
        const what = `The stack's state, which would show whether Pulumi knows the node, cannot be read: ${stored.unreadable}`;
        const obstacle = { what, advice: "Make `pulumi stack export` work in this directory, then run again." };
        return ownNodes
            .filter(({ record }) => record !== undefined && record.storedToken === undefined)
            .map((node) => ({ ...withCondition(node, running), obstacle }));
    }
    const storedNodes = stored.nodes.filter(
        (node) => (node.clusterId ?? clusterId) === clusterId && node.resource?.isPendingReplacement !== true,
    );
    return ownNodes
        .filter((node) => node.record !== undefined || stored.pendingCreates.some(({ owner }) => owner === node.owner))
        .filter(
            (node) =>
                !storedNodes.some(
                    (storedNode) =>
                        mayBeSameNode(storedNode, node, running) && !hasJoinedAgain(storedNode, node, stored),
                ),
        )
        .flatMap((node) => toUnstoredJoin(withCondition(node, running), stored.pendingCreates, goneHosts) ?? []);
}

/** The etcd members that have this stack's mark, but no resource. They were released, or Pulumi has lost their creates. */
export function findStrayVoters(running: Running, stored: readonly StoredNode[], stackOwner: string): UnstoredJoin[] {
    const etcdMembers = running.etcdMembers.filter(({ leave, joined }) => !leave && joined !== "False");
    // Without the Nodes, each `nodeName` is the name of an EtcdMember.
    return listRunningNodes({ nodes: [], locks: [], etcdMembers })
        .filter(({ owner }) => areInSameStack(owner, stackOwner))
        .filter((node) => !stored.some((storedNode) => mayBeSameNode(storedNode, node, running)))
        .map((node) => withCondition(node, running));
}

function withCondition(node: RunningNode, { nodes, etcdMembers }: Running): UnstoredJoin {
    const kubeNode = findNodeByName(nodes, node.nodeName);
    const hasNode = kubeNode !== undefined;
    const hasObject = node.memberId !== undefined || etcdMembers.some(({ name }) => name === node.nodeName);
    const notReadyWorkers = nodes.filter(
        (other) => other !== kubeNode && !other.ready && !hasControllerKubelet(other),
    ).length;
    return {
        ...node,
        hasNode,
        isInCluster: hasNode || hasObject,
        isReady: kubeNode?.ready ?? hasObject,
        notReadyWorkers,
    };
}

function toUnstoredJoin(
    node: UnstoredJoin,
    allCreates: readonly StoredNode[],
    goneHosts: readonly string[],
): UnstoredJoin | undefined {
    const { kind, owner, record, token = record?.storedToken } = node;
    const creates = allCreates.filter((create) => create.kind === kind && create.owner === owner);
    const ownCreate = creates.find((create) => token !== undefined && create.token === token);
    // The cluster does not record the `host` input of a worker whose join has finished.
    const isHostKnown = kind === "controller" || record !== undefined;
    const pendingCreate =
        ownCreate ?? creates.findLast(({ host = node.host }) => !isHostKnown || haveCommonAddress([host], [node.host]));
    if (pendingCreate?.resource?.retainOnDelete === true) return undefined;
    const pendingTokens = creates.flatMap((create) => create.token ?? []);
    const join = { ...node, host: record?.target ?? ownCreate?.host ?? node.host, pendingCreate, pendingTokens };
    const proof = judgeProof(join, ownCreate !== undefined);
    if (proof === "none") return undefined;
    if (proof !== "sufficient" && !haveCommonAddress([join.host], goneHosts)) return { ...join, obstacle: proof };
    if (pendingCreate?.resource?.protect === true) return { ...join, obstacle: PROTECTED };
    return proof === "sufficient" ? join : { ...join, mustBeDead: true };
}

/** Whether the records prove that Pulumi never stored the node. Returns an obstacle if they only suggest it. */
function judgeProof(
    { host, record, isAnnotated, isInCluster, pendingCreate, pendingTokens = [] }: UnstoredJoin,
    hasTokenOfCreate: boolean,
): "sufficient" | "none" | Obstacle {
    if (hasTokenOfCreate || record?.isAbandoned === true) return "sufficient";
    const isLegacyCreate = pendingCreate !== undefined && pendingCreate.token === undefined;
    if (record === undefined) return isLegacyCreate ? WITHOUT_TOKEN : "none";
    // The record of a finished join also remains if the lock could not be released.
    const isUnfinished = record.storedToken === undefined && (!isAnnotated || isLegacyCreate);
    if (!isUnfinished) return "none";
    // A killed create stays pending even if Pulumi has stored its retry.
    const isOtherCreate = record.createToken !== undefined && !pendingTokens.includes(record.createToken);
    if (pendingCreate !== undefined && !isOtherCreate) return "sufficient";
    const advice = permitRemovalAdvice("If its machine is gone for good", [host], "--refresh");
    return isInCluster ? { what: WITHOUT_PENDING_CREATE, advice } : "none";
}

const PROTECTED = { what: "It was created with `protect`.", advice: "" };
const WITHOUT_PENDING_CREATE =
    "Without its pending create, the state does not show whether the node was released, or had `protect` or `retainOnDelete`.";
const WITHOUT_TOKEN = {
    what: "A pending create of release 0.11.0 or older does not show whether the node was stored later.",
    advice: "If you have released the node from the state, run `pulumi refresh --clear-pending-creates`.",
};

/** Errs towards true, which leaves the node to Pulumi. */
function mayBeSameNode(stored: StoredNode, node: RunningNode, running: Running): boolean {
    const isSame = (key: "nodeName" | "token" | "memberId"): boolean =>
        stored[key] !== undefined && stored[key] === node[key];
    const isSameHost = stored.host !== undefined && haveCommonAddress([stored.host], [node.host]);
    const isHidden = stored.nodeName === undefined && stored.host === undefined && stored.owner === node.owner;
    const isUpdate = stored.token !== undefined && stored.token === node.record?.storedToken;
    const hasSameName = isSame("nodeName") && (isUpdate || !hasLostName(stored, node.nodeName, running));
    return hasSameName || isSame("token") || isSame("memberId") || isSameHost || isHidden;
}

/** A killed revert has joined the host of a replaced node again. Pulumi's pending delete would refuse the new node. */
function hasJoinedAgain({ resource, token }: StoredNode, node: RunningNode, { pendingCreates }: StoredNodes): boolean {
    if (resource?.isPendingDelete !== true || resource.retainOnDelete || resource.protect) return false;
    const joinToken = node.record?.createToken ?? node.token ?? token;
    const isOtherCreate = joinToken !== token && pendingCreates.some((create) => create.token === joinToken);
    return isOtherCreate || node.record?.isAbandoned === true;
}

/** A join removes its dead predecessor and may take its name, while the state still has the predecessor. */
function hasLostName({ machineId, memberId }: StoredNode, name: string, { nodes, etcdMembers }: Running): boolean {
    const node = findNodeByName(nodes, name);
    if (node !== undefined && machineId !== undefined) return isOnOtherMachine(node, { machineId });
    const id = etcdMembers.find((object) => object.name === name)?.memberId;
    return id !== undefined && memberId !== undefined && memberIdToHex(id) !== memberId;
}

function listRunningNodes({ nodes, etcdMembers, locks }: Running): RunningNode[] {
    // A controller's EtcdMember knows more than its Node, so it comes last.
    const annotated = new Map(nodes.flatMap(toAnnotatedNode).map((node) => [node.nodeName, node]));
    for (const etcdMember of etcdMembers) {
        const { name, peerAddress, memberId: id } = etcdMember;
        const { owner, host, token } = parseResourceAnnotation(etcdMember);
        if (typeof owner !== "string" || typeof host !== "string" || id === undefined) continue;
        const node = annotated.values().find((other) => other.owner === owner && other.host === peerAddress);
        const { nodeName = name, token: nodeToken } = node ?? {};
        const identity = { nodeName, peerAddress, memberId: memberIdToHex(id), token: asString(token) ?? nodeToken };
        annotated.set(nodeName, { ...identity, kind: "controller", owner, host, isAnnotated: true });
    }
    const recorded = locks.flatMap(({ record, nodeName: workerName }): RunningNode[] => {
        if (!isJoinRecord(record)) return [];
        const { owner, target: host, nodeName = workerName ?? host } = record;
        const node = annotated.get(nodeName);
        // Another resource has taken the node over.
        if (node !== undefined && node.owner !== owner) return [];
        annotated.delete(nodeName);
        const kind = workerName === undefined ? "controller" : "worker";
        return [{ isAnnotated: false, ...node, kind, owner, host, nodeName, record }];
    });
    return [...recorded, ...annotated.values()];
}

function toAnnotatedNode(node: NodeObject): RunningNode[] {
    const { name: nodeName, addresses, annotations } = node;
    const [owner, token, host] = [annotations[OWNER_ANNOTATION], annotations[TOKEN_ANNOTATION], addresses[0]];
    if (owner === undefined || host === undefined) return [];
    const kind = hasControllerKubelet(node) ? "controller" : "worker";
    return [{ kind, owner, host, nodeName, peerAddress: host, token, isAnnotated: true }];
}

function isJoinRecord(record: JoinRecord | undefined): record is JoinRecord {
    return record?.kind === "add" || record?.isAbandoned === true;
}

export function describeUnstoredJoin({ kind, owner, host, nodeName }: UnstoredJoin): string {
    return `the ${kind} ${nodeName} (${host}), whose join as ${JSON.stringify(parseOwner(owner).name)} was interrupted before Pulumi stored it`;
}
