/** Defines a node's machine: a resource whose type is that of a server, and which has one of the node's addresses. */
import { addressesOfNode, ownAddressesOf } from "../../provider/decide/inventory/machine-resource";
import { matchesAnyOf, normalizeAddress } from "../../provider/model/addresses";
import { isNodeUrn, typeOfUrn } from "../../provider/model/program/owner";
import { nameOfUrn } from "../../provider/model/program/selection";
import type { StoredResource } from "../../provider/model/program/stack-state";
import { oncePerRun } from "../program-run";
import { readStoredState } from "../stored-state";

/** The last part of a type. An elastic IP or a network interface has the address too, but runs no node. */
const MACHINE_TYPE = /(instance|server|machine|:vm|droplet|domain|device|instancerequest|instancefromtemplate)(v\d)?$/i;
/** The type of every dynamic resource that names none. */
const DYNAMIC_TYPE = "pulumi-nodejs:dynamic:Resource";

export function isMachineType(type: string): boolean {
    return MACHINE_TYPE.test(type) || type === DYNAMIC_TYPE;
}

/** The state as it was before this run. The maps are by URN. */
export interface StoredMachines {
    readonly resources: ReadonlyMap<string, StoredResource>;
    readonly nodes: readonly StoredResource[];
    readonly nodesByMachine: ReadonlyMap<string, readonly StoredResource[]>;
    readonly machinesByNode: ReadonlyMap<string, readonly StoredResource[]>;
    /** Some resource could be a machine, or could have been one. */
    readonly hasCandidates: boolean;
}

export const readMachines = oncePerRun(async (): Promise<StoredMachines> => {
    const resources = await readStoredState();
    const nodes = resources.filter(({ urn }) => isNodeUrn(urn));
    const candidates = resources.filter(({ urn }) => isMachineType(typeOfUrn(urn)));
    const nodesByAddress = new Map<string, StoredResource[]>();
    for (const node of nodes)
        for (const address of addressesOfNode(node.outputs))
            nodesByAddress.getOrInsert(normalizeAddress(address), []).push(node);
    const nodesByMachine = new Map<string, StoredResource[]>();
    const machinesByNode = new Map<string, StoredResource[]>();
    for (const machine of candidates) {
        const owned = ownAddressesOf(machine).flatMap((address) => nodesByAddress.get(normalizeAddress(address)) ?? []);
        for (const node of new Set(owned)) {
            nodesByMachine.getOrInsert(machine.urn, []).push(node);
            machinesByNode.getOrInsert(node.urn, []).push(machine);
        }
    }
    return {
        resources: new Map(resources.map((resource) => [resource.urn, resource])),
        nodes,
        nodesByMachine,
        machinesByNode,
        hasCandidates: candidates.length > 0,
    };
});

export function nameOf({ urn }: { readonly urn: string }): string {
    return JSON.stringify(nameOfUrn(urn));
}

/** Finds them by address, because an alias changes a machine's URN, and a replaced machine shares that of its successor. */
export async function findNodesOn(machine: Pick<StoredResource, "urn" | "outputs">): Promise<StoredResource[]> {
    const isOwnAddress = matchesAnyOf(ownAddressesOf(machine));
    return (await readMachines()).nodes.filter(({ outputs }) => isOwnAddress(addressesOfNode(outputs)));
}
