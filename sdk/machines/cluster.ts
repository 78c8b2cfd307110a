/** Asks the cluster about a machine's node. Loaded only once a run changes a machine. */
import type { Deadline } from "../../provider/basics/deadline";
import { isFailure } from "../../provider/basics/errors";
import { adviceToPaste, type Message } from "../../provider/basics/message";
import { readCluster } from "../../provider/cluster/cluster-view";
import type { ClusterConnection } from "../../provider/cluster/helper";
import { statusOf } from "../../provider/decide/dead-nodes/dead-nodes";
import { addressesOfNode } from "../../provider/decide/inventory/machine-resource";
import { listStoredNodes } from "../../provider/decide/inventory/stored-nodes";
import { withClusterConnection } from "../../provider/inspect/cluster-connection";
import { LOCK_NAMESPACE, LOCK_SELECTOR } from "../../provider/lock";
import { describeHeldLocks } from "../../provider/lock/read-locks";
import { haveCommonAddress } from "../../provider/model/addresses";
import type { ClusterFacts } from "../../provider/model/cluster";
import { removeUnreachableCommand } from "../../provider/model/program/intent";
import { isNodeUrn } from "../../provider/model/program/owner";
import { previewsLive } from "../../provider/model/program/preview-mode";
import { type StoredResource, toStoredResource } from "../../provider/model/program/stack-state";
import { containsUnknown } from "../../provider/model/raw-object";
import { unreachableHostsFromEnv } from "../../provider/run/permissions";
import { inputsFromOutputs, readNodeOutputs } from "../../provider/state/outputs";
import { declaredNodes } from "../declared-nodes";
import { oncePerRun } from "../program-run";
import { sdk } from "../program-sdk";
import { registrations } from "./monitor";
import { readMachines } from "./stored-machines";

/** Seconds, as for `getCluster`. */
const READ_TIMEOUT = 60;

/** The addresses that in-place updates have changed, as a stop does with an automatic public address. */
export const newAddresses = oncePerRun(() => new Map<string, string>());

/** A failed read proves nothing. */
export interface Unread {
    readonly reason: string;
}

/** `isBusy`: an operation holds one of the cluster's locks. */
type Observation = (ClusterFacts & { readonly isBusy: boolean }) | Unread;

/** Reads the node's cluster through its stored controllers, and through those that this run has joined. */
export async function readClusterOf(node: StoredResource, shouldRetry = true): Promise<Observation> {
    const { clusterId } = readNodeOutputs(node.outputs);
    const inputs = inputsFromOutputs(node.outputs);
    const isPreview = sdk.runtime.isDryRun();
    if (isPreview && !previewsLive(inputs)) return { reason: "this preview is offline" };
    const registered = [...registrations()]
        .filter(([urn, { outputs }]) => isNodeUrn(urn) && !containsUnknown(outputs))
        .map(([urn, { outputs }]) => toStoredResource({ urn, outputs }));
    const resources = [...registered, ...(await readMachines()).nodes];
    const withNewAddress = <T extends { readonly host?: string | undefined }>(controller: T): T => ({
        ...controller,
        host: newAddresses().get(controller.host ?? "") ?? controller.host,
    });
    const controllers = listStoredNodes({ resources, pendingCreates: [] })
        .nodes.filter((other) => other.kind === "controller" && other.clusterId === clusterId)
        .map(withNewAddress);
    const listed = { ...inputs.cluster, controllers: inputs.cluster.controllers.map(withNewAddress) };
    const stored = { id: clusterId, controllers, referred: [], joiners: [], formerId: undefined };
    const caller = {
        name: inputs.host,
        onLogLine: () => undefined,
        stored,
        shouldRetryConnect: shouldRetry && !isPreview,
    };
    const read = async (cluster: ClusterConnection, deadline: Deadline): Promise<Observation> => {
        const facts = await readCluster(cluster, {}, deadline);
        const locks = describeHeldLocks(await cluster.kube.leases(LOCK_NAMESPACE, LOCK_SELECTOR), facts.now);
        return { ...facts, isBusy: locks.some(({ renewedAgo, lifetime }) => renewedAgo <= lifetime) };
    };
    return withClusterConnection({ cluster: listed, timeout: READ_TIMEOUT }, caller, read).catch((error: unknown) => {
        if (!isFailure(error)) throw error;
        return { reason: error.details.what };
    });
}

/**
 * The evidence against destroying the node's machine, and any further way on. Undefined if it may be destroyed. A node
 * has to be silent for a minute, because one that restarts looks the same (safety.md 25).
 */
export function findSignOfLife(
    node: StoredResource,
    cluster: ClusterFacts | Unread,
): Omit<Message, "what"> | undefined {
    if ("reason" in cluster) return unlessGivenUp(node, cluster);
    const { livenessState, why } = statusOf(readNodeOutputs(node.outputs), cluster);
    return livenessState === "dead" ? undefined : { evidence: why };
}

function unlessGivenUp(node: StoredResource, { reason }: Unread): Omit<Message, "what"> | undefined {
    const { host, owner, onUnreachable } = inputsFromOutputs(node.outputs);
    const declared = declaredNodes().find((other) => other.owner === owner);
    const input = declared?.args.onUnreachable;
    // An output may wait for this machine.
    const policy = declared === undefined ? onUnreachable : typeof input === "string" && input;
    const isListed = haveCommonAddress(addressesOfNode(node.outputs), unreachableHostsFromEnv());
    if (isListed || policy === "remove-from-cluster") return undefined;
    return {
        evidence: `the cluster cannot be read: ${reason}`,
        advice: adviceToPaste(
            `If the machine is dead, give up its data with${owner ? ' `onUnreachable: "remove-from-cluster"` on the node, or with' : ""}:`,
            removeUnreachableCommand([host]),
        ),
    };
}
