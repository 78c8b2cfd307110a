/**
 * Guards the replacement and the delete of a machine whose node does not follow it. A delete-first replacement precedes the final check,
 * and nothing orders the deletes of such a machine and of its node.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type * as pulumi from "@pulumi/pulumi";
import { adviceToPaste, formatMessage, type Message } from "../../provider/basics/message";
import { ownsAddress } from "../../provider/decide/inventory/machine-resource";
import { type ClusterFacts, memberIdToHex } from "../../provider/model/cluster";
import { ADD_TRIGGERS_ADVICE, excludeCommand } from "../../provider/model/program/machine-advice";
import type { StoredResource } from "../../provider/model/program/stack-state";
import { requestStoredState } from "../stored-state";
import { findSignOfLife, readClusterOf } from "./cluster";
import { plainValues, program } from "./monitor";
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
    for (const node of own.length > 0 ? own : await findReplacedNodes(machine))
        refuseIfAlive(machine, node, await waitUntilGone(node, own.length > 0));
}

function refuseIfAlive(
    machine: Pick<Machine, "urn">,
    node: StoredResource,
    sign: Omit<Message, "what"> | undefined,
): void {
    if (sign === undefined) return;
    const what = `the machine ${nameOf(machine)} still runs the node ${String(node.outputs["nodeName"])}`;
    const fix = program().hasEnded
        ? adviceToPaste("Drop or replace the node, and let it leave first:", excludeCommand([machine.urn]))
        : ADD_TRIGGERS_ADVICE;
    const advice = [fix, "If the machine no longer exists, run `pulumi refresh`.", sign.advice];
    throw new Error(formatMessage({ what, evidence: sign.evidence, advice }));
}

/** Returns the last sign of life if the node stays. Nodes are deleted only once the program has ended. */
async function waitUntilGone(node: StoredResource, isStored: boolean): Promise<Omit<Message, "what"> | undefined> {
    if (!program().hasEnded) return findSignOfLife(node, await readClusterOf(node));
    for (let idleSince = performance.now(); ;) {
        // After the last controller, there is no cluster to ask.
        if (isStored && !(await requestStoredState()).some(({ urn }) => urn === node.urn)) return undefined;
        const cluster = await readClusterOf(node, false);
        // A node that has left the cluster needs its machine until it is reset.
        if ("isBusy" in cluster && cluster.isBusy) idleSince = performance.now();
        else {
            const sign = findSignOfLife(node, cluster);
            if (sign === undefined || performance.now() - idleSince > IDLE_LIMIT) return sign;
        }
        await sleep(POLL_INTERVAL);
    }
}

/** A program cannot see a node that awaits its deletion, so the stack's clusters are searched for the address. */
async function findReplacedNodes(machine: Machine): Promise<StoredResource[]> {
    const { nodes } = await readMachines();
    const examples = new Map(nodes.map((node) => [node.outputs["clusterId"], node])).values();
    const found = examples.map(async (example): Promise<StoredResource[]> => {
        const cluster = await readClusterOf(example);
        const identity = "reason" in cluster ? undefined : findIdentity(machine, cluster);
        return identity === undefined ? [] : [{ ...example, outputs: { ...example.outputs, ...identity } }];
    });
    return (await Promise.all(found)).flat();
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
