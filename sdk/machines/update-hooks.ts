/** Makes the in-place updates of machines take turns. Pulumi would apply them all at once. */
import { isDeepStrictEqual } from "node:util";
import type * as pulumi from "@pulumi/pulumi";
import { Deadline, type PollResult, waitFor } from "../../provider/basics/deadline";
import { adviceToPaste, formatMessage } from "../../provider/basics/message";
import { NamedQueues } from "../../provider/basics/queue";
import { shortList } from "../../provider/basics/text";
import { type NodeStatus, statusOf } from "../../provider/decide/dead-nodes/dead-nodes";
import { toleratesOneFailure } from "../../provider/decide/etcd/quorum";
import { ownAddressesOf } from "../../provider/decide/inventory/machine-resource";
import { countVoters } from "../../provider/decide/plans/plan-common";
import type { ClusterFacts } from "../../provider/model/cluster";
import type { PoolInputs } from "../../provider/model/inputs";
import { poolOf } from "../../provider/model/options/defaults";
import type { StoredResource } from "../../provider/model/program/stack-state";
import { resolveMaxUnavailable } from "../../provider/model/rollout/pool";
import { inputsFromOutputs, readNodeOutputs } from "../../provider/state/outputs";
import { oncePerRun } from "../program-run";
import { sdk } from "../program-sdk";
import { warn } from "../warn";
import { findSignOfLife, newAddresses, readClusterOf, type Unread } from "./cluster";
import { plainValues, program } from "./monitor";
import { findNodesOn, nameOf, readMachines } from "./stored-machines";

/** The table in changing-nodes.md, "Changing images and sizes". */
const ERASING_INPUTS = ["imageName", "imageId", "personalities"];
const STOPPING_INPUTS = ["instanceType", "userData", "userDataBase64", "flavorName", "flavorId"];
/** Also the lists of defaults that some providers keep. */
const HARMLESS_INPUT = /^__|tags(All)?$|labels$/i;
/** The smallest cluster that keeps its quorum while a member is stopped. */
const TOLERANT_SIZE = 3;

interface Update {
    readonly machine: { readonly urn: string };
    readonly node: StoredResource;
    readonly stops: boolean;
}

/** The controllers of a cluster, or a pool of workers. */
interface Group {
    /** Why the remaining updates are refused. */
    failure?: string;
    /** A controller's machine was stopped although the cluster could not be read. */
    hasBlindStop?: true;
}

interface Turn extends Update {
    /** Undefined if the cluster could not be read. */
    readonly before: NodeStatus | undefined;
    readonly end: (failure?: string) => void;
}

const run = oncePerRun(() => ({
    queues: new NamedQueues(),
    groups: new Map<string, Group>(),
    /** By the machine's URN. */
    turns: new Map<string, Turn>(),
}));

export async function beforeUpdate(machine: pulumi.ResourceHookArgs): Promise<void> {
    const [olds, news] = await Promise.all([plainValues(machine.oldInputs), plainValues(machine.newInputs)]);
    const changed = Object.keys({ ...olds, ...news }).filter(
        (name) => !HARMLESS_INPUT.test(name) && !isDeepStrictEqual(olds[name], news[name]),
    );
    if (changed.length === 0) return;
    const [node] = await findNodesOn({ urn: machine.urn, outputs: await plainValues(machine.oldOutputs) });
    if (node === undefined) return;
    const erasing = changed.filter((name) => ERASING_INPUTS.includes(name));
    if (erasing.length > 0) await requireDeadNode(machine, node, erasing);
    const stops = changed.some((name) => STOPPING_INPUTS.includes(name));
    if (sdk.runtime.isDryRun()) return stops ? announceStop(machine, node) : undefined;
    if (stops || node.outputs["role"] !== "worker") await takeTurn({ machine, node, stops });
}

export async function afterUpdate({ urn, oldOutputs, newOutputs }: pulumi.ResourceHookArgs): Promise<void> {
    const [olds, news] = await Promise.all([plainValues(oldOutputs), plainValues(newOutputs)]);
    for (const field of Object.keys(olds)) {
        const [[from], [to]] = [
            ownAddressesOf({ urn, outputs: { [field]: olds[field] } }),
            ownAddressesOf({ urn, outputs: { [field]: news[field] } }),
        ];
        if (from && to && from !== to) newAddresses().set(from, to);
    }
    const turn = run().turns.get(urn);
    try {
        if (turn !== undefined) await waitForNode(turn);
        turn?.end();
    } catch (error) {
        turn?.end(`the node ${nameOf(turn.node)} has not returned`);
        throw error;
    }
}

/** The result asks for no retry. */
export function onError({ urn }: pulumi.ErrorHookArgs): boolean {
    run()
        .turns.get(urn)
        ?.end(`the update of ${nameOf({ urn })} has failed`);
    return false;
}

async function requireDeadNode(machine: Update["machine"], node: StoredResource, inputs: string[]): Promise<void> {
    const sign = findSignOfLife(node, await readClusterOf(node));
    if (sign === undefined) return;
    const what = `this update would erase the disk of ${nameOf(machine)}, the machine of the node ${nameOf(node)}`;
    const option = `replaceOnChanges: ${JSON.stringify(inputs)}`;
    const advice = [adviceToPaste("To replace the machine instead, add to its options:", option), sign.advice];
    throw new Error(formatMessage({ what, evidence: sign.evidence, advice }));
}

async function announceStop(machine: Update["machine"], node: StoredResource): Promise<void> {
    const size = (await groupOf(node)).nodes.length;
    const isOutage = node.outputs["role"] !== "worker" && size < TOLERANT_SIZE;
    const what = `the update of ${nameOf(machine)} stops the node ${nameOf(node)} without a drain`;
    await warn(isOutage ? `${what}, and the Kubernetes API with it` : what);
}

async function groupOf(node: StoredResource): Promise<{ key: string; nodes: StoredResource[]; limit: number }> {
    const poolOfNode = ({ outputs }: StoredResource): PoolInputs | undefined =>
        outputs["role"] === "worker" ? poolOf({ pool: outputs["pool"] as PoolInputs }) : undefined;
    const keyOf = (one: StoredResource): string => groupKey(one, poolOfNode(one)?.name);
    const key = keyOf(node);
    const nodes = (await readMachines()).nodes.filter((other) => keyOf(other) === key);
    return {
        key,
        nodes,
        limit: resolveMaxUnavailable(poolOfNode(node)?.maxUnavailable ?? 1, nodes.length),
    };
}

/** Without a pool, the key is that of the cluster's controllers. */
function groupKey({ outputs }: StoredResource, pool?: string): string {
    return JSON.stringify([outputs["clusterId"], pool]);
}

/** Resolves when the update may begin. The turn lasts until `end`. */
async function takeTurn(update: Update): Promise<void> {
    const { machine, node } = update;
    const { key, limit } = await groupOf(node);
    const group = run().groups.getOrInsert(key, {});
    const granted: PromiseWithResolvers<void> = Promise.withResolvers();
    const onWait = (): void => void sdk.log.info(`${nameOf(machine)} waits for its turn`);
    const holdTurn = async (): Promise<void> => {
        if (group.failure !== undefined)
            throw new Error(
                formatMessage({
                    what: `${nameOf(machine)} was not updated, because ${group.failure}`,
                    advice: "Fix that, then run `pulumi up` again.",
                }),
            );
        const isWorker = node.outputs["role"] === "worker";
        const read = () => readClusterOf(node);
        // The API of a small cluster is down during a controller's turn.
        const cluster = await (isWorker ? run().queues.run(groupKey(node), 1, onWait, read) : read());
        if (isWorker) await warnOfFullPool(update, cluster);
        else if (update.stops) await requireQuorum(update, cluster, group);
        const before = "reason" in cluster ? undefined : statusOf(readNodeOutputs(node.outputs), cluster);
        const ended = Promise.withResolvers<string | undefined>();
        run().turns.set(machine.urn, { ...update, before, end: ended.resolve });
        granted.resolve();
        // If one of the user's own hooks fails, Pulumi does not call the others.
        const abandoned = program()
            .steps.get(machine.urn)
            ?.then(() => `the update of ${nameOf(machine)} has failed`);
        const failure = await Promise.race([ended.promise, ...(abandoned ? [abandoned] : [])]);
        if (failure !== undefined) group.failure = failure;
    };
    run().queues.run(key, limit, onWait, holdTurn).catch(granted.reject);
    return granted.promise;
}

/** No refusal, because the update may be what the other workers need too. */
async function warnOfFullPool({ machine, node }: Update, cluster: ClusterFacts | Unread): Promise<void> {
    if ("reason" in cluster) return;
    const { nodes, limit } = await groupOf(node);
    const down = nodes.filter(({ outputs }) => statusOf(readNodeOutputs(outputs), cluster).service !== "serving");
    if (down.length < limit || down.includes(node)) return;
    const what = `stopping ${nameOf(machine)} exceeds maxUnavailable`;
    await warn(formatMessage({ what, evidence: `not Ready: ${shortList(down.map(nameOf))}` }));
}

async function requireQuorum({ machine, node }: Update, cluster: ClusterFacts | Unread, group: Group): Promise<void> {
    const refuse = (evidence: string, advice: string): never => {
        throw new Error(
            formatMessage({ what: `stopping ${nameOf(machine)} could end etcd's quorum`, evidence, advice }),
        );
    };
    if ("reason" in cluster) {
        const evidence = `the cluster cannot be read: ${cluster.reason}`;
        // The update may be the repair of an outage, so each run makes some progress.
        if (group.hasBlindStop && (await groupOf(node)).nodes.length >= TOLERANT_SIZE)
            refuse(evidence, "This run has stopped another controller. Once that one is back, run `pulumi up` again.");
        group.hasBlindStop = true;
        return warn(formatMessage({ what: `stopping ${nameOf(machine)} without a check of etcd's quorum`, evidence }));
    }
    const { member } = statusOf(readNodeOutputs(node.outputs), cluster);
    const counts = countVoters(cluster);
    if (member?.health !== "healthy" || member.learner || toleratesOneFailure(counts)) return;
    if (counts.voters < TOLERANT_SIZE) return warn(`the Kubernetes API is down while ${nameOf(machine)} is stopped`);
    refuse(
        `${counts.healthy} of ${counts.voters} voting members are healthy`,
        "Recover or remove the unhealthy controllers, then run `pulumi up` again.",
    );
}

/** Waits for whatever worked before the update. */
async function waitForNode({ machine, node, before, stops }: Turn): Promise<void> {
    const [needsMember, needsNode] = [before?.member?.health === "healthy", before?.node?.ready === true];
    if (!needsMember && !needsNode) return;
    const { host, timeouts } = inputsFromOutputs(node.outputs);
    let firstHeartbeat: number | undefined;
    const poll = async (): Promise<PollResult<undefined>> => {
        const cluster = await readClusterOf(node, false);
        if ("reason" in cluster) return { pendingReason: cluster.reason };
        const now = statusOf(readNodeOutputs(node.outputs), cluster);
        const heartbeat = cluster.heartbeats[now.node?.name ?? ""] ?? 0;
        firstHeartbeat ??= heartbeat;
        if (needsMember && now.member?.health !== "healthy") return { pendingReason: "its etcd member is unhealthy" };
        // A Node stays Ready for most of a minute after its machine has stopped.
        const isReady = now.node?.ready === true && (!stops || heartbeat !== firstHeartbeat);
        return needsNode && !isReady ? { pendingReason: "its Node is not Ready" } : { done: undefined };
    };
    await waitFor({
        stage: `waiting for the node after the update of ${nameOf(machine)}`,
        host,
        deadline: Deadline.afterSeconds(timeouts.ready, "timeouts.ready"),
        interval: 1000,
        advice: "Repair the machine, or revert its change. No further machine of its group was updated.",
        poll,
    });
}
