/** Checks that a joining host has a valid name, and shares neither its name nor its machine ID with another node. */
import type { ClusterFacts, EtcdMemberObject, NodeObject } from "../../model/cluster";
import type { HostFacts } from "../../model/host";
import type { Role } from "../../model/inputs";
import { NODE_NAME_PATTERN } from "../../model/membership/node-name";
import { addressesOf, isSameMachine, haveCommonAddress } from "../../model/addresses";
import { controllerObjectName } from "./names";
import { isNodeOf } from "../identity/scenario";
import { type Refusal, refuse } from "../plans/refusal";
import { compareMachineIds } from "../../model/membership/machine-id";

interface ClusterObjects extends Pick<ClusterFacts, "controlNodes"> {
    readonly nodes: readonly Pick<NodeObject, "name" | "machineId" | "addresses">[];
    readonly etcdMembers: readonly Pick<EtcdMemberObject, "name" | "peerAddress">[];
}

/**
 * Returns a message for each object of another machine whose name the joining host would reuse (safety.md 5). A host
 * has up to two names. Its Node is called `nodeName`. k0s names a controller's EtcdMember and ControlNode objects after
 * the hostname (`controllerObjectName`).
 */
export function nameCollisions(
    host: HostFacts,
    { nodes, etcdMembers, controlNodes }: ClusterObjects,
    nodeName: string,
): string[] {
    const names = [nodeName, controllerObjectName(host)];
    const addresses = addressesOf(host);
    const belongsToOtherMachine = (objectAddresses: readonly string[]): boolean =>
        objectAddresses.length > 0 && !haveCommonAddress(objectAddresses, addresses);
    // A ControlNode reports `spec.api.address`, which may be a load balancer's address (k0s 1.36.3, setup.go). Such a
    // ControlNode still belongs to this host if the EtcdMember of the same name has this host's address.
    const isMemberOnThisHost = (objectName: string): boolean =>
        etcdMembers.some(
            ({ name, peerAddress }) =>
                name === objectName && peerAddress !== undefined && haveCommonAddress([peerAddress], addresses),
        );
    const nodeCollisions = nodes
        .filter((node) => node.name === nodeName && !isNodeOf(host, node))
        .map((node) => `Node ${node.name} belongs to the machine at ${node.addresses.join(", ")}`);
    const etcdMemberCollisions = etcdMembers
        .filter(({ name }) => names.includes(name))
        .filter(({ peerAddress }) => belongsToOtherMachine(peerAddress ? [peerAddress] : []))
        .map(({ name, peerAddress }) => `EtcdMember ${name} belongs to ${peerAddress}`);
    const controlNodeCollisions = controlNodes
        .filter(({ name }) => names.includes(name))
        .filter((controlNode) => belongsToOtherMachine(controlNode.addresses) && !isMemberOnThisHost(controlNode.name))
        .map((controlNode) => `ControlNode ${controlNode.name} belongs to ${controlNode.addresses.join(", ")}`);
    return [...nodeCollisions, ...etcdMemberCollisions, ...controlNodeCollisions];
}

/** Refuses an invalid node name, with which k0s would start but never register. */
export function refuseInvalidNodeName(host: HostFacts, nodeName: string, role: Role): Refusal | undefined {
    const names = role === "worker" ? [nodeName] : [nodeName, controllerObjectName(host)];
    const invalidName = names.find((name) => !NODE_NAME_PATTERN.test(name));
    if (invalidName === undefined) return undefined;
    return {
        ...refuse(`the name ${JSON.stringify(invalidName)} is not a valid Kubernetes node name`, []),
        advice:
            "Set a hostname of lower-case letters, digits, - and . (`hostnamectl set-hostname`). For a worker, " +
            "setting `nodeName` is enough.",
    };
}

/**
 * Refuses a host that shares its machine ID with a live node, as after cloning a disk. Both pulumi-mke (safety.md 4)
 * and the cluster identify machines by that ID. A NotReady Node is ignored, because it may be this machine under its
 * previous name and address.
 */
export function refuseDuplicateMachineId(
    host: HostFacts,
    { nodes, helperController }: ClusterFacts,
): Refusal | undefined {
    const hasHelperId = compareMachineIds(helperController.machineId, host.machineId) === "same";
    // `helperController` is the existing controller through which the provider accesses the cluster. It may have no
    // Node.
    if (hasHelperId && !isSameMachine(helperController, host))
        return duplicateMachineIdRefusal(helperController.address);
    // A Node with this machine ID is the host itself if the two share an address, and a clone otherwise. However, some
    // cloud providers also report bridge addresses such as 172.17.0.1, which many hosts share. An address that the
    // helper has too is evidently not unique, so it is left out of the comparison.
    const helperAddresses = hasHelperId ? [] : addressesOf(helperController);
    const uniqueAddresses = addressesOf(host).filter((address) => !helperAddresses.includes(address));
    const duplicateNode = nodes.find(
        ({ ready, machineId, addresses }) =>
            ready &&
            compareMachineIds(machineId, host.machineId) === "same" &&
            !haveCommonAddress(addresses, uniqueAddresses),
    );
    return duplicateNode === undefined ? undefined : duplicateMachineIdRefusal(duplicateNode.name);
}

/** `name`: the other machine's name or address. */
export function duplicateMachineIdRefusal(name: string): Refusal {
    const what = `the host has the same machine ID as ${name}: their disks were probably cloned`;
    // The state may be transient, so probe again for a while before failing.
    const shouldRecheck = true;
    return {
        ...refuse(what, [], { topic: "other-machine" }, shouldRecheck),
        // `systemd-machine-id-setup` would restore the ID from D-Bus's copy.
        advice:
            "Give the new machine a unique ID " +
            "(`rm -f /etc/machine-id /var/lib/dbus/machine-id && systemd-machine-id-setup`), then run again.",
    };
}
