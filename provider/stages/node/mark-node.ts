/**
 * Records which Pulumi resource owns a node, and applies the program's labels, annotations and taints. Ownership is
 * recorded in the Node's annotations and in the host's marker. The marker also records the operation in progress, so
 * that an interrupted operation can be resumed.
 */
import { isDeepStrictEqual } from "node:util";
import { API_SERVER_ANNOTATION, OWNER_ANNOTATION, POOL_ANNOTATION, TOKEN_ANNOTATION } from "../../decide/host/names";
import {
    type MetadataInput,
    type MetadataInputs,
    type MetadataValues,
    planMetadataChange,
} from "../../decide/host/node-metadata";
import { planTaintsChange, hasNoTaints, planControlPlaneTaint } from "../../decide/host/taints";
import { ownershipMarkerOf } from "../../decide/identity/identity";
import { joinRecordOf } from "../../decide/tasks/changes";
import type { Deadline } from "../../basics/deadline";
import { omitUndefined } from "../../basics/omit-undefined";
import type { NodeObject } from "../../model/cluster";
import type { NodeSettings } from "../../model/host";
import { findNodeByName } from "../../model/membership/node-lookup";
import { annotateReplacedNodes } from "../health/successors";
import { type HostOperation, type Operation, runsWorkloads } from "../operation";
import { writeHostMarker, captureAppliedSettings } from "../record-operation";
import { blankLeftoverToken } from "../service/install-service";
import { loggedStage, nothingToDo, type Outcome, stage, onlyIf } from "../stage";
import { COMMAND_SECONDS } from "../timing";
import { MACHINE_ANNOTATION } from "../../model/membership/node-identity";
import { reprobeScope } from "../reprobe";
import { updateTaints } from "./evict-taint";
import { isNodeOnHost } from "../../model/membership/machine-id";

const TAINTS_STAGE = "reconciling taints";

const MARK_STAGE = "marking the node";

/** Completes a join or a change: records the ownership, and marks the operation as finished. */
export const markJoined = stage(MARK_STAGE, COMMAND_SECONDS, async (operation: HostOperation, deadline: Deadline) => {
    // If this node replaces other Nodes, note that on them, so that their removal is not mistaken for a scale-down. A
    // "rebuilt" node replaces no others: it was broken, and a repair has removed it and joined it again.
    if (operation.progress.origin !== "rebuilt") await annotateReplacedNodes(operation);
    // The kubelet has registered the Node with the program's labels, so they are not the Node's own.
    await applyNodeMetadata(operation, { labels: operation.inputs.labels }, deadline);
    await captureAppliedSettings(operation, deadline);
    // Passing `undefined` clears the operation in progress from the marker.
    await writeHostMarker(operation, undefined, deadline);
    // An interrupted join may have left a k0s join token on the host.
    await blankLeftoverToken(operation, deadline);
});

/**
 * Records ownership of a node that was already in the cluster. `apiServer` is the URL that a worker's kubelet uses. If
 * undefined, the URL is read from the host.
 */
export const markAdopted = stage(
    MARK_STAGE,
    COMMAND_SECONDS,
    async (operation: HostOperation, apiServer: string | undefined, deadline: Deadline) => {
        await writeHostMarker(operation, undefined, deadline);
        await blankLeftoverToken(operation, deadline);
        await applyNodeMetadata(operation, operation.previousMetadata ?? {}, deadline, apiServer);
    },
    { retriesApi: true },
);

/**
 * Annotates the Node with its owner (safety.md 6) and, for a worker, the API server that it depends on (safety.md 20).
 * Also applies the program's labels, which the kubelet does not set if the Node already existed or the labels are
 * reserved, and its annotations and taints. `previous` holds what the program has declared before.
 */
async function applyNodeMetadata(
    operation: HostOperation,
    previous: MetadataInputs,
    deadline: Deadline,
    knownServer?: string,
): Promise<void> {
    if (!runsWorkloads(operation)) return;
    // The API server this node's kubelet uses, from the host itself: `https://10.0.0.1:6443`.
    const apiServer =
        operation.kind === "worker"
            ? (knownServer ?? (await reprobeScope(operation, "peer", deadline)).apiServer)
            : undefined;
    const node = await operation.cluster.kube.node(operation.nodeName);
    await applyMetadata(operation, node, "labels", {
        ...joinRecordOf(operation.hostFacts)?.labels,
        ...previous.labels,
    });
    await applyMetadata(operation, node, "annotations", previous.annotations);
    await applyTaints(operation, { previous: [], shouldSetAll: false });
    await operation.cluster.kube.annotateNode(operation.nodeName, {
        [OWNER_ANNOTATION]: operation.inputs.owner,
        // An ID that each `create` generates, to distinguish a node from its replacement. Unrelated to the join token.
        [TOKEN_ANNOTATION]: operation.token,
        [POOL_ANNOTATION]: operation.inputs.pool?.name ?? null,
        [MACHINE_ANNOTATION]: operation.hostFacts.machineId,
        ...omitUndefined({ [API_SERVER_ANNOTATION]: apiServer }),
    });
}

export const reconcileLabels = loggedStage("reconciling labels", COMMAND_SECONDS, reconcilerOf("labels"), {
    retriesApi: true,
});
export const reconcileAnnotations = loggedStage(
    "reconciling annotations",
    COMMAND_SECONDS,
    reconcilerOf("annotations"),
    { retriesApi: true },
);

function reconcilerOf(input: MetadataInput) {
    return async (operation: Operation, previous: MetadataValues | undefined): Promise<Outcome> =>
        applyMetadata(operation, await operation.cluster.kube.node(operation.nodeName), input, previous);
}

/** `previous`: the taints of the previous inputs. */
export const reconcileTaints = loggedStage(
    TAINTS_STAGE,
    COMMAND_SECONDS,
    (operation: Operation, previous: readonly string[]) => applyTaints(operation, { previous, shouldSetAll: true }),
    { retriesApi: true },
);

/** Replaces the taints with which the earlier `attempts` at a join may have registered the Node. */
export async function replaceJoinTaints(operation: HostOperation, attempts: readonly NodeSettings[]): Promise<void> {
    const taintLists = attempts.map(({ taints }) => taints);
    if (taintLists.some((taints) => !isDeepStrictEqual(taints, operation.inputs.taints)))
        await reconcileTaints(operation, taintLists.flat());
}

/** Updates the Node of a join that is rolled back. The Node outlives the reset, but the join's record does not. */
export async function replaceJoinMetadata(operation: HostOperation): Promise<void> {
    const { clusterFacts, hostFacts, inputs, nodeName } = operation;
    const node = findNodeByName(clusterFacts.nodes, nodeName);
    if (node === undefined || !isNodeOnHost(node, hostFacts)) return;
    const record = joinRecordOf(hostFacts);
    await replaceJoinTaints(operation, record?.settings ?? []);
    const labels = record?.labels ?? {};
    if (Object.keys(labels).some((key) => !(key in inputs.labels))) await reconcileLabels(operation, labels);
}

/**
 * Applies the program's labels or annotations. Install flags affect only a new Node (MKE 4 "Add nodes", "Node label
 * reconciliation"). Undoes the keys that the program has dropped, and keeps those of other clients. `previous` holds
 * the input's previous value.
 */
export async function applyMetadata(
    { cluster: { kube }, nodeName, inputs }: Operation,
    node: NodeObject | undefined,
    input: MetadataInput,
    previous: MetadataValues | undefined,
): Promise<Outcome> {
    const change = planMetadataChange(node, input, { desired: inputs[input], previous });
    if (change === undefined) return nothingToDo(`no ${input}`);
    // One write, so that a killed run leaves no key that the records omit.
    if (input === "labels") await kube.labelNode(nodeName, change.values, change.records);
    else await kube.annotateNode(nodeName, { ...change.values, ...change.records });
}

/**
 * Applies the program's taints, because the kubelet sets them only on a new Node. Removes the taints that the program
 * has dropped, and keeps those of other clients. `previous` holds the taints of the previous inputs.
 *
 * If `shouldSetAll` is false, a missing taint is added only if pulumi-mke has set it before. This prevents the adoption
 * of an existing node from evicting pods.
 */
function applyTaints(
    operation: Operation,
    options: { readonly previous: readonly string[]; readonly shouldSetAll: boolean },
): Promise<Outcome> {
    return updateTaints(operation, TAINTS_STAGE, (node) =>
        planTaintsChange(node, { wanted: operation.inputs.taints, ...options }),
    );
}

/** k0s taints a controller's Node unless it has `--no-taints`, but only when the Node registers. */
export const reconcileControlPlaneTaint = onlyIf(
    ({ inputs, hostFacts }: HostOperation, previous: NodeSettings) => {
        const history = [previous, ...(ownershipMarkerOf(hostFacts)?.operation?.settings ?? [])];
        return (
            inputs.role === "controller+worker" &&
            history.some((settings) => hasNoTaints(settings) !== hasNoTaints(inputs))
        );
    },
    loggedStage(
        TAINTS_STAGE,
        COMMAND_SECONDS,
        (operation: HostOperation, _: NodeSettings) =>
            updateTaints(operation, TAINTS_STAGE, (node) => planControlPlaneTaint(node, operation.inputs)),
        { retriesApi: true },
    ),
);
