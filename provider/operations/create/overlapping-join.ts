/**
 * Lets the next controller join etcd while the previous controller waits for its Node to become Ready (safety.md 14).
 */
import { NO_LOCK } from "../../lock/no-lock";
import { waitForNode } from "../../stages/node/wait-for-node";
import { type HostOperation, runsWorkloads } from "../../stages/operation";
import { InitFailure } from "../../state/outputs";
import { reconcile } from "../reconcile/loop";
import { newNode, type Node, withSession } from "../reconcile/session";
import { type JoinResult, type JoinOptions, joinTask } from "./join";

/**
 * Joins a node. Once a controller with a kubelet is an etcd voter, it releases the cluster lock if another controller
 * is waiting to join. When its Node is Ready, it takes the lock again to complete the join.
 */
export async function joinWithOverlap(node: Node, options: JoinOptions): Promise<JoinResult> {
    const { run, inputs } = node;
    // Both are set once the node is a voter with a ready API server.
    const lockState: { voterOperation?: HostOperation; hasYieldedLock?: boolean } = {};
    const yieldsLock = (operation: HostOperation): boolean => {
        lockState.voterOperation = operation;
        return (lockState.hasYieldedLock = runsWorkloads(operation) && run.inFlight.mayYieldLock(inputs));
    };
    const handleFailure = (operation: HostOperation, error: unknown): unknown => {
        // A controller that fails after becoming a voter blocks further controller joins in this run.
        if (lockState.voterOperation !== undefined)
            run.failures.add(inputs, operation.clusterFacts.helper.clusterId, {
                blocks: "joins",
                name: operation.nodeName,
            });
        return error instanceof InitFailure ? error : options.wrapError(operation, error);
    };
    const firstResult = await reconcile(node, joinTask(run, { ...options, wrapError: handleFailure, yieldsLock }));
    const { voterOperation, hasYieldedLock } = lockState;
    if (voterOperation === undefined || hasYieldedLock !== true) return firstResult;

    const resumedNode: Node = { ...newNode(run, inputs, firstResult.outputs), isStarting: true, isUnderway: true };
    const completeJoin = async (): Promise<JoinResult> => {
        await withSession(resumedNode, ({ cluster }) => waitForNode({ ...voterOperation, cluster, heldLock: NO_LOCK }));
        resumedNode.isStarting = false;
        const isRepair = voterOperation.isRepair === true;
        return reconcile(
            resumedNode,
            joinTask(run, { ...options, wrapError: handleFailure, isRepair, hasYieldedLock: true }),
        );
    };
    return run.inFlight.track(resumedNode, "add", () =>
        completeJoin().catch((error: unknown) => {
            throw handleFailure(voterOperation, error);
        }),
    );
}
