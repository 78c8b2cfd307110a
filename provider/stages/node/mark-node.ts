import {
    API_SERVER_ANNOTATION,
    LABELS_ANNOTATION,
    OWNER_ANNOTATION,
    POOL_ANNOTATION,
    TAINTS_ANNOTATION,
    TOKEN_ANNOTATION,
} from "../../decide/host/names";
import { taintsAfter } from "../../decide/host/taints";
import { ApiError } from "../../basics/errors";
import type { Deadline } from "../../basics/deadline";
import { defined } from "../../basics/defined";
import { markSucceeded } from "../health/successors";
import { type HostOperation, type Operation, runsWorkloads } from "../operation";
import { markHost, noteSettings } from "../record-operation";
import { blankLeftToken } from "../service/install-service";
import { milestone, nothingToDo, type Outcome, stage } from "../stage";
import { COMMAND_SECONDS } from "../timing";

const TAINT_ATTEMPTS = 5;

const MARKING = "marking the node";

/** The end of a join, or of a change: the Node says whose it is, and the host that nothing is under way any more. */
export const markJoined = stage(MARKING, COMMAND_SECONDS, async (operation: HostOperation, deadline: Deadline) => {
    if (operation.progress.origin !== "rebuilt") await markSucceeded(operation);
    await markNode(operation, deadline);
    await noteSettings(operation, deadline);
    await markHost(operation, undefined, deadline);
    await blankLeftToken(operation, deadline);
});

/** A node that is what it should be; what runs there is not looked at. `apiServer`: of its worker, where that is known. */
export const markAdopted = stage(
    MARKING,
    COMMAND_SECONDS,
    async (operation: HostOperation, apiServer: string | undefined, deadline: Deadline) => {
        await markHost(operation, undefined, deadline);
        await blankLeftToken(operation, deadline);
        await markNode(operation, deadline, apiServer);
    },
    { retriesApi: true },
);

/**
 * Says on the Node whose it is (safety.md 6) and, for a worker, which API server it depends on (safety.md 20); sets the
 * program's labels where the kubelet did not, because the Node is an older one or the labels are reserved.
 */
async function markNode(operation: HostOperation, deadline: Deadline, seen?: string): Promise<void> {
    if (!runsWorkloads(operation)) return;
    const apiServer = operation.kind === "worker" ? (seen ?? (await readApiServer(operation, deadline))) : undefined;
    await bringLabels(operation, {});
    await bringTaints(operation, { previous: [], all: false });
    await operation.cluster.kube.annotateNode(operation.nodeName, {
        [OWNER_ANNOTATION]: operation.inputs.owner,
        [TOKEN_ANNOTATION]: operation.token,
        [POOL_ANNOTATION]: operation.inputs.pool?.name ?? null,
        ...defined({ [API_SERVER_ANNOTATION]: apiServer }),
    });
}

/** The API server this node's kubelet uses, from the host itself: `https://10.0.0.1:6443`. */
async function readApiServer({ target, inputs }: HostOperation, deadline: Deadline): Promise<string | undefined> {
    const paths = { dataDir: inputs.dataDir, k0sPath: inputs.k0s.installPath };
    return (await target.probe(paths, deadline)).apiServer;
}

export const reconcileLabels = milestone("reconciling labels", COMMAND_SECONDS, bringLabels, { retriesApi: true });

/** `previous`: the taints that the program named before. */
export const reconcileTaints = milestone(
    "reconciling taints",
    COMMAND_SECONDS,
    (operation: Operation, previous: readonly string[]) => bringTaints(operation, { previous, all: true }),
    { retriesApi: true },
);

/**
 * Brings the Node's labels to what the program says (MKE 4 "Add nodes", "Node label reconciliation"): those given at installation
 * reach only a fresh Node. Labels of ours that the program dropped go; `previous` are those it had before, in case the Node
 * was never annotated. Everybody else's stay.
 */
async function bringLabels(
    { cluster, nodeName, inputs }: Operation,
    previous: Readonly<Record<string, string>>,
): Promise<Outcome> {
    const node = await cluster.kube.node(nodeName);
    const owned = node?.annotations[LABELS_ANNOTATION]?.split(",") ?? [];
    const dropped = [...owned, ...Object.keys(previous)].filter((key) => key !== "" && !(key in inputs.labels));
    const wanted = Object.keys(inputs.labels);
    if (dropped.length + wanted.length === 0) return nothingToDo("no labels");
    await cluster.kube.labelNode(nodeName, {
        ...Object.fromEntries(dropped.map((key) => [key, null])),
        ...inputs.labels,
    });
    await cluster.kube.annotateNode(nodeName, { [LABELS_ANNOTATION]: wanted.length === 0 ? null : wanted.join(",") });
}

/**
 * Brings the Node's taints to what the program says: kubelet gives them to a fresh Node only. Those of ours that the program
 * dropped go, everybody else's stay. `previous`: those that the program named before; `all`: `taintsAfter`.
 */
async function bringTaints(
    { cluster, nodeName, inputs }: Operation,
    { previous, all }: { readonly previous: readonly string[]; readonly all: boolean },
): Promise<Outcome> {
    for (let attempt = 1; attempt <= TAINT_ATTEMPTS; attempt += 1) {
        const node = await cluster.kube.node(nodeName);
        if (node === undefined) return nothingToDo("there is no Node");
        const { taints, annotation } = taintsAfter(node, { wanted: inputs.taints, previous, all });
        // Kubernetes itself sets and removes taints, at any moment.
        if (taints !== undefined && !(await cluster.kube.taintNode(nodeName, taints, node.resourceVersion))) continue;
        if (annotation !== undefined) await cluster.kube.annotateNode(nodeName, { [TAINTS_ANNOTATION]: annotation });
        return taints === undefined && annotation === undefined ? nothingToDo("up to date") : undefined;
    }
    throw new ApiError({
        stage: "reconciling taints",
        what: `Node ${nodeName} was modified by another client during each of ${TAINT_ATTEMPTS} attempts`,
        retryable: true,
    });
}
