import { type Deadline, type Look, waitFor, type WaitOptions } from "../../basics/deadline";
import { describeNotReady } from "../../decide/state/readiness";
import { describeRenamed, renamedAdvice, renamedTo } from "../../decide/state/renamed";
import { RefusedError } from "../../basics/errors";
import type { NodeObject } from "../../model/cluster";
import { type HostOperation, runsWorkloads } from "../operation";
import { requireServiceStays } from "../service/service-stays";
import { milestone, nothingToDo, type Outcome } from "../stage";

const STAGE = "waiting for the Node";
/** A worker may need a second start until the API server it joins through answers. */
const RESTARTS_TO_GIVE_UP = 3;

/** Waits until the Node is registered by this machine and, unless `waitFor` is "registered", Ready. A plain controller has no Node. */
export const waitForNode = milestone(
    STAGE,
    ({ timeouts }) => timeouts.ready,
    (operation: HostOperation, deadline: Deadline) => untilReady(operation, {}, deadline),
);

/** The same where its token goes with the wait: a k0s that has not registered by then never would. */
export const seeNodeJoin = milestone(
    STAGE,
    ({ timeouts }) => timeouts.ready,
    (operation: HostOperation, deadline: Deadline) => untilReady(operation, { seesItThrough: true }, deadline),
    { belongsTogether: true },
);

async function untilReady(
    operation: HostOperation,
    patience: Pick<WaitOptions<NodeObject>, "seesItThrough">,
    deadline: Deadline,
): Promise<Outcome> {
    if (!runsWorkloads(operation)) return nothingToDo("a plain controller has no Node");
    const node = await waitFor<NodeObject>({
        stage: STAGE,
        host: operation.target.address,
        deadline,
        ...patience,
        look: () => lookForNode(operation, deadline),
        advice: `Check the journal of k0s${operation.kind} on ${operation.target.address} and \`kubectl describe node ${operation.nodeName}\`; then run \`pulumi up\` again. If this program installs the CNI after the nodes, set \`waitFor: "registered"\`.`,
    });
    return node.ready ? `${node.name} is Ready` : `registered; ${describeNotReady(node)}`;
}

async function lookForNode(operation: HostOperation, deadline: Deadline): Promise<Look<NodeObject>> {
    const node = await operation.cluster.kube.node(operation.nodeName);
    if (node?.ready !== true) refuseRenamed(operation);
    if (node === undefined) {
        await requireServiceStays(operation, { stage: STAGE, restarts: RESTARTS_TO_GIVE_UP }, deadline);
        return { seen: `Node ${operation.nodeName} is not registered` };
    }
    // A Node of that name may be an older machine's until the new kubelet has taken it over.
    if (node.machineId !== "" && node.machineId !== operation.hostFacts.machineId) {
        return { seen: `Node ${node.name} still belongs to machine ${node.machineId}` };
    }
    if (node.ready || isRegistrationEnough(operation, node)) return { done: node };
    return { seen: describeNotReady(node) };
}

/** The kubelet itself must have reported. A Node that was Ready before a restart has to become Ready again. */
function isRegistrationEnough({ inputs, clusterFacts }: HostOperation, node: NodeObject): boolean {
    const wasReady = clusterFacts.nodes.some(({ uid, ready }) => uid === node.uid && ready);
    return inputs.waitFor === "registered" && node.notReadyReason !== undefined && !wasReady;
}

/** A wait would only end with its limit. A host without a service tells nothing of the name that it will have. */
function refuseRenamed({ hostFacts, nodeName }: HostOperation): void {
    const name = renamedTo(hostFacts, nodeName);
    if (name === undefined) return;
    throw new RefusedError({
        stage: STAGE,
        host: hostFacts.address,
        what: describeRenamed(name, nodeName),
        advice: renamedAdvice(hostFacts, nodeName),
        topic: "renamed-machine",
    });
}
