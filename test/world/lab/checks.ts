/** Assertions on the state of a lab cluster and its machines. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import {
    formatMembers,
    leftoversOn,
    listEtcdMemberObjects,
    listEtcdMembers,
    listNames,
    listObjects,
    peerUrlOf,
    readyNodes,
} from "./inspect";
import { type Machine, runOn } from "./machines";

/** The expected state of the cluster and the machines. */
export interface ExpectedCluster {
    /** The cluster is queried through the first controller in this list. */
    readonly controllers: readonly [Machine, ...Machine[]];
    readonly workers?: readonly Machine[];
    /** The controllers that run no kubelet. */
    readonly withoutKubelet?: readonly Machine[];
    /** Machines that are gone, and whose Nodes may remain. */
    readonly terminated?: readonly Machine[];
    /** Machines that must have no files or processes of k0s or pulumi-mke. */
    readonly blank?: readonly Machine[];
}

/** A new Node is briefly NotReady about a minute after it registers (see docs/development/observed.md 1). */
const NODE_FLAP_SECONDS = 90;
const POLL_INTERVAL_MS = 500;

/** Retries the check until it passes. After the timeout, throws the check's last error. */
export async function eventually(seconds: number, check: () => Promise<unknown>): Promise<void> {
    const deadline = performance.now() + seconds * 1000;
    for (;;) {
        try {
            await check();
            return;
        } catch (error) {
            if (performance.now() > deadline) throw error;
        }
        await sleep(POLL_INTERVAL_MS);
    }
}

/** Repeats a command until its output equals the string or matches the pattern. */
export function waitForOutput(seconds: number, machine: Machine, command: string, expected: string | RegExp) {
    return eventually(seconds, async () => {
        const output = await runOn(machine, command);
        if (typeof expected === "string") assert.equal(output, expected);
        else assert.match(output, expected);
    });
}

/** Prints the etcd members, then calls `assertClusterQuietly`. */
export async function assertCluster(expected: ExpectedCluster): Promise<void> {
    console.log(formatMembers(await listEtcdMembers(expected.controllers[0])));
    await assertClusterQuietly(expected);
}

/** Checks etcd's members, k0s's EtcdMember and ControlNode objects, the Nodes and the blank machines. */
export async function assertClusterQuietly(expected: ExpectedCluster): Promise<void> {
    const { controllers, workers = [], withoutKubelet = [], terminated = [], blank = [] } = expected;
    const [controller] = controllers;
    const members = await listEtcdMembers(controller);
    assert.deepEqual(
        members.map(({ name, peer, learner }) => ({ name, peer, learner })).sort(byName),
        controllers.map((machine) => ({ name: machine.name, peer: peerUrlOf(machine), learner: false })),
    );
    assert.deepEqual(
        (await listEtcdMemberObjects(controller)).sort(byName),
        members.map(({ name, id }) => ({ name, memberId: id, joined: "True", leave: false })).sort(byName),
    );
    assert.deepEqual(await listNames(controller, "controlnodes"), sortedNames(controllers));
    const nodes = sortedNames([...controllers.filter((machine) => !withoutKubelet.includes(machine)), ...workers]);
    const leftovers = sortedNames(terminated).filter((name) => !nodes.includes(name));
    assert.deepEqual(
        (await listNames(controller, "nodes")).filter((name) => !leftovers.includes(name)),
        nodes,
    );
    await eventually(NODE_FLAP_SECONDS, async () => assert.deepEqual(await readyNodes(controller), nodes));
    await assertBlank(blank);
}

/** Asserts that the machines have no files or processes of k0s or pulumi-mke. */
export async function assertBlank(machines: readonly Machine[]): Promise<void> {
    for (const machine of machines) assert.deepEqual(await leftoversOn(machine), [], `left on ${machine.name}`);
}

/** Waits until all Nodes are Ready and at least `NODE_FLAP_SECONDS` old. */
export async function waitForStableNodes(controller: Machine): Promise<void> {
    await eventually(2 * NODE_FLAP_SECONDS, async () => {
        const nodes = (await listObjects(controller, "nodes")).map(({ metadata }) => metadata);
        const recent = nodes.filter(
            (node) => Date.now() - Date.parse(node.creationTimestamp) < NODE_FLAP_SECONDS * 1000,
        );
        assert.deepEqual(sortedNames(recent), []);
        assert.deepEqual(await readyNodes(controller), await listNames(controller, "nodes"));
    });
}

/** Asserts that `k0s status` reports this version on each machine. */
export async function assertK0sVersion(machines: readonly Machine[], version: string): Promise<void> {
    for (const machine of machines) assert.ok((await runOn(machine, "k0s status")).includes(version), machine.name);
}

/** Captures the state that an operation could change. A refused operation must leave this snapshot unchanged. */
export async function clusterSnapshot(controller: Machine, hosts: readonly Machine[]): Promise<unknown> {
    const kinds = ["etcdmembers", "controlnodes", "nodes"];
    const members = await listEtcdMembers(controller);
    return {
        members: members.map(({ id, name, peer, learner }) => ({ id, name, peer, learner })),
        objects: await Promise.all(kinds.map((kind) => objectsSnapshot(controller, kind))),
        hosts: await Promise.all(hosts.map(hostSnapshot)),
    };
}

/** Captures the state that an operation could change on one machine. */
export function hostSnapshot(machine: Machine): Promise<string> {
    return runOn(machine, PRINT_HOST_STATE);
}

async function objectsSnapshot(controller: Machine, kind: string): Promise<unknown> {
    return (await listObjects(controller, kind)).map(({ metadata: { name, uid, annotations = {} }, spec }) => ({
        name,
        uid,
        ownAnnotations: Object.entries(annotations).filter(([key]) => key.startsWith("pulumi-mke/")),
        leave: spec?.leave,
        unschedulable: spec?.unschedulable,
    }));
}

/** Prints the identity of the running service, and the files that k0s and pulumi-mke wrote to /etc. */
const PRINT_HOST_STATE = [
    "systemctl show -p MainPID -p ActiveState -p InvocationID k0scontroller k0sworker",
    "find /etc/k0s /etc/pulumi-mke /etc/systemd/system -name '*k0s*' -o -path '*pulumi-mke/*' | sort",
    "cat /etc/pulumi-mke/node.json /etc/systemd/system/k0s*.service 2>/dev/null",
    "true",
].join("; ");

function byName(a: { readonly name: string }, b: { readonly name: string }): number {
    return a.name.localeCompare(b.name);
}

function sortedNames(items: readonly { readonly name: string }[]): string[] {
    return items.map(({ name }) => name).sort();
}
