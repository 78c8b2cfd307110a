/**
 * A run that shows the provider no program may destroy the whole cluster, or only remove one worker with `--target`.
 * Applications lose their protection only if the command, the state and the cluster all show that it ends (safety.md 38).
 */
import { matchesAnyOf } from "../../model/addresses";
import { type ClusterFacts, type Member, memberIdToHex, type NodeObject } from "../../model/cluster";
import type { NodeDeleteContext, PartialDestroy } from "../../model/drains/handover";
import { type NodeKind, nodeKindOf } from "../../model/inputs";
import { buildNodeUrn, nodeKey, stackOfOwner } from "../../model/program/owner";
import { isTargeted, type PulumiCommand } from "../../model/program/pulumi-command";
import { findSpared, findUnresolvedExclusion } from "../../model/program/selection";
import type { StoredResource } from "../../model/program/stack-state";
import { recordedControllers, recordedWorkers, type RecordedNode } from "../identity/recorded-nodes";
import { type DepartingNode, parseLifecycle } from "../../model/program/intent";
import { asNumber, asString, objectAt, type RawObject, asNonEmptyString } from "../../model/raw-object";
import { compareMachineIds } from "../../model/membership/machine-id";

export interface CommandFacts {
    readonly command: PulumiCommand;
    /** The stack's state, if it can be read. Secrets are encrypted. */
    readonly resources: readonly StoredResource[] | undefined;
    /** The leaving node has `drain.protection: "strict"`. */
    readonly isStrict: boolean;
}

const UNKNOWN_COMMAND = "the arguments of the Pulumi CLI cannot be read, and may include `--target`";

/** Undefined if the whole cluster ends. */
export function findPartialDestroy(
    { node, deletedNodes }: Pick<NodeDeleteContext, "node" | "deletedNodes">,
    cluster: ClusterFacts,
    { command, resources, isStrict }: CommandFacts,
): Omit<PartialDestroy, "otherWorkers"> | undefined {
    const { helperController: helper } = cluster;
    const isOwn = (owner = ""): boolean => stackOfOwner(owner) === stackOfOwner(node.owner);
    const deletedNames = new Set(deletedNodes.map(({ nodeName }) => nodeName));
    const recorded = listRecordedNodes(cluster, resources);
    const others = recorded.filter(({ owner, nodeName }) => owner !== "" && !deletedNames.has(nodeName));
    const stored = resources?.filter(({ outputs }) => outputs["clusterId"] === node.clusterId);
    const whySpared = findSpared(command, resources ?? []);
    const unresolvedFlag = findUnresolvedExclusion(command, resources);
    // Pulumi obeys the state. The annotation misses inherited options, transforms and `pulumi state unprotect`.
    const isKept = ({ memberId, lifecycle }: RecordedNode): boolean => {
        const resource = stored?.find(({ outputs }) => memberId !== undefined && outputs["memberId"] === memberId);
        const options = resource ?? lifecycle;
        return (options?.protect === true && !command.ignoresProtect) || options?.retainOnDelete === true;
    };

    const findReasonToStay = (): string | undefined => {
        const foreign = others.find(({ owner }) => !isOwn(owner));
        if (foreign !== undefined) return `${foreign.nodeName} belongs to another stack`;
        if (!isOwn(helper.owner)) return `this stack does not manage the controller ${helper.nodeName}`;
        const storedNodes = stored?.filter(({ outputs }) => outputs["nodeName"] !== undefined) ?? [];
        const spared = [...others, ...storedNodes].map(({ urn }) => whySpared(urn)).find(Boolean);
        if (spared !== undefined) return spared;
        if (unresolvedFlag !== undefined)
            return `the state does not show what \`${unresolvedFlag}\` spares; a full destroy must omit that flag`;
        const kept = others.find(isKept);
        if (kept !== undefined) return `${kept.nodeName} has \`protect\` or \`retainOnDelete\``;
        if (stored === undefined) {
            // The annotations are second best: they lack `onLastController`, and an `onDestroy` that was set in an outage.
            const controllers = recorded.filter(({ kind }) => kind === "controller");
            const mayEnd =
                [...controllers, ...deletedNodes].some(({ lifecycle }) => lifecycle?.resetsOnDestroy) ||
                (!isStrict && controllers.some(permitsDestroy));
            return mayEnd ? undefined : "without the stack's state, nothing shows that a controller may end it";
        }
        const outputs = stored.map((resource) => resource.outputs);
        if (!outputs.some(mayEndCluster)) return 'no controller has `onDestroy` or `onLastController` set to "reset"';
        const isLimited = ({ id, health }: Member): boolean =>
            health !== "unhealthy" && hasMinimum(outputs.find(({ memberId }) => memberId === memberIdToHex(id)));
        if (cluster.members.length > 1 && cluster.members.some(isLimited))
            return "`cluster.minControllers` keeps a controller";
        const member = findMemberOutside([...outputs, ...deletedNodes], cluster);
        if (member !== undefined)
            return `the controller ${member.peerHosts.join(", ")} is not in the state of this stack`;
        const outsider = findNodesOutside(outputs, cluster).find(({ name }) => !deletedNames.has(name));
        return outsider && `Node ${outsider.name} is not in the state of this stack`;
    };
    const evidence = findReasonToStay();
    if (evidence === undefined) {
        if (command.name !== undefined) return undefined;
        // Only `--target` or `--exclude` could keep the cluster, so nothing but a loss of data stops the run.
        return { evidence: UNKNOWN_COMMAND, leavingNames: [...deletedNames], isTeardown: true };
    }

    const mayHideNodes = unresolvedFlag !== undefined && (resources === undefined || command.name !== "destroy");
    const isKnown = command.name !== undefined && !mayHideNodes;
    const ownNodes = others.filter(({ owner }) => isOwn(owner));
    const leaving = new Set(ownNodes.filter((one) => isKnown && whySpared(one.urn) === undefined && !isKept(one)));
    return {
        evidence,
        leavingNames: [...deletedNames, ...[...leaving].map(({ nodeName }) => nodeName)],
        isTeardown:
            node.role === "worker" &&
            !(command.name === "up" && isTargeted(command)) &&
            ownNodes.every((one) => one.kind === "controller" || leaving.has(one)),
    };
}

export function listRecordedNodes(
    cluster: ClusterFacts,
    resources: readonly StoredResource[] = [],
): (RecordedNode & { kind: NodeKind; urn: string })[] {
    const { helperController: helper, members } = cluster;
    // Only the marker on its host names the owner of a standalone controller without a Node.
    const controllers = recordedControllers(cluster, [])
        .filter(({ memberId }) => members.some(({ id }) => memberIdToHex(id) === memberId))
        .map((one) =>
            one.memberId === memberIdToHex(helper.memberId)
                ? { ...one, owner: one.owner || (helper.owner ?? "") }
                : one,
        );
    // `pulumi stack rename` changes the URNs, but not the stored owners.
    const urns = new Map(
        resources
            .filter(({ outputs }) => "role" in outputs)
            .map(({ urn, outputs }) => [nodeKey(nodeKindOf(outputs["role"]), outputs["owner"]), urn]),
    );
    return [
        ...controllers.map((one) => ({ ...one, kind: "controller" as const })),
        ...recordedWorkers(cluster).map((one) => ({ ...one, kind: "worker" as const })),
    ].map((one) => ({ ...one, urn: urns.get(nodeKey(one.kind, one.owner)) ?? buildNodeUrn(one.owner, one.kind) }));
}

export function mayEndCluster({ onLastController, lifecycle }: RawObject): boolean {
    return onLastController === "reset" || parseLifecycle(lifecycle).resetsOnDestroy === true;
}

/** True if a healthy controller's stored limit keeps it from leaving a cluster of two. */
export function hasMinimum(outputs: unknown): boolean {
    return (asNumber(objectAt(outputs, "cluster")["minControllers"]) ?? 1) > 1;
}

/** Such a controller outlasts the run, and may have no Node. A create that failed may have stored only its address. */
function findMemberOutside(
    known: readonly { readonly memberId?: unknown; readonly peerAddress?: unknown }[],
    { members }: ClusterFacts,
): Member | undefined {
    const isKnownAddress = matchesAnyOf(known.flatMap(({ peerAddress }) => asString(peerAddress) ?? []));
    return members.find(
        ({ id, peerHosts }) =>
            !isKnownAddress(peerHosts) && !known.some(({ memberId }) => memberId === memberIdToHex(id)),
    );
}

/** The working Nodes that would keep the last controller. With a join token, the same run may terminate their machines. */
export function findNodesOutside(stored: readonly RawObject[], { nodes }: ClusterFacts): NodeObject[] {
    if (stored.some(({ tokenId }) => tokenId !== undefined)) return [];
    const names = new Set(stored.map(({ nodeName }) => nodeName));
    const ids = stored.map(({ machineId }) => asNonEmptyString(machineId));
    return nodes.filter(
        ({ ready, name, machineId }) =>
            ready && !names.has(name) && !ids.some((id) => compareMachineIds(id, machineId) === "same"),
    );
}

/** A control plane component permits it only with `onDestroy: "reset"`. A standalone controller is assumed to permit it. */
export function permitsDestroy({ lifecycle }: DepartingNode): boolean {
    return lifecycle?.component === undefined || lifecycle.resetsOnDestroy === true;
}
