import type { ClusterFacts, EtcdMemberObject, NodeObject } from "../../model/cluster";
import type { HostFacts } from "../../model/host";
import type { Role } from "../../model/inputs";
import { NODE_NAME } from "../../model/node-name";
import { addressesOf, isSameMachine, shareAddress } from "../../model/addresses";
import { objectNameOf } from "./names";
import { isNodeOf } from "../state/scenario";
import { type Refusal, refuse } from "../plans/refusal";

interface NamedObjects extends Pick<ClusterFacts, "controlNodes"> {
    readonly nodes: readonly Pick<NodeObject, "name" | "machineId" | "addresses">[];
    readonly etcdMembers: readonly Pick<EtcdMemberObject, "name" | "peerAddress">[];
}

/** Describes each object that has one of the new node's names but belongs to another machine (safety.md 5). */
export function nameCollisions(
    host: HostFacts,
    { nodes, etcdMembers, controlNodes }: NamedObjects,
    nodeName: string,
): string[] {
    const names = [nodeName, objectNameOf(host)];
    const addresses = addressesOf(host);
    const isElsewhere = (others: readonly string[]): boolean => others.length > 0 && !shareAddress(others, addresses);
    // A ControlNode's address is `spec.api.address`, which may be a load balancer's (k0s 1.36.3, setup.go), so also
    // check the EtcdMember of the same name.
    const isMemberHere = (object: string): boolean =>
        etcdMembers.some(
            ({ name, peerAddress }) =>
                name === object && peerAddress !== undefined && shareAddress([peerAddress], addresses),
        );
    return [
        ...nodes
            .filter((node) => node.name === nodeName && !isNodeOf(host, node))
            .map((node) => `Node ${node.name} belongs to the machine at ${node.addresses.join(", ")}`),
        ...etcdMembers
            .filter(({ name, peerAddress }) => names.includes(name) && isElsewhere(peerAddress ? [peerAddress] : []))
            .map(({ name, peerAddress }) => `EtcdMember ${name} belongs to ${peerAddress}`),
        ...controlNodes
            .filter(({ name, addresses: own }) => names.includes(name) && isElsewhere(own) && !isMemberHere(name))
            .map(({ name, addresses: own }) => `ControlNode ${name} belongs to ${own.join(", ")}`),
    ];
}

/** Refuses an invalid node name, with which k0s would start but never register. */
export function refuseInvalidNodeName(host: HostFacts, nodeName: string, role: Role): Refusal | undefined {
    const names = [nodeName, ...(role === "worker" ? [] : [objectNameOf(host)])];
    const wrong = names.find((name) => !NODE_NAME.test(name));
    if (wrong === undefined) return undefined;
    return {
        ...refuse(`the name ${JSON.stringify(wrong)} is not a valid Kubernetes node name`, []),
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
export function refuseDuplicateMachineId(host: HostFacts, { nodes, helper }: ClusterFacts): Refusal | undefined {
    if (host.machineId === "") return undefined;
    if (helper.machineId === host.machineId && !isSameMachine(helper, host))
        return duplicateMachineIdRefusal(helper.address);
    // Some cloud providers also report bridge addresses, which many hosts share. Ignore the addresses that the helper
    // (an existing controller) has too.
    const common = helper.machineId === host.machineId ? [] : addressesOf(helper);
    const own = addressesOf(host).filter((address) => !common.includes(address));
    const twin = nodes.find(
        ({ ready, machineId, addresses }) => ready && machineId === host.machineId && !shareAddress(addresses, own),
    );
    return twin === undefined ? undefined : duplicateMachineIdRefusal(twin.name);
}

/** `name`: the other machine's name or address. */
export function duplicateMachineIdRefusal(name: string): Refusal {
    return {
        ...refuse(
            `the host has the same machine ID as ${name}: their disks were probably cloned`,
            [],
            "other-machine",
            true,
        ),
        advice: "Give the new machine a unique ID (`rm /etc/machine-id && systemd-machine-id-setup`), then run again.",
    };
}
