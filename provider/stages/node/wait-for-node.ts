import type { Deadline, PollResult, WaitOptions } from "../../basics/deadline";
import { mayHaveStaleNetwork, staleRoutes } from "../../decide/host/pod-network";
import { regressions } from "../../decide/state/health";
import { awaitsNetwork, describeNotReady, hasWorkingKubelet } from "../../decide/state/readiness";
import { describeRenamed, renamedAdvice, renamedTo } from "../../decide/state/renamed";
import { RefusedError } from "../../basics/errors";
import type { NodeObject } from "../../model/cluster";
import { nodeNamed } from "../../model/named";
import { podEvidence } from "../health/node-pods";
import { type HostOperation, runsWorkloads } from "../operation";
import { explainedWait } from "../service/explained-wait";
import { failIfCrashLooping } from "../service/service-stays";
import { type Action, action, milestone, nothingToDo, onlyIf, type Outcome } from "../stage";
import { isAccepted, type PodWait } from "./node-host";
import { repairPodNetwork, withPodCidrs } from "./repair-pod-network";
import { confirmKubelet, mayBeStale } from "./wait-for-kubelet";
import { waitForPods } from "./wait-for-pods";

const STAGE = "waiting for the Node";
const RETURNING = "waiting for the remaining pods";
const CHECKING = "checking the pod CIDR";
/**
 * The threshold for a crash loop. A healthy worker's k0s may restart once while its API server is not yet responding.
 */
const MAX_RESTARTS = 3;

/**
 * Waits until this machine has registered the Node and, unless the `waitFor` input is "registered", until the Node is
 * Ready and runs pods. Does nothing for a controller without a kubelet, which has no Node.
 */
export const waitForNode = afterNetworkCheck(
    milestone(
        STAGE,
        ({ timeouts }) => timeouts.ready,
        (operation: HostOperation, deadline: Deadline) => untilReady(operation, {}, deadline),
    ),
);

/**
 * Like `waitForNode`, but keeps waiting even if Pulumi exits. The join token is revoked when this wait ends, so ending
 * it early would leave the kubelet unable to register.
 */
export const waitForJoiningNode = afterNetworkCheck(
    milestone(
        STAGE,
        ({ timeouts }) => timeouts.ready,
        (operation: HostOperation, deadline: Deadline) => untilReady(operation, { isUninterruptible: true }, deadline),
        { startsWithoutEngine: true },
    ),
);

interface RecheckOptions extends Pick<PodWait, "mayDeselect"> {
    /** A user's hook has run since the last health check, and may have broken the node. */
    readonly followsHook: boolean;
}

/**
 * Repeats the node's health checks after the uncordon, in two cases: a check that passed before the change has not
 * passed again yet (for example, the cordon kept a pod Pending), or a hook has run since.
 */
export const waitForPendingChecks = onlyIf(
    (operation: HostOperation, { followsHook }: RecheckOptions) => {
        const { baseline = {}, health = {} } = operation.progress;
        const needsRecheck = followsHook || Object.keys(regressions(baseline, health)).length > 0;
        return needsRecheck && runsWorkloads(operation) && !isAccepted(operation);
    },
    milestone(
        RETURNING,
        ({ timeouts }) => timeouts.ready,
        async (operation: HostOperation, { mayDeselect = false }: RecheckOptions, deadline: Deadline) => {
            const wait = { stage: RETURNING, deadline, mayDeselect, required: operation.progress.baseline ?? {} };
            await waitForPods(operation, await untilNodeReady(operation, wait), wait);
        },
    ),
);

function afterNetworkCheck(wait: Action<HostOperation>): Action<HostOperation> {
    return action(
        async (operation: HostOperation) => {
            await checkPodNetwork(operation);
            await wait(operation);
        },
        (operation) => [...checkPodNetwork.titles(operation), ...wait.titles(operation)],
    );
}

/** Repairs the host's pod network if its Node was deleted and has registered again with different pod CIDRs. */
const checkPodNetwork = onlyIf(
    (operation: HostOperation) => {
        const { hostFacts, clusterFacts, nodeName } = operation;
        return (
            runsWorkloads(operation) &&
            mayHaveStaleNetwork(hostFacts.podNetwork, nodeNamed(clusterFacts.nodes, nodeName))
        );
    },
    milestone(
        CHECKING,
        ({ timeouts }) => timeouts.ready,
        async (operation: HostOperation, deadline: Deadline) => {
            let last: NodeObject | undefined;
            const node = await explainedWait<NodeObject>(operation, {
                stage: CHECKING,
                deadline,
                poll: async () => {
                    last = await operation.cluster.kube.node(operation.nodeName);
                    return checkRegistration(operation, last, deadline, withPodCidrs);
                },
                advice: () => adviceFor(operation, last),
            });
            return repairPodNetwork(operation, node, { stage: CHECKING, deadline });
        },
    ),
);

async function untilReady(
    operation: HostOperation,
    options: Pick<WaitOptions<NodeObject>, "isUninterruptible">,
    deadline: Deadline,
): Promise<Outcome> {
    if (!runsWorkloads(operation)) return nothingToDo("a plain controller has no Node");
    const wait = { stage: STAGE, deadline };
    let node = await untilNodeReady(operation, { ...wait, ...options });
    // A host that was reset may still have routes for its old pod CIDRs. `checkPodNetwork` skips such a host, because
    // it would wait for pod CIDRs that the new cluster may never assign.
    if (staleRoutes(operation.hostFacts.podNetwork, node).length > 0) await repairPodNetwork(operation, node, wait);
    await waitForPods(operation, node, wait, async (hasStartedPod) => {
        if (!mayBeStale(operation)) return;
        await confirmKubelet(operation, wait, hasStartedPod);
        node = await untilNodeReady(operation, wait);
    });
    return node.ready ? `${node.name} is Ready` : `registered; ${describeNotReady(node)}`;
}

function untilNodeReady(
    operation: HostOperation,
    wait: Pick<WaitOptions<NodeObject>, "stage" | "deadline" | "isUninterruptible">,
): Promise<NodeObject> {
    let last: NodeObject | undefined;
    return explainedWait<NodeObject>(operation, {
        ...wait,
        poll: async () => {
            last = await operation.cluster.kube.node(operation.nodeName);
            return checkRegistration(operation, last, wait.deadline, (found) =>
                found.ready || isRegistrationEnough(operation, found)
                    ? { done: found }
                    : { seen: describeNotReady(found) },
            );
        },
        pods: async (limit) => (last && hasWorkingKubelet(last) ? podEvidence(operation, last, limit) : undefined),
        advice: () => adviceFor(operation, last),
    });
}

function adviceFor({ kind, target, nodeName }: HostOperation, node: NodeObject | undefined): string {
    const describe = node === undefined ? "" : ` and \`kubectl describe node ${nodeName}\``;
    const check = `Check the journal of k0s${kind} on ${target.address}${describe}; then run \`pulumi up\` again.`;
    if (node === undefined || !awaitsNetwork(node)) return check;
    return `${check} If this program installs the CNI after the nodes, set \`waitFor: "registered"\`.`;
}

async function checkRegistration(
    operation: HostOperation,
    node: NodeObject | undefined,
    deadline: Deadline,
    checkOwnNode: (node: NodeObject) => PollResult<NodeObject>,
): Promise<PollResult<NodeObject>> {
    if (node?.ready !== true) refuseRenamed(operation);
    if (node === undefined) {
        await failIfCrashLooping(operation, { stage: STAGE, restarts: MAX_RESTARTS }, deadline);
        return { seen: `Node ${operation.nodeName} is not registered` };
    }
    // The Node may still describe an earlier machine, until the new kubelet updates it.
    if (node.machineId !== "" && node.machineId !== operation.hostFacts.machineId) {
        return { seen: `Node ${node.name} still belongs to machine ${node.machineId}` };
    }
    return checkOwnNode(node);
}

/**
 * With `waitFor: "registered"`, a NotReady Node is accepted once its kubelet has reported a status, unless it was Ready
 * before this operation.
 */
function isRegistrationEnough({ inputs, clusterFacts }: HostOperation, node: NodeObject): boolean {
    const wasReady = clusterFacts.nodes.some(({ uid, ready }) => uid === node.uid && ready);
    return inputs.waitFor === "registered" && node.notReadyReason !== undefined && !wasReady;
}

/**
 * Throws if the kubelet would register under another name, because waiting for the Node could then only time out. Does
 * not throw for a host without a k0s service, because its future Node name is unknown.
 */
export function refuseRenamed({ hostFacts, nodeName }: HostOperation): void {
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
