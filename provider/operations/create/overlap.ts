/**
 * Lets the next controller join etcd while the previous controller waits for its Node to become Ready (safety.md 14).
 */
import { NO_LOCK } from "../../lock/no-lock";
import { waitForNode } from "../../stages/node/wait-for-node";
import { type HostOperation, runsWorkloads } from "../../stages/operation";
import { InitFailure } from "../../state/outputs";
import { reconcile } from "../reconcile/loop";
import { newNode, type Node, withSession } from "../reconcile/session";
import { type Joined, type JoinOptions, joinTask } from "./join";

/**
 * Joins a node. Once a controller with a kubelet is an etcd voter, it releases the cluster lock if another controller
 * is waiting to join. When its Node is Ready, it takes the lock again to complete the join.
 */
export async function joinOverlapping(node: Node, options: JoinOptions): Promise<Joined> {
    const { run, inputs } = node;
    // Both are set once the node is a voter with a ready API server.
    const lockState: { voter?: HostOperation; isYielded?: boolean } = {};
    const yieldsLock = (operation: HostOperation): boolean => {
        lockState.voter = operation;
        return (lockState.isYielded = runsWorkloads(operation) && run.inFlight.mayYieldLock(inputs));
    };
    const failed = (operation: HostOperation, error: unknown): unknown => {
        if (lockState.voter !== undefined)
            run.failures.add(inputs, operation.clusterFacts.helper.clusterId, {
                stops: "joins",
                name: operation.nodeName,
            });
        return error instanceof InitFailure ? error : options.failed(operation, error);
    };
    const first = await reconcile(node, joinTask(run, { ...options, failed, yieldsLock }));
    const { voter, isYielded } = lockState;
    if (voter === undefined || isYielded !== true) return first;

    const resumed: Node = { ...newNode(run, inputs, first.found), isStarting: true, isUnderway: true };
    const complete = async (): Promise<Joined> => {
        await withSession(resumed, ({ cluster }) => waitForNode({ ...voter, cluster, held: NO_LOCK }));
        resumed.isStarting = false;
        const isRepair = voter.isRepair === true;
        return reconcile(resumed, joinTask(run, { ...options, failed, isRepair, hasYielded: true }));
    };
    return run.inFlight.track(resumed, "add", () =>
        complete().catch((error: unknown) => {
            throw failed(voter, error);
        }),
    );
}
