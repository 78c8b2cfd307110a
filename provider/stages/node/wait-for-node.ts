import { bestEffort } from "../../basics/best-effort";
import type { Deadline, PollResult, WaitOptions } from "../../basics/deadline";
import { mayHaveStaleNetwork, staleRoutes } from "../../decide/host/pod-network";
import { findRegressions } from "../../decide/health/health";
import { awaitsNetwork, describeNotReady, hasWorkingKubelet } from "../../decide/health/readiness";
import { describeHostRename, hostRenameAdvice, findChangedNodeName } from "../../decide/identity/renamed-host";
import { adviceText, RefusedError } from "../../basics/errors";
import type { NodeObject } from "../../model/cluster";
import { findNodeByName } from "../../model/membership/node-lookup";
import { collectPodEvidence } from "../health/node-pods";
import { type HostOperation, runsWorkloads } from "../operation";
import { waitWithDiagnosis } from "../service/wait-with-diagnosis";
import { failIfCrashLooping } from "../service/crash-loop";
import { type Action, action, loggedStage, nothingToDo, onlyIf, type Outcome } from "../stage";
import { applyMetadata } from "./mark-node";
import { isHealthWaived, type PodWaitOptions } from "./node-host";
import { repairPodNetwork, checkPodCidrsAssigned } from "./repair-pod-network";
import { confirmKubelet, mayHaveStaleStatuses } from "./wait-for-kubelet";
import { waitForPods } from "./wait-for-pods";
import { hasMachineId } from "../../model/membership/machine-id";
import { hasEarlierKubelet } from "../../decide/identity/scenario";

const STAGE = "waiting for the Node";
const REMAINING_PODS_STAGE = "waiting for the remaining pods";
const POD_CIDR_STAGE = "checking the pod CIDR";
/**
 * The threshold for a crash loop. A healthy worker's k0s may restart once while its API server is not yet responding.
 */
const MAX_RESTARTS = 3;

type NodeWait = Pick<WaitOptions<NodeObject>, "stage" | "deadline" | "isUninterruptible"> &
    Pick<PodWaitOptions, "isTrafficCheckedLater">;

/**
 * Waits until this machine has registered the Node and, unless the `waitFor` input is "registered", until the Node is
 * Ready and runs pods. Does nothing for a controller without a kubelet, which has no Node.
 */
export const waitForNode = defineNodeWait({});

/**
 * Like `waitForNode`, but keeps waiting even if Pulumi exits. The join token is revoked when this wait ends, so ending
 * it early would leave the kubelet unable to register.
 */
export const waitForJoiningNode = defineNodeWait({ isUninterruptible: true, isTrafficCheckedLater: true });

/** For a joining controller, and for a worker whose join an earlier run began. */
export const waitForResumedNode = defineNodeWait({ isTrafficCheckedLater: true });

interface RecheckOptions extends Pick<PodWaitOptions, "mayLoseDaemonSetPods"> {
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
        const needsRecheck = followsHook || Object.keys(findRegressions(baseline, health)).length > 0;
        return needsRecheck && runsWorkloads(operation) && !isHealthWaived(operation);
    },
    loggedStage(
        REMAINING_PODS_STAGE,
        ({ timeouts }) => timeouts.ready,
        async (operation: HostOperation, { mayLoseDaemonSetPods = false }: RecheckOptions, deadline: Deadline) => {
            const wait = {
                stage: REMAINING_PODS_STAGE,
                deadline,
                mayLoseDaemonSetPods,
                required: operation.progress.baseline ?? {},
            };
            await waitForPods(operation, await waitForNodeReady(operation, wait), wait);
        },
    ),
);

/** Runs `checkPodNetwork` before the wait. The second callback lists the titles of both without running them. */
function defineNodeWait(options: Omit<NodeWait, "stage" | "deadline">): Action<HostOperation> {
    const wait = loggedStage(
        STAGE,
        ({ timeouts }) => timeouts.ready,
        (operation: HostOperation, deadline: Deadline) =>
            waitForNodeAndPods(operation, { ...options, stage: STAGE, deadline }),
        { runsAfterEngineExit: options.isUninterruptible === true },
    );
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
            mayHaveStaleNetwork(hostFacts.podNetwork, findNodeByName(clusterFacts.nodes, nodeName))
        );
    },
    loggedStage(
        POD_CIDR_STAGE,
        ({ timeouts }) => timeouts.ready,
        async (operation: HostOperation, deadline: Deadline) => {
            const wait = { stage: POD_CIDR_STAGE, deadline };
            return repairPodNetwork(operation, await waitForRegistration(operation, wait, checkPodCidrsAssigned), wait);
        },
    ),
);

async function waitForNodeAndPods(operation: HostOperation, firstWait: NodeWait): Promise<Outcome> {
    if (!runsWorkloads(operation)) return nothingToDo("a plain controller has no Node");
    const { isUninterruptible: _, ...wait } = firstWait;
    await annotateEarly(operation, firstWait);
    let node = await waitForNodeReady(operation, firstWait);
    // A host that was reset may still have routes for its old pod CIDRs. `checkPodNetwork` skips such a host, because
    // it would wait for pod CIDRs that the new cluster may never assign.
    if (staleRoutes(operation.hostFacts.podNetwork, node).length > 0) await repairPodNetwork(operation, node, wait);
    // After a restart, the Ready condition that was read above may have come from the old kubelet.
    const recheckWithNewKubelet = async (hasStartedPod: boolean): Promise<void> => {
        if (!mayHaveStaleStatuses(operation)) return;
        await confirmKubelet(operation, wait, hasStartedPod);
        node = await waitForNodeReady(operation, wait);
    };
    await waitForPods(operation, node, wait, recheckWithNewKubelet);
    return node.ready ? `${node.name} is Ready` : `registered; ${describeNotReady(node)}`;
}

/**
 * The kubelet cannot register a Node with annotations, and a CNI such as kube-router reads them only when its pod starts.
 * So a join sets them as soon as the Node exists. If that fails, the join's last stage sets them.
 */
async function annotateEarly(operation: HostOperation, wait: NodeWait): Promise<void> {
    const isUpdate = operation.previousMetadata !== undefined;
    if (isUpdate || Object.keys(operation.inputs.annotations ?? {}).length === 0) return;
    const node = await waitForRegistration(operation, wait, (registered) => ({ done: registered }));
    await bestEffort(applyMetadata(operation, node, "annotations", undefined));
}

function waitForNodeReady(operation: HostOperation, wait: NodeWait): Promise<NodeObject> {
    const checkReady = (node: NodeObject): PollResult<NodeObject> =>
        node.ready || isRegistrationEnough(operation, node)
            ? { done: node }
            : { pendingReason: describeNotReady(node) };
    return waitForRegistration(operation, { ...wait, diagnosesPods: true }, checkReady);
}

function troubleshootingAdvice({ kind, target, nodeName }: HostOperation, node: NodeObject | undefined): string {
    const describeHint = node === undefined ? "" : ` and \`kubectl describe node ${nodeName}\``;
    const advice = `Check the journal of k0s${kind} on ${target.address}${describeHint}; then run \`pulumi up\` again.`;
    if (node === undefined || !awaitsNetwork(node)) return advice;
    return adviceText([advice, 'If this program installs the CNI after the nodes, set `waitFor: "registered"`.']);
}

/** Waits until this machine has registered the Node; then `checkRegisteredNode` decides. */
function waitForRegistration(
    operation: HostOperation,
    { diagnosesPods, ...wait }: NodeWait & { readonly diagnosesPods?: true },
    checkRegisteredNode: (node: NodeObject) => PollResult<NodeObject>,
): Promise<NodeObject> {
    let node: NodeObject | undefined;
    return waitWithDiagnosis<NodeObject>(operation, {
        ...wait,
        poll: async () => {
            node = await operation.cluster.kube.node(operation.nodeName);
            if (node?.ready !== true) throwIfNodeRenamed(operation);
            if (node === undefined) {
                await failIfCrashLooping(operation, { stage: STAGE, restarts: MAX_RESTARTS }, wait.deadline);
                return { pendingReason: `Node ${operation.nodeName} is not registered` };
            }
            // The Node may still describe an earlier machine, until the new kubelet updates it.
            if (hasMachineId(node.machineId) && hasEarlierKubelet(operation.hostFacts, node)) {
                return { pendingReason: `Node ${node.name} still belongs to machine ${node.machineId}` };
            }
            return checkRegisteredNode(node);
        },
        readPods: async (limit) =>
            diagnosesPods && node && hasWorkingKubelet(node) ? collectPodEvidence(operation, node, limit) : undefined,
        advice: () => troubleshootingAdvice(operation, node),
    });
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
export function throwIfNodeRenamed({ hostFacts, nodeName }: HostOperation): void {
    const newName = findChangedNodeName(hostFacts, nodeName);
    if (newName === undefined) return;
    throw new RefusedError({
        stage: STAGE,
        host: hostFacts.address,
        what: describeHostRename(newName, nodeName),
        advice: hostRenameAdvice(hostFacts, nodeName),
        topic: "renamed-machine",
    });
}
