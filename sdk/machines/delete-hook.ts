/**
 * Guards the replacement and the delete of a machine whose node does not follow it. A delete-first replacement precedes the final check,
 * and nothing orders the deletes of such a machine and of its node.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type * as pulumi from "@pulumi/pulumi";
import { adviceToPaste, formatMessage, type Message } from "../../provider/basics/message";
import { ownAddressesOf, ownsAddress } from "../../provider/decide/inventory/machine-resource";
import { type ClusterFacts, memberIdToHex } from "../../provider/model/cluster";
import { ADD_TRIGGERS_ADVICE, excludeCommand } from "../../provider/model/program/machine-advice";
import type { StoredResource } from "../../provider/model/program/stack-state";
import { readNodeOutputs } from "../../provider/state/outputs";
import { requestStoredState } from "../stored-state";
import { findSignOfLife, readClusterOf } from "./cluster";
import { plainValues, program, readCommand } from "./monitor";
import { findNodesOn, nameOf, readMachines } from "./stored-machines";

/** Milliseconds without any operation in the cluster, after which the node is not about to leave. */
const IDLE_LIMIT = 90_000;
const POLL_INTERVAL = 3000;

type Machine = Pick<StoredResource, "urn" | "outputs">;

/** Once a successor exists, no revert keeps the old machine. So a replacement is refused before its create. */
export async function beforeCreate(machine: pulumi.ResourceHookArgs): Promise<void> {
    for (const node of (await readMachines()).nodesByMachine.get(machine.urn) ?? [])
        refuseIfAlive(machine, node, findSignOfLife(node, await readClusterOf(node)));
}

export async function beforeDelete({ urn, oldOutputs }: pulumi.ResourceHookArgs): Promise<void> {
    const machine = { urn, outputs: await plainValues(oldOutputs) };
    const own = await findNodesOn(machine);
    for (const node of own) await requireGone(machine, node, (stored) => stored.urn === node.urn);
    if (own.length > 0) return;
    // A program cannot see a node that awaits its deletion, so the stack's clusters are searched for the address.
    const { nodes } = await readMachines();
    for (const [id, example] of new Map(nodes.map((node) => [node.outputs["clusterId"], node])))
        await requireGone(machine, standIn(machine, example), ({ outputs }) => outputs["clusterId"] === id);
}

/** A node on that machine, in the cluster of the example. It has no owner, and no name until the cluster tells it. */
function standIn(machine: Machine, example: StoredResource): StoredResource {
    const [host] = ownAddressesOf(machine);
    const unknown = { owner: "", nodeName: "", privateAddress: host, peerAddress: host, onUnreachable: undefined };
    return { ...example, outputs: { ...example.outputs, ...unknown, host } };
}

function refuseIfAlive(
    machine: Pick<Machine, "urn">,
    node: StoredResource,
    sign: Omit<Message, "what"> | undefined,
): void {
    if (sign === undefined) return;
    const { nodeName } = readNodeOutputs(node.outputs);
    const what = `the machine ${nameOf(machine)} ${nodeName ? `still runs the node ${nodeName}` : "may still run a node"}`;
    const advice = [adviseOn(machine), "If the machine no longer exists, run `pulumi refresh`.", sign.advice];
    throw new Error(formatMessage({ what, evidence: sign.evidence, advice }));
}

function adviseOn({ urn }: Pick<Machine, "urn">): string {
    if (!program().hasEnded) return ADD_TRIGGERS_ADVICE;
    if (readCommand().name === "destroy") return "Fix what has kept the node from leaving, then destroy again.";
    return adviceToPaste("Drop or replace the node, and let it leave first:", excludeCommand([urn]));
}

/**
 * Waits for the node to leave, which it can only once the program has ended. `isWitness` finds the stored resources that
 * show that there is still something to wait for: after the last controller, there is no cluster to ask.
 */
async function requireGone(
    machine: Machine,
    suspect: StoredResource,
    isWitness: (stored: StoredResource) => boolean,
): Promise<void> {
    const { hasEnded } = program();
    for (let node = suspect, idleSince = performance.now(); ;) {
        if (hasEnded && !(await requestStoredState()).some(isWitness)) return;
        const cluster = await readClusterOf(node, !hasEnded);
        if (node.outputs["nodeName"] === "" && !("reason" in cluster)) {
            const identity = findIdentity(machine, cluster);
            if (identity === undefined) return;
            node = { ...node, outputs: { ...node.outputs, ...identity } };
        }
        // A node that has left the cluster needs its machine until it is reset.
        if (hasEnded && "isBusy" in cluster && cluster.isBusy) idleSince = performance.now();
        else {
            const sign = findSignOfLife(node, cluster);
            if (sign === undefined) return;
            if (!hasEnded || performance.now() - idleSince > IDLE_LIMIT) refuseIfAlive(machine, node, sign);
        }
        await sleep(POLL_INTERVAL);
    }
}

function findIdentity(machine: Machine, { members, nodes }: ClusterFacts): object | undefined {
    const member = members.find(({ peerHosts }) => ownsAddress(machine, peerHosts));
    const node = nodes.find(({ addresses }) => ownsAddress(machine, addresses));
    if (member === undefined && node === undefined) return undefined;
    return {
        nodeName: node?.name ?? member?.name,
        machineId: node?.machineId,
        memberId: member && memberIdToHex(member.id),
    };
}
