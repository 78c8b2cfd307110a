import type { Deadline, Look, WaitOptions } from "../../basics/deadline";
import { awaitsNetwork, describeNotReady, hasWorkingKubelet } from "../../decide/state/readiness";
import { describeRenamed, renamedAdvice, renamedTo } from "../../decide/state/renamed";
import { RefusedError } from "../../basics/errors";
import type { NodeObject } from "../../model/cluster";
import { type HostOperation, runsWorkloads } from "../operation";
import { explainedWait } from "../service/explained-wait";
import { requireServiceStays } from "../service/service-stays";
import { milestone, nothingToDo, type Outcome } from "../stage";
import { podEvidence, waitForPods } from "./wait-for-pods";

const STAGE = "waiting for the Node";
/** A worker may need a second start until the API server it joins through answers. */
const RESTARTS_TO_GIVE_UP = 3;

/**
 * Waits until the Node is registered by this machine and, unless `waitFor` is "registered", until it and k0s's pods on it are Ready. A
 * plain controller has no Node.
 */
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
    let last: NodeObject | undefined;
    const node = await explainedWait<NodeObject>(operation, {
        stage: STAGE,
        deadline,
        ...patience,
        look: async () => {
            last = await operation.cluster.kube.node(operation.nodeName);
            return judgeNode(operation, last, deadline);
        },
        pods: async () => (last && hasWorkingKubelet(last) ? podEvidence(operation, last, deadline) : undefined),
        advice: () => adviceFor(operation, last),
    });
    await waitForPods(operation, node, { stage: STAGE, deadline });
    return node.ready ? `${node.name} is Ready` : `registered; ${describeNotReady(node)}`;
}

function adviceFor({ kind, target, nodeName }: HostOperation, node: NodeObject | undefined): string {
    const describe = node === undefined ? "" : ` and \`kubectl describe node ${nodeName}\``;
    const check = `Check the journal of k0s${kind} on ${target.address}${describe}; then run \`pulumi up\` again.`;
    if (node === undefined || !awaitsNetwork(node)) return check;
    return `${check} If this program installs the CNI after the nodes, set \`waitFor: "registered"\`.`;
}

async function judgeNode(
    operation: HostOperation,
    node: NodeObject | undefined,
    deadline: Deadline,
): Promise<Look<NodeObject>> {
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
