/**
 * Predicts, before a cluster is bootstrapped, whether any of its other nodes would be unable to join (safety.md 27).
 */
import { classify } from "../../basics/concerns";
import { adviceText } from "../../basics/errors";
import { isSameMachine, haveCommonAddress } from "../../model/addresses";
import type { HostFacts } from "../../model/host";
import { nodeKindOf, type NodeInputs } from "../../model/inputs";
import { networkRangesOf } from "../../model/settings/values";
import { refuseAddressFamily, withApiAddress } from "../host/address-family";
import { refuseOtherArchitecture } from "../host/architecture";
import { nameCollisions, refuseInvalidNodeName, duplicateMachineIdRefusal } from "../host/collisions";
import { versionSkewProblems } from "../host/component-versions";
import { refuseForeignContent } from "../host/directories";
import { nodeNameOf, controllerObjectName, selectPeerAddress } from "../host/names";
import { preflightFor, preflightProblems } from "../host/preflight";
import { futureCgroupV1Problems } from "../host/worker-config";
import { type Refusal, refuse } from "../plans/refusal";
import { compareMachineIds } from "../../model/membership/machine-id";
import { mayBeSameHost } from "../identity/identity";

/** A blank host and the node that it is to become. */
export interface FutureNode {
    readonly host: HostFacts;
    readonly inputs: NodeInputs;
    /** The first controller's binary is the node's only known source for k0s. */
    readonly copiesBinary?: boolean;
}

/** Pairs of a host's address and a reason why that host cannot join. */
export type JoinRefusals = readonly (readonly [string, Refusal])[];

/** Runs the checks that need only the host's facts. `version` and `k0sConfig` are the cluster's. */
export function refuseUnsuitableHost(node: FutureNode, version: string, k0sConfig: unknown): Refusal | undefined {
    const { host, inputs } = node;
    const preflightFailures = preflightProblems(host, preflightFor(inputs, version), inputs.role);
    return refuseHostProblems(node, [...preflightFailures, ...platformProblems(node, version, k0sConfig)]);
}

function platformProblems({ host, inputs }: FutureNode, version: string, k0sConfig: unknown): string[] {
    return [
        ...(host.init === "other" ? ["neither systemd nor OpenRC is running"] : []),
        ...futureCgroupV1Problems(host, inputs, inputs.k0s.version ?? version, k0sConfig),
    ];
}

function refuseHostProblems({ host, inputs }: FutureNode, problems: readonly string[]): Refusal | undefined {
    if (problems.length === 0)
        return refuseInvalidNodeName(host, nodeNameOf(host, inputs), inputs.role) ?? refuseForeignContent(host);
    const advice = "Use a host that meets the requirements, or change the thresholds in `preflight`.";
    return { ...refuse(problems.join("; "), []), stage: "pre-flight", concern: "requirements", advice };
}

/** Refuses each host that has the machine ID of a different machine earlier in the list, as after cloning a disk. */
export function findClonedHosts(hosts: readonly HostFacts[]): JoinRefusals {
    return hosts.flatMap((host, index) => {
        const sameIdHost = hosts
            .slice(0, index)
            .find((other) => compareMachineIds(other.machineId, host.machineId) === "same");
        const isClone = sameIdHost !== undefined && !isSameMachine(sameIdHost, host);
        return isClone ? [[host.address, duplicateMachineIdRefusal(sameIdHost.address)] as const] : [];
    });
}

/**
 * Predicts which of `joiners` could not join the cluster that `firstController` bootstraps. They must be listed in join
 * order, controllers first, because each is checked for conflicts with the nodes before it.
 */
export function predictJoinRefusals(
    firstController: FutureNode,
    joiners: readonly FutureNode[],
    version: string,
): JoinRefusals {
    const firstAddress = addressOfNode(firstController);
    const cluster = withApiAddress(firstController.inputs, firstAddress);
    const refusals = joiners.flatMap((node, index) => {
        const earlierNodes = [firstController, ...joiners.slice(0, index)];
        return [
            refuseHostProblems(node, platformProblems(node, version, firstController.inputs.k0sConfig)),
            refuseIncompatibleBinary(node, firstController.host, version),
            node.inputs.role === "worker"
                ? undefined
                : refuseAddressFamily(addressOfNode(node, [firstAddress]), cluster, cluster),
            refuseDuplicateAddress(node, earlierNodes),
            refuseTakenName(node, earlierNodes),
        ].flatMap((refusal) => (refusal === undefined ? [] : [[node.host.address, refusal] as const]));
    });
    return [...findClonedHosts([firstController, ...joiners].map(({ host }) => host)), ...refusals];
}

/** Refuses a node that shares its machine ID, address or name with another node that has yet to join. */
export function refuseCollision(node: FutureNode, earlierNodes: readonly FutureNode[]): Refusal | undefined {
    const clones = earlierNodes.flatMap(({ host }) => findClonedHosts([host, node.host]));
    const refusal = clones[0]?.[1] ?? refuseDuplicateAddress(node, earlierNodes) ?? refuseTakenName(node, earlierNodes);
    return refusal && { ...refusal, ...classify("name-taken"), shouldRecheck: false };
}

/** Combines the refusals of all hosts into one, so that the user can fix every problem before the next run. */
export function refuseFutureJoins(refusals: JoinRefusals): Refusal | undefined {
    if (refusals.length === 0) return undefined;
    const evidence = refusals.map(([host, { what, evidence: details }]) => `${host}: ${[what, ...details].join(": ")}`);
    return {
        ...refuse("cannot bootstrap: not all hosts could join the new cluster", evidence),
        advice: adviceText([...new Set(refusals.flatMap(([, { advice }]) => advice ?? []))]),
    };
}

/** Without `clusterAddresses`, the cluster does not exist yet, and gets its address families from its Service ranges. */
export function addressOfNode(
    { host, inputs }: FutureNode,
    clusterAddresses = networkRangesOf(inputs).services,
): string {
    const peer = selectPeerAddress(host, inputs, clusterAddresses);
    return peer.ok ? peer.address : host.address;
}

function refuseIncompatibleBinary(
    { host, inputs, copiesBinary }: FutureNode,
    firstController: HostFacts,
    clusterVersion: string,
): Refusal | undefined {
    const { version = clusterVersion } = inputs.k0s;
    const problems = versionSkewProblems({ kind: nodeKindOf(inputs.role), version }, clusterVersion);
    if (problems.length > 0) return { ...refuse(problems.join("; "), []), advice: "Correct `k0s.version`." };
    return copiesBinary === true && host.binary?.version !== version
        ? refuseOtherArchitecture(host, firstController.arch, `the k0s binary on ${firstController.address}`)
        : undefined;
}

/**
 * Refuses a node that has the machine or address of an earlier node. A worker's address is compared only if
 * `privateAddress` specifies it: a guessed address may be that of a bridge which every host has.
 */
function refuseDuplicateAddress(node: FutureNode, earlierNodes: readonly FutureNode[]): Refusal | undefined {
    const { host, inputs } = node;
    const peer = selectPeerAddress(host, inputs, networkRangesOf(inputs).services);
    if (!peer.ok) return { ...refuse(peer.reason, []), advice: "Correct `privateAddress`." };
    const isAddressCertain = inputs.role !== "worker" || inputs.privateAddress !== undefined;
    const conflictingNode = earlierNodes.find(
        (earlierNode) =>
            mayBeSameHost(earlierNode.host, host) ||
            (isAddressCertain && haveCommonAddress([addressOfNode(earlierNode)], [peer.address])),
    );
    if (conflictingNode === undefined) return undefined;
    const advice = "List each machine once, and give each its own address.";
    return { ...refuse(`${conflictingNode.host.address} has the same address, ${peer.address}`, []), advice };
}

/** Runs a join's name check against the objects that the earlier nodes will have. */
function refuseTakenName({ host, inputs }: FutureNode, earlierNodes: readonly FutureNode[]): Refusal | undefined {
    const nodes = earlierNodes
        .filter((node) => node.inputs.role !== "controller")
        .map((node) => ({
            name: nodeNameOf(node.host, node.inputs),
            machineId: "",
            addresses: [node.host.address],
        }));
    const etcdMembers = earlierNodes
        .filter((node) => node.inputs.role !== "worker")
        .map((node) => ({ name: controllerObjectName(node.host), peerAddress: addressOfNode(node) }));
    const name = nodeNameOf(host, inputs);
    const [collision] = nameCollisions(host, { nodes, etcdMembers, controlNodes: [] }, name);
    if (collision === undefined) return undefined;
    const advice = "Give each host its own hostname (`hostnamectl set-hostname`), and each node its own `nodeName`.";
    return { ...refuse("its name would be taken", [collision]), advice };
}
