import { omitUndefined } from "../../basics/omit-undefined";
import { haveCommonAddress } from "../../model/addresses";
import { type Bag, bagOf } from "../../model/bag";
import { type ClusterFacts, type EtcdMemberObject, memberIdToHex, type NodeObject } from "../../model/cluster";
import type { OperationRecord } from "../../model/host";
import { type DepartingNode, parseLifecycle } from "../../model/intent";
import { OWNER_ANNOTATION, TOKEN_ANNOTATION } from "../host/names";

/**
 * An EtcdMember annotation with the `owner`, `host`, `memberId` and `lifecycle` of the controller's resource, as JSON.
 * It lets a new controller identify the one that it replaces: Pulumi passes the old resource's state only to its
 * delete, which runs after the create.
 */
export const RESOURCE_ANNOTATION = "pulumi-mke/resource";

/**
 * A node as its annotations describe it. `owner` is "" for a controller that has neither a Node nor
 * `RESOURCE_ANNOTATION`.
 */
export interface RecordedNode extends DepartingNode {
    /** True if `host` is the resource's `host` input. Otherwise it is the node's address inside the cluster. */
    readonly isHostFromProgram: boolean;
}

/**
 * Lists the controllers that the cluster's EtcdMembers describe. `records` are interrupted operations, which still
 * identify a controller whose EtcdMember is already deleted.
 */
export function recordedControllers(cluster: ClusterFacts, records: readonly OperationRecord[]): RecordedNode[] {
    const existingControllers = cluster.etcdMembers.flatMap((object) => toRecordedController(object, cluster) ?? []);
    const partiallyRemoved = records
        .filter(({ kind, removing }) => kind === "remove" && removing !== undefined)
        .filter(({ removing }) => !existingControllers.some(({ memberId }) => memberId === removing))
        .map(({ owner, target, nodeName = "", removing }): RecordedNode => {
            const node = cluster.nodes.find((candidate) => candidate.name === nodeName && ownerOf(candidate) === owner);
            return {
                ...(node && identityOf(node)),
                owner,
                nodeName,
                host: target,
                memberId: removing,
                isHostFromProgram: true,
            };
        });
    return [...existingControllers, ...partiallyRemoved];
}

export function recordedWorkers({ nodes, members }: ClusterFacts): RecordedNode[] {
    const peers = members.flatMap(({ peerHosts }) => peerHosts);
    return nodes.flatMap((node) => {
        const [owner, [host]] = [ownerOf(node), node.addresses];
        if (owner === undefined || host === undefined || haveCommonAddress(node.addresses, peers)) return [];
        return [{ ...identityOf(node), owner, host, isHostFromProgram: false }];
    });
}

function toRecordedController(object: EtcdMemberObject, { nodes }: ClusterFacts): RecordedNode | undefined {
    const { name, peerAddress } = object;
    if (object.memberId === undefined || peerAddress === undefined) return undefined;
    const memberId = memberIdToHex(object.memberId);
    const { owner, host, lifecycle } = parseResourceAnnotation(object, memberId);
    const node =
        nodes.find(({ addresses }) => haveCommonAddress(addresses, [peerAddress])) ??
        nodes.find((candidate) => candidate.name === name);
    const identity = { nodeName: name, ...(node && identityOf(node)), peerAddress, memberId };
    if (typeof owner === "string" && typeof host === "string") {
        return { ...identity, owner, host, lifecycle: parseLifecycle(lifecycle), isHostFromProgram: true };
    }
    const nodeOwner = node === undefined ? "" : ownerOf(node);
    return nodeOwner === undefined
        ? undefined
        : { ...identity, owner: nodeOwner, host: peerAddress, isHostFromProgram: false };
}

/**
 * Parses `RESOURCE_ANNOTATION`. k0s reuses the EtcdMember when its host rejoins, so an annotation with another member
 * ID is ignored.
 */
function parseResourceAnnotation({ annotations }: EtcdMemberObject, memberId: string): Bag {
    try {
        const record = bagOf(JSON.parse(annotations[RESOURCE_ANNOTATION] ?? "{}"));
        return record["memberId"] === memberId ? record : {};
    } catch {
        return {};
    }
}

function ownerOf({ annotations }: NodeObject): string | undefined {
    return annotations[OWNER_ANNOTATION];
}

function identityOf({ name, machineId, addresses, annotations }: NodeObject): Omit<DepartingNode, "owner" | "host"> {
    return {
        nodeName: name,
        machineId,
        peerAddress: addresses[0],
        ...omitUndefined({ token: annotations[TOKEN_ANNOTATION] }),
    };
}
